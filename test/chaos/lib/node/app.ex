defmodule Chaos.App do
  @moduledoc "The application of a BEAM member."
  use Application
  alias Chaos.{Archive, Database, Member}

  @on_demand [on_demand: Chaos.Account, passivate_after: 250]
  @supervisors %{
    Bank => [on_demand: Chaos.Bank, passivate_after: 250],
    Pulses => [on_demand: Chaos.Pulse, passivate_after: 250],
    Heavy => [on_demand: Chaos.Heavy, members: :beam],
    DemandOnBeam => [members: :beam] ++ @on_demand,
    DemandOnNative => [members: :native] ++ @on_demand,
    DemandOnAll => @on_demand,
    OnBeam => [members: :beam],
    OnNative => [members: :native],
    OnAll => [],
    StopFirst => [members: :beam, handoff: :stop_first]
  }

  @doc "Starts the member from the command line, with the file that the driver has written."
  def boot do
    member = Member.of(node())
    {plan, settings} = :erlang.binary_to_term(File.read!("data/#{member}.boot"))
    configure_logger()
    Code.ensure_loaded!(:telemetry)
    sync = if plan.sync == :default, do: [], else: [sync: plan.sync]
    config = Keyword.merge(settings, [data_dir: "data/#{member}"] ++ sync)

    Application.put_all_env([supervisorring: [{:store, Database.store(plan, member)} | config]],
      persistent: true
    )

    keys = [mod: {__MODULE__, plan}, applications: [:supervisorring]]
    :ok = :application.load({:application, :chaos, keys})
    {:ok, _} = Application.ensure_all_started(:chaos, :permanent)
  end

  @impl true
  def start(_type, %{client: true}), do: Supervisor.start_link([], strategy: :one_for_one)

  def start(_type, plan) do
    names = [OnBeam | Enum.map(plan.children, & &1.supervisor)] ++ Archive.supervisors(plan)
    others = Enum.flat_map([Chaos.Bank, Chaos.Pulses, Chaos.Heavy], & &1.supervisors(plan))

    # The intensity admits the crashes that a schedule injects, and little more.
    supervisors =
      for name <- Enum.uniq(names) ++ others do
        backoff = if plan.bad_children, do: [on_crash_loop: :backoff], else: []
        options = [name: name, max_restarts: 2, max_seconds: 1] ++ backoff
        {Supervisorring, options ++ @supervisors[name]}
      end

    discovery = if plan.connected, do: [{Chaos.Discovery, "dns"}], else: []
    children = discovery ++ supervisors ++ Chaos.HungClient.supervisors(plan)
    Supervisor.start_link(children ++ [{Chaos.Load, plan}], strategy: :one_for_one)
  end

  @doc "Returns `{id, owner, pids}` for each child, as this member sees it."
  def placement(children) do
    for {supervisor, group} <- Enum.group_by(children, & &1.supervisor),
        listed = Supervisorring.which_children(supervisor),
        %{id: id} <- group do
      {id, Supervisorring.find(supervisor, id), for({^id, pid, _, _} <- listed, do: pid)}
    end
  end

  def configure_logger do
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
