defmodule TicketShopTest do
  # Each test has the whole shop to itself. It says when messages arrive, and when time passes.
  use ExUnit.Case, async: true

  alias Supervisorring.Sandbox
  alias TicketShop.{Order, Orders, Payment, Payments, Shows}

  setup do
    Sandbox.start([{Orders, Order}, {Payments, Payment}, {Shows, :seats}])
    assert %{status: :reserved, seats: ["A1", "A2"]} = place("ada", 2)
    :ok
  end

  test "a paid order keeps its seats" do
    assert TicketShop.pay("ada", "visa") == :ok
    Sandbox.advance(:timer.hours(1))
    assert TicketShop.order("ada").status == :paid
    assert TicketShop.available("hamlet") == 48
  end

  test "the seats of a declined order are free again" do
    assert TicketShop.pay("ada", "declined") == :ok
    Sandbox.settle()
    assert %{status: :declined, seats: []} = TicketShop.order("ada")
    assert TicketShop.available("hamlet") == 50
  end

  test "an order waits while the gateway is down" do
    assert TicketShop.pay("ada", "unavailable") == :ok
    Sandbox.advance(:timer.seconds(30))
    assert Supervisorring.call(Payments, "ada", :get).retries == 2
    assert %{status: :paying, seats: ["A1", "A2"]} = TicketShop.order("ada")
  end

  test "the seats of an expired order go to the next customer" do
    for row <- ~w(B C D E), do: assert(%{status: :reserved} = place("club-#{row}", 10))
    assert %{status: :sold_out} = place("bob", 10)
    Sandbox.advance(:timer.minutes(15))
    assert TicketShop.order("ada").status == :expired
    assert %{status: :reserved} = place("eve", 10)
  end

  defp place(id, count) do
    assert TicketShop.place(id, "hamlet", count) == :ok
    Sandbox.settle()
    TicketShop.order(id)
  end
end
