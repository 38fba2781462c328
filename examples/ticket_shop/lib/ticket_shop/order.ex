defmodule TicketShop.Order do
  @moduledoc """
  An order reserves seats, and gives them back unless it is paid in time.

  Its messages and its timer are saved in the same write as its state. A crash therefore cannot
  leave an order without its seats, or seats without their order.
  """
  use Supervisorring.Server
  import Supervisorring.Server, only: [tell: 3, schedule: 3, cancel: 1]

  alias TicketShop.{Order, Payments, Shows}

  @cents_per_seat 2500

  defstruct [:id, :show, :pay_within, status: :new, seats: [], cents: 0]

  @type id :: String.t()
  @type status :: :new | :placed | :sold_out | :reserved | :expired | :paying | :declined | :paid
  @type t :: %Order{id: id(), status: status(), seats: [String.t()], cents: non_neg_integer()}

  @impl true
  def init(id), do: {:ok, %Order{id: id}}

  @impl true
  def handle_call({:place, show, count, pay_within}, _from, %Order{status: :new} = order) do
    tell(Shows, show, {:reserve, order.id, count})
    {:reply, :ok, %{order | status: :placed, show: show, pay_within: pay_within}}
  end

  # The order must not expire while its card is being charged.
  def handle_call({:pay, card_token}, _from, %Order{status: :reserved} = order) do
    cancel(:expiry)
    tell(Payments, order.id, {:charge, card_token, order.cents})
    {:reply, :ok, %{order | status: :paying}}
  end

  def handle_call(:get, _from, order), do: {:reply, order, order}
  def handle_call(_request, _from, order), do: {:reply, {:error, order.status}, order}

  @impl true
  def handle_cast({:reserved, seats}, order) do
    schedule(:expiry, :expire, after: order.pay_within)
    {:noreply, %{order | status: :reserved, seats: seats, cents: length(seats) * @cents_per_seat}}
  end

  def handle_cast(:sold_out, order), do: {:noreply, %{order | status: :sold_out}}
  def handle_cast(:paid, order), do: {:noreply, %{order | status: :paid}}
  def handle_cast(:declined, order), do: {:noreply, release(order, :declined)}

  @impl true
  def handle_info(:expire, order), do: {:noreply, release(order, :expired)}

  defp release(order, status) do
    tell(Shows, order.show, {:release, order.id})
    %{order | status: status, seats: []}
  end
end
