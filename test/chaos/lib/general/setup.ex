defmodule Chaos.General.Setup do
  @moduledoc "The settings and supervisors of the members and clients of `Chaos.General.Script`."
  alias Chaos.{Archive, Bank, Child, Cluster, Heavy, HungClient, Machine, Member, Pulses}

  @on_demand [on_demand: Chaos.Account, passivate_after: 250]
  @supervisors %{
    Elixir.Bank => [on_demand: Bank, passivate_after: 250],
    Elixir.Pulses => [on_demand: Chaos.Pulse, passivate_after: 250],
    Elixir.Heavy => [on_demand: Heavy, members: :beam],
    DemandOnBeam => [members: :beam] ++ @on_demand,
    DemandOnNative => [members: :native] ++ @on_demand,
    DemandOnAll => @on_demand,
    OnBeam => [members: :beam],
    OnNative => [members: :native],
    OnAll => [],
    StopFirst => [members: :beam, handoff: :stop_first]
  }

  @doc """
  Starts the member from a build. A BEAM node takes the plan's `settings` if it has any, and makes
  calls from the start if the plan is `busy`.
  """
  def start(plan, member, build, join) do
    join = Enum.map(join -- [member], &Member.node_name/1)

    options =
      if Member.beam?(member),
        do: beam(plan, plan[:settings] || joining(plan, join), children(plan)),
        else: c_node(plan, member, join)

    Machine.set(member, is_volatile: if(plan[:scenarios], do: 1, else: 0))
    Cluster.start(plan, member, [build: build] ++ options)
  end

  @doc "Starts a BEAM that is a client of those members."
  def start_client(plan, client, members) do
    settings = [program: false, members: Enum.map(members, &Member.node_name/1)]
    Cluster.start(plan, client, beam(plan, settings, []))
  end

  defp beam(plan, settings, children) do
    [
      settings: [sync: sync(plan)] ++ settings,
      children: children,
      prepare: {Code, :ensure_loaded!, [:telemetry]},
      # By default OTP's global answers a cut by also disconnecting the members of one side.
      flags: unless(plan.otp_defaults, do: "-kernel prevent_overlapping_partitions false")
    ]
  end

  defp joining(%{connected: true} = plan, _join), do: policy(plan)
  defp joining(plan, join), do: [join: join] ++ policy(plan)

  defp policy(%{policy: :quorum, store: :embedded}), do: []
  defp policy(%{connected: true} = plan), do: [partitions: plan.policy, cluster_size: 3]
  defp policy(plan), do: [partitions: plan.policy]

  defp children(plan) do
    backoff = if plan.bad_children, do: [on_crash_loop: :backoff], else: []

    # The intensity admits the crashes that a schedule injects, and little more.
    supervisors =
      for name <- Enum.uniq([OnBeam | names(plan, plan.children)]) ++ Heavy.supervisors(plan) do
        options = [name: name, max_restarts: 2, max_seconds: 1] ++ backoff
        {Supervisorring, options ++ @supervisors[name]}
      end

    discovery = if plan.connected, do: [{Chaos.Discovery, "dns"}], else: []
    discovery ++ supervisors ++ HungClient.supervisors(plan) ++ [{Chaos.Load, plan}]
  end

  defp c_node(plan, member, join) do
    names = names(plan, Enum.filter(plan.children, &Child.runs_on?(&1, member)))

    flags =
      [partitions: policy(plan)[:partitions], sync: sync(plan)] ++
        Enum.map(join, &{:join, &1}) ++ Enum.map(names, &{:supervisor, inspect(&1)})

    [settings: flags, env: ["CHAOS_CALLER=#{Enum.min(join)}"]]
  end

  defp names(plan, children) do
    others = Enum.flat_map([Archive, Bank, Pulses], & &1.supervisors(plan))
    Enum.uniq(Enum.map(children, & &1.supervisor) ++ others)
  end

  defp sync(plan), do: if(plan.sync == false, do: false)
end
