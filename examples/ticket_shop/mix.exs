defmodule TicketShop.MixProject do
  use Mix.Project

  def project do
    [
      app: :ticket_shop,
      version: "1.0.0",
      elixir: "~> 1.14",
      compilers: [:supervisorring | Mix.compilers()],
      deps: [{:supervisorring, path: "../.."}]
    ]
  end

  def application do
    [mod: {TicketShop.Application, []}, extra_applications: [:logger]]
  end
end
