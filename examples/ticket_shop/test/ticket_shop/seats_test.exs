defmodule TicketShop.SeatsTest do
  # Each test has a C++ allocator to itself, whose messages to the orders are only collected.
  use ExUnit.Case, async: true

  alias Supervisorring.Test
  alias TicketShop.Orders

  setup do
    %{show: start_supervised!({Test, server: :seats, id: "hamlet"})}
  end

  test "released seats are free again", %{show: show} do
    assert reserve(show, "ada", 2) == {:reserved, ["A1", "A2"]}
    assert GenServer.call(show, :available) == 48

    GenServer.cast(show, {:release, "ada"})
    assert GenServer.call(show, :available) == 50
  end

  test "a group is never split over rows", %{show: show} do
    for row <- ~w(A B C D E) do
      assert reserve(show, "club-#{row}", 8) == {:reserved, Enum.map(1..8, &"#{row}#{&1}")}
    end

    assert reserve(show, "trio", 3) == :sold_out
    assert reserve(show, "couple", 2) == {:reserved, ["A9", "A10"]}
  end

  defp reserve(show, order, count) do
    GenServer.cast(show, {:reserve, order, count})
    [{Orders, ^order, message}] = Test.told(show)
    message
  end
end
