defmodule Chaos.Newcomers.App do
  @moduledoc "The application of a BEAM node in the classes `newcomers` and `crashes`."
  use Application
  alias Chaos.{Member, Readme}

  def ids, do: for(number <- 1..24, do: :"counter_#{number}")

  @doc "Compiles the README's modules `Counter`, `Counters` and `Page` into the directory `ebin`."
  def compile(checkout) do
    Code.prepend_path("#{checkout}/_build/default/lib/supervisorring/ebin")
    File.mkdir!("ebin")

    blocks =
      for name <- ~w(Counters Page), do: Readme.block(checkout, "elixir", "defmodule #{name}")

    {:__block__, _, forms} = blocks |> Enum.join() |> Code.string_to_quoted!()

    for {:defmodule, _, _} = form <- forms,
        {module, code} <- Code.compile_quoted(form),
        do: File.write!("ebin/#{module}.beam", code)
  end

  @doc "Starts the member from the command line, with the settings that the driver has written."
  def boot do
    {settings, supervisors} = :erlang.binary_to_term(File.read!("data/#{Member.of(node())}.boot"))
    Chaos.App.configure_logger()

    :ok = :application.load(:supervisorring)
    Application.put_all_env([supervisorring: settings], persistent: true)
    keys = [mod: {__MODULE__, supervisors}, applications: [:supervisorring]]
    :ok = :application.load({:application, :chaos, keys})
    {:ok, _} = Application.ensure_all_started(:chaos, :permanent)
  end

  @impl true
  def start(_type, supervisors) do
    children = [{Chaos.Discovery, "dns"} | supervisors]
    Supervisor.start_link(children, strategy: :one_for_one, name: __MODULE__)
  end
end
