defmodule Chaos.Round do
  @moduledoc """
  One step of a schedule: one or two events hit a settled ring, are held and are undone, and the
  ring settles again. This module derives what the events permit and demand, from the schedule
  alone, so that the product's own verdicts excuse nothing. `Chaos.StallMeter` may add pauses.

  The events are in effect from `injected` to `healing`. `members`, `holders` and `tie_breaker`
  describe the ring before the round. `hold` is a number of milliseconds, or `:progress` to wait
  until every permitted side acknowledges, or `:watch` for the demands of a scenario. `store` and
  `sync` are the members' settings. `returns` orders the restarts, and has the longest gap after
  each. In an upgrade, the `outdated` members still run the earlier release after the round.
  """
  alias Chaos.{Child, Member, Voters}

  @graceful_deploys [:roll, :rename, :blue_green, :scale_up, :scale_down, :job]
  @abrupt_deploys [:spot, :reschedule, :comeback]
  @deploys @graceful_deploys ++ @abrupt_deploys
  @harmless [:backup, :hang_client, :hang_callbacks, :dead_target, :slow_replies, :burst]
  @healthy [:join, :drain, :stop, :upgrade, :replace | @graceful_deploys] ++ @harmless
  @disk_faults [:lag_disk, :hang_disk, :no_space, :failed_syncs]

  @variants Map.new(
              Enum.map([:stop_all, :damage | @graceful_deploys], &{&1, :stop}) ++
                Enum.map([:kill_all, :kill_c_nodes, :lose_disk | @abrupt_deploys], &{&1, :kill}) ++
                [
                  power_cut: :kill,
                  copy_disk: :stop,
                  cut_from: :cut,
                  cut_to: :cut,
                  restart_pooler: :kill_database,
                  promote: :kill_database
                ]
            )

  defstruct [
    :policy,
    :members,
    :began,
    :injected,
    :healing,
    :ended,
    store: :embedded,
    sync: false,
    events: [],
    hold: :progress,
    holders: %{},
    tie_breaker: :first,
    crashed: [],
    returns: [],
    outdated: []
  ]

  def disk_faults, do: @disk_faults
  def deploys, do: @deploys
  def deploy?(round), do: has?(round, @deploys)

  @doc "Returns the round without its deploy. The remaining events are undone."
  def faults(round), do: %{round | events: Enum.reject(round.events, &(&1.type in @deploys))}

  def types(round), do: Enum.map(round.events, & &1.type)
  def has?(round, types), do: Enum.any?(round.events, &one_of?(&1.type, types))

  def targets(round, types),
    do:
      for(
        event <- round.events,
        one_of?(event.type, types),
        member <- event.members,
        uniq: true,
        do: member
      )

  @doc "Tells whether an event has one of the types, or is a variant of one."
  def one_of?(type, types), do: type in types or @variants[type] in types

  def newcomers(round),
    do:
      targets(round, [:join]) ++
        Enum.map(targets(round, [:replace]), &Member.successor/1) ++ deployed(round)

  @doc "Returns the members that the ring has after the round, BEAM nodes first."
  def members_after(round),
    do:
      Enum.sort(
        (round.members ++ newcomers(round)) -- targets(round, [:replace | @deploys -- [:comeback]])
      )

  def overlaps?(round, from, to), do: from <= round.ended and to >= round.began

  @doc "Tells whether a member that still runs may be declared down."
  def split?(round), do: has?(round, [:cut, :reset, :broken_links, :pause | @disk_faults])

  @doc "Tells whether both sides of a split may write."
  def branches?(round), do: round.policy == :keep_all and round.store == :embedded

  @doc """
  Tells whether a saved state may fork. After a restart of the whole ring, the members that return
  first are one side of a split, and may lack the last writes.
  """
  @spec forks?(%__MODULE__{}) :: boolean()
  def forks?(round), do: branches?(round) and (split?(round) or has?(round, [:stop_all, :kill_all]))

  @doc "Tells whether the round consists of handoffs that nothing hinders."
  def healthy?(round, child) do
    Enum.all?(types(round), &(&1 in @healthy)) and
      Enum.all?(sides(round), &must_serve?(round, &1, child))
  end

  @doc "Returns the groups of members that the network connects."
  def sides(round) do
    everyone = round.members ++ newcomers(round)

    case targets(round, [:cut, :reset]) do
      [] -> [everyone]
      isolated -> [isolated, everyone -- isolated]
    end
  end

  def side(round, member), do: Enum.find(sides(round), [], &(member in &1))

  @doc "Returns the members of a side that run throughout the round."
  def running(round, side),
    do: side -- (deployed(round) ++ targets(round, [:join, :stop, :upgrade, :kill, :pause]))

  @doc "Tells whether the side has the right to run the child, and a member to run it on."
  def must_serve?(round, side, child) do
    successors = if types(round) in [[:roll], [:blue_green]], do: deployed(round), else: []
    hosts = successors ++ (running(round, side) -- targets(round, [:drain, :cut_database]))

    keeps_authority?(round, side) and Enum.any?(hosts, &Child.runs_on?(child, &1)) and
      not claimed_elsewhere?(round, side, child)
  end

  @doc "Tells whether the side's saves may have to wait for a slow disk."
  def needs_slow_disk?(round, side) do
    {slow, fast} = Enum.split_with(running(round, side), &(&1 in targets(round, [:slow_disk])))
    slow != [] and not enough_disks?(round, fast)
  end

  @doc "Tells whether the member's instances may be fenced, or stopped for lack of a quorum."
  def may_be_fenced?(round, member) do
    member in targets(round, [:pause, :cut_database | @disk_faults]) or
      has?(round, [:poison, :broken_links]) or
      not keeps_authority?(round, side(round, member)) or
      claims_race?(round)
  end

  @doc "Tells whether the member has no quorum, whichever voter change was under way."
  # The round of a measured pause cuts nobody off, and does not list the newcomers of a deploy.
  def minority?(%{hold: :measured}, _member), do: false

  def minority?(round, member) do
    # A measured pause lasts for only a part of its round.
    scheduled = %{round | events: Enum.reject(round.events, & &1[:measured?])}
    reachable = side(round, member) -- targets(scheduled, [:kill, :pause])

    round.policy == :quorum and round.store == :embedded and
      not may_have_quorum?(round, reachable)
  end

  @doc "Tells whether the member stops without a successor for the child."
  def stranded?(round, member, child) do
    member in targets(round, [:stop]) and not must_serve?(round, side(round, member), child)
  end

  @doc "Tells whether all replicas that acknowledged a write of the member may have been lost."
  def replicas_lost?(%{store: :postgres}, _member), do: false
  def replicas_lost?(%{sync: true, policy: :quorum}, _member), do: false

  def replicas_lost?(%{sync: true} = round, member),
    do:
      Enum.any?(targets(round, [:lose_disk]), &(&1 in side(round, member))) and
        replicas_lost?(%{round | sync: false}, member)

  def replicas_lost?(%{policy: :quorum} = round, _member) do
    killed = targets(round, [:kill, :kill_port])

    Enum.any?(Voters.settled(round.members, round.tie_breaker), fn {_set, tie} = voters ->
      Voters.quorum?(killed, {round.members, tie}) and Voters.quorum?(killed, voters)
    end)
  end

  def replicas_lost?(round, member) do
    member in round.members and has?(round, [:kill, :kill_port]) and
      running(round, side(round, member)) -- targets(round, [:kill_port]) == []
  end

  defp enough_disks?(%{policy: :keep_all} = round, members),
    do: length(members) >= if(round.sync, do: 2, else: 1)

  defp enough_disks?(round, members) do
    Enum.all?(voter_sets(round), fn {voters, _tie_breaker} ->
      Enum.count(voters, &(&1 in members)) > div(length(voters), 2)
    end)
  end

  # With PostgreSQL a child stays on its side of a cut, unless a minority gives it up.
  defp claimed_elsewhere?(round, side, child) do
    round.store == :postgres and round.policy == :keep_all and has?(round, [:cut, :reset]) and
      (claims_race?(round) or round.holders[child.id][:member] not in side)
  end

  # A claim that is handed on or given up during a cut goes to whichever side asks first.
  defp claims_race?(round) do
    round.store == :postgres and has?(round, [:cut, :reset]) and
      has?(round, [:join, :drain, :stop, :kill, :kill_port, :pause])
  end

  def keeps_authority?(%{policy: :keep_all}, _side), do: true

  # A restarted port program does not count until it has caught up, which takes a quorum.
  def keeps_authority?(round, side) do
    voting = side -- targets(round, [:stop, :upgrade, :kill, :pause, :kill_port | @disk_faults])

    cond do
      not deploy?(round) ->
        Enum.all?(voter_sets(round), &Voters.quorum?(voting, &1))

      faults(round).events == [] ->
        true

      true ->
        outvote?(round, voting -- deployed(round), (round.members ++ deployed(round)) -- voting)
    end
  end

  # In a deploy, any member that comes or goes may have a vote or none, and any may break a tie.
  def may_have_quorum?(round, members) do
    if deploy?(round),
      do: not outvote?(round, running(round, round.members) -- members, members),
      else: Enum.any?(voter_sets(round), &Voters.quorum?(members, &1))
  end

  defp outvote?(round, members, others) do
    certain = Voters.certain(Enum.uniq(round.members ++ deployed(round)))
    Enum.count(members, &(&1 in certain)) > length(others)
  end

  defp deployed(round), do: Enum.flat_map(round.events, &Map.get(&1, :newcomers, []))

  # The checker asks for each operation, so the result is cached.
  defp voter_sets(round) do
    going = targets(round, [:stop, :upgrade, :kill, :pause])
    arguments = [round.members, targets(round, [:join]), going, round.tie_breaker]

    with nil <- Process.get({Voters, arguments}) do
      tap(apply(Voters, :during, arguments), &Process.put({Voters, arguments}, &1))
    end
  end
end
