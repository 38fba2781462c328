defmodule TicketShop.OrderTest do
  # Supervisorring.Test runs one server without a ring, and gives it a clock that the test moves.
  use ExUnit.Case, async: true

  alias Supervisorring.Test
  alias TicketShop.{Order, Payments, Shows}

  setup do
    order = start_supervised!({Test, server: Order, id: "ada"})
    :ok = GenServer.call(order, {:place, "hamlet", 2, :timer.minutes(15)})
    assert Test.told(order) == [{Shows, "hamlet", {:reserve, "ada", 2}}]
    GenServer.cast(order, {:reserved, ["A1", "A2"]})
    %{order: order}
  end

  test "an unpaid order expires and releases its seats", %{order: order} do
    Test.advance(order, :timer.minutes(14))
    assert Test.told(order) == []

    Test.advance(order, :timer.minutes(1))
    assert Test.told(order) == [{Shows, "hamlet", {:release, "ada"}}]
    assert GenServer.call(order, {:pay, "visa"}) == {:error, :expired}
  end

  test "an order does not expire during its payment", %{order: order} do
    assert GenServer.call(order, {:pay, "visa"}) == :ok
    Test.advance(order, :timer.hours(1))
    assert GenServer.call(order, :get).status == :paying
  end

  test "paying twice charges once", %{order: order} do
    assert GenServer.call(order, {:pay, "visa"}) == :ok
    assert GenServer.call(order, {:pay, "visa"}) == {:error, :paying}
    assert Test.told(order) == [{Payments, "ada", {:charge, "visa", 5000}}]
  end
end
