defmodule Chaos.App do
  @moduledoc "The application of a BEAM member, in every class."
  use Application

  @doc """
  Starts the member from the command line, with the file that `Chaos.Cluster` has written. The
  function `prepare` runs before any application has started.
  """
  def boot do
    file = "data/#{Chaos.Member.of(node())}.boot"
    {settings, children, prepare} = :erlang.binary_to_term(File.read!(file))
    configure_logger()
    with {module, function, arguments} <- prepare, do: apply(module, function, arguments)

    Application.put_all_env([supervisorring: settings], persistent: true)
    keys = [mod: {__MODULE__, children}, applications: [:supervisorring]]
    :ok = :application.load({:application, :chaos, keys})
    {:ok, _} = Application.ensure_all_started(:chaos, :permanent)
  end

  @impl true
  def start(_type, children),
    do: Supervisor.start_link(children, strategy: :one_for_one, name: __MODULE__)

  @doc "Returns `{id, owner, pids}` for each child, as this member sees it."
  def placement(children) do
    for {supervisor, group} <- Enum.group_by(children, & &1.supervisor),
        listed = Supervisorring.which_children(supervisor),
        %{id: id} <- group do
      {id, Supervisorring.find(supervisor, id), for({^id, pid, _, _} <- listed, do: pid)}
    end
  end

  defp configure_logger do
    :logger.remove_handler(:default)
    :logger.set_primary_config(:level, :info)
    format = %{single_line: true, depth: 30, template: ["[", :level, "] ", :msg, "\n"]}

    :ok =
      :logger.add_handler(:default, :logger_std_h, %{
        config: %{burst_limit_enable: false, drop_mode_qlen: 100_000, flush_qlen: 100_000},
        filters: [progress: {&:logger_filters.progress/2, :stop}],
        formatter: {:logger_formatter, format}
      })
  end
end

defmodule :telemetry do
  @moduledoc "Records the product's events in place of the library, which is not a dependency."

  def execute([:supervisorring, :child, :state_dropped], _measurements, metadata) do
    Chaos.Journal.record(:telemetry, member: Chaos.Member.of(node()), id: metadata[:id])
  end

  def execute(_event, _measurements, _metadata), do: :ok
end
