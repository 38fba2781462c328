defmodule TicketShop do
  @moduledoc "Sells seats for shows. These functions work on any node of the cluster."

  alias TicketShop.{Order, Orders, Shows}

  @doc """
  Places an order for adjacent seats, which soon becomes `:reserved` or `:sold_out`.

  A reservation expires after `pay_within` milliseconds. The caller chooses the order's id, so a
  form that is submitted twice places one order.
  """
  @spec place(Order.id(), String.t(), 1..10, pos_integer()) :: :ok | {:error, Order.status()}
  def place(id, show, count, pay_within \\ :timer.minutes(15))
      when is_binary(id) and count in 1..10 and is_integer(pay_within) and pay_within > 0 do
    Supervisorring.call(Orders, id, {:place, show, count, pay_within})
  end

  @doc "Pays for a reserved order, which soon becomes `:paid` or `:declined`."
  @spec pay(Order.id(), String.t()) :: :ok | {:error, Order.status()}
  def pay(id, card_token), do: Supervisorring.call(Orders, id, {:pay, card_token})

  @doc "Returns an order. One that was never placed has the status `:new`."
  @spec order(Order.id()) :: Order.t()
  def order(id), do: Supervisorring.call(Orders, id, :get)

  @doc "Returns the number of free seats of a show."
  @spec available(String.t()) :: non_neg_integer()
  def available(show), do: Supervisorring.call(Shows, show, :available)
end
