defmodule TicketShop.Gateway do
  @moduledoc """
  Stands in for a payment provider's HTTP API. It is slow, and the card token decides the outcome.

  A real client passes the idempotency key on, so that the provider charges once for each key.
  """

  @spec charge(String.t(), pos_integer(), idempotency_key: String.t()) ::
          :ok | {:error, :declined | :unavailable}
  def charge(card_token, _cents, idempotency_key: _key) do
    Process.sleep(200)

    case card_token do
      "declined" -> {:error, :declined}
      "unavailable" -> {:error, :unavailable}
      _other -> :ok
    end
  end
end
