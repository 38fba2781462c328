defmodule TicketShopTest do
  # These tests run the whole shop, with its C++ allocator, on a ring of one that keeps no files.
  # They share that ring, so each has a show and orders of its own.
  use ExUnit.Case, async: true

  test "a paid order keeps its seats" do
    assert %{status: :reserved, seats: ["A1", "A2"]} = place("ada", "hamlet", 2)
    assert TicketShop.pay("ada", "visa") == :ok
    assert eventually(fn -> TicketShop.order("ada").status == :paid end)
    assert TicketShop.available("hamlet") == 48
  end

  test "the seats of a declined order are free again" do
    assert %{status: :reserved} = place("bob", "macbeth", 2)
    assert TicketShop.pay("bob", "declined") == :ok
    assert eventually(fn -> TicketShop.available("macbeth") == 50 end)
    assert %{status: :declined, seats: []} = TicketShop.order("bob")
  end

  test "an order waits while the gateway is down" do
    assert %{status: :reserved} = place("eve", "othello", 1)
    assert TicketShop.pay("eve", "unavailable") == :ok
    assert eventually(fn -> Supervisorring.call(TicketShop.Payments, "eve", :get).retries > 0 end)
    assert %{status: :paying, seats: ["A1"]} = TicketShop.order("eve")
  end

  test "a group is never split over rows" do
    for row <- ~w(A B C D E), do: assert(hd(place("club-#{row}", "lear", 8).seats) == "#{row}1")
    assert %{status: :sold_out} = place("trio", "lear", 3)
    assert %{seats: ["A9", "A10"]} = place("couple", "lear", 2)
  end

  defp place(id, show, count) do
    assert TicketShop.place(id, show, count) == :ok
    assert eventually(fn -> TicketShop.order(id).status != :placed end)
    TicketShop.order(id)
  end

  defp eventually(condition) do
    Stream.interval(10) |> Stream.take(1000) |> Enum.any?(fn _ -> condition.() end)
  end
end
