defmodule TicketShopTest do
  # Each test has the whole shop to itself. It says when messages arrive, and when time passes.
  use ExUnit.Case, async: true

  alias Supervisorring.Sandbox
  alias TicketShop.{Order, Orders, Payment, Payments, Shows}

  defmodule OneRow do
    @moduledoc "Stands in for the allocator, since a sandbox cannot run C++."
    use Supervisorring.Server
    import Supervisorring.Server, only: [tell: 3]

    def init(_show), do: {:ok, %{}}

    def handle_call(:available, _from, taken), do: {:reply, length(free(taken)), taken}

    def handle_cast({:reserve, order, count}, taken) do
      seats = Enum.take(free(taken), count)

      if length(seats) == count do
        tell(Orders, order, {:reserved, seats})
        {:noreply, Map.put(taken, order, seats)}
      else
        tell(Orders, order, :sold_out)
        {:noreply, taken}
      end
    end

    def handle_cast({:release, order}, taken), do: {:noreply, Map.delete(taken, order)}

    defp free(taken), do: Enum.map(1..10, &"A#{&1}") -- Enum.concat(Map.values(taken))
  end

  setup do
    Sandbox.start([{Orders, Order}, {Payments, Payment}, {Shows, OneRow}])
    assert %{status: :reserved, seats: ["A1", "A2"]} = place("ada", 2)
    :ok
  end

  test "a paid order keeps its seats" do
    assert TicketShop.pay("ada", "visa") == :ok
    Sandbox.advance(:timer.hours(1))
    assert TicketShop.order("ada").status == :paid
    assert TicketShop.available("hamlet") == 8
  end

  test "the seats of a declined order are free again" do
    assert TicketShop.pay("ada", "declined") == :ok
    Sandbox.settle()
    assert %{status: :declined, seats: []} = TicketShop.order("ada")
    assert TicketShop.available("hamlet") == 10
  end

  test "an order waits while the gateway is down" do
    assert TicketShop.pay("ada", "unavailable") == :ok
    Sandbox.advance(:timer.seconds(30))
    assert Supervisorring.call(Payments, "ada", :get).retries == 2
    assert %{status: :paying, seats: ["A1", "A2"]} = TicketShop.order("ada")
  end

  test "the seats of an expired order go to the next customer" do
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
