defmodule TicketShop.Payment do
  @moduledoc """
  A payment charges the card for the order with the same id, and tells that order the outcome.

  It is a server of its own, so the order keeps answering while the gateway is slow.
  """
  use Supervisorring.Server
  import Supervisorring.Server, only: [tell: 3, postpone: 1]

  alias TicketShop.{Gateway, Orders}

  @impl true
  def init(id), do: {:ok, %{id: id, charged: 0, retries: 0}}

  @impl true
  def handle_call(:get, _from, payment), do: {:reply, payment, payment}

  # This handler runs again if its node dies before the state is saved. The idempotency key lets
  # the gateway recognize the repeat.
  @impl true
  def handle_cast({:charge, card_token, cents}, payment) do
    case Gateway.charge(card_token, cents, idempotency_key: payment.id) do
      :ok ->
        tell(Orders, payment.id, :paid)
        {:noreply, %{payment | charged: payment.charged + cents}}

      {:error, :declined} ->
        tell(Orders, payment.id, :declined)
        {:noreply, payment}

      {:error, :unavailable} ->
        postpone(:timer.seconds(30))
        {:noreply, %{payment | retries: payment.retries + 1}}
    end
  end
end
