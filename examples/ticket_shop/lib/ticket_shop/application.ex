defmodule TicketShop.Application do
  @moduledoc false
  use Application

  @impl true
  def start(_type, _args) do
    # :seats is the class that c_src/seats.cpp registers.
    children = [
      {Supervisorring, name: TicketShop.Shows, on_demand: :seats},
      {Supervisorring, name: TicketShop.Payments, on_demand: TicketShop.Payment},
      {Supervisorring, name: TicketShop.Orders, on_demand: TicketShop.Order}
    ]

    Supervisor.start_link(children, strategy: :one_for_one, name: TicketShop.Supervisor)
  end
end
