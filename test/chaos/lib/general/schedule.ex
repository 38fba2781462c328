defmodule Chaos.Schedule do
  @moduledoc "Draws the plan of a chaos run from a seed: policy, members, children and rounds."
  alias Chaos.{Child, DeploySchedule, Member, Round}

  @handoffs [:join, :drain, :stop]
  @failures [:fail_init, :fail_migrate]
  @cuts [:cut, :reset, :cut_from, :cut_to]
  @silences [:pause] ++ @cuts ++ [:pause_all]
  @restarts [:stop_all, :kill_all]
  @storage [:full_disk | @restarts] ++ [:replace]
  @outages [:kill_database, :restart_pooler, :promote]
  @mixes [~w(a b x y)a, ~w(a b x y z)a, ~w(a b c x y)a, ~w(a b c x y z)a]
  @budget_seconds 9
  # A ring of one or two cannot lose a disk, and has nowhere to drain to.
  @small_rings %{1 => [[:a]], 2 => [[:a, :b], [:a, :x]]}
  @small_faults [:stop, :kill, :kill_port, :crash, :pause, :kill_all, :stop_all]
  @small_rounds 3
  @large_store 200_000
  @small_store 2000

  # These seeds are regression tests. They keep their schedules, so by default they have neither
  # deploys nor damage. The basic ones draw from still fewer events, and have no large store.
  @basic_seeds Enum.concat(104..107, 428..441)
  @pinned_seeds @basic_seeds ++ [83, 2964, 2965, 5_100_012]
  @not_in_basic [:cut_from, :cut_to, :lose_disk, :slow_disk, :replace]

  def pinned_seeds, do: @pinned_seeds

  def events(:postgres),
    do: (events(:embedded) -- [:slow_disk, :damage]) ++ [:cut_database | @outages]

  def events(:embedded),
    do:
      @handoffs ++
        [:kill, :kill_port, :crash, :lose_disk, :slow_disk] ++
        @silences ++ @failures ++ @storage ++ [:damage, :kill_c_nodes | Round.deploys()]

  @doc """
  `choices` holds the store, the numbers of archived states and of members or nil, and the policies,
  events, kinds and operations to draw from.
  """
  def plan(seed, choices) do
    :rand.seed(:exsss, seed)
    policy = policy(seed, choices.policies)
    defaults? = policy == :quorum and seed not in @pinned_seeds and not chance?(seed, :settings, 4)
    size = choices[:members] || drawn_size(seed, defaults?, choices)

    members =
      [[:a, :b, :x], [:a, :b, :x, :y], [:a, :b, :c, :x, :y], [:a, :b, :c, :x, :y]]
      |> then(&(@small_rings[size] || Enum.filter(&1, fn ring -> size in [nil, length(ring)] end)))
      |> Enum.random()

    # The rounds are drawn first, so that a seed keeps them when the kinds are restricted.
    sync = defaults? or rem(div(seed, 2), 3) == 0
    empty = %Round{policy: policy, store: choices.store, sync: sync, members: members}
    pinned? = seed in @pinned_seeds and choices.events == events(choices.store)
    events = if pinned?, do: pinned_events(seed, choices.events), else: choices.events
    small? = is_map_key(@small_rings, size)
    deploys? = not small? and deploys?(seed, policy, events, choices)

    mixed? = size == nil and not deploys? and kills_c_nodes?(seed, events, choices)
    faults = events -- [:kill_c_nodes | Round.deploys()]

    rounds =
      cond do
        small? ->
          small_rounds(empty, faults)

        deploys? and size != nil ->
          DeploySchedule.rounds(empty, events)

        deploys? ->
          DeploySchedule.rounds(%{empty | members: Enum.random([[:a, :b, :x], members])}, events)

        mixed? ->
          mixed_rounds(%{empty | members: Enum.random(@mixes)}, faults)

        true ->
          fault_rounds(empty, faults)
      end

    if rounds == [], do: raise("none of the EVENTS can begin a round on these members")

    copies? =
      choices.store == :embedded and
        Enum.any?(rounds, &Round.has?(&1, [:join, :lose_disk, :replace | Round.deploys()]))

    large? = copies? and not (pinned? and seed in @basic_seeds) and :rand.uniform(3) == 1
    least_states = if deploys?, do: @small_store, else: 0
    per_kind = max(3, div(24, length(choices.kinds)))

    children =
      for kind <- choices.kinds,
          Enum.any?(hd(rounds).members, &Child.runs_on?(Child.kind(kind), &1)),
          number <- 1..if(Child.kind(kind).on_demand, do: 2 * per_kind, else: per_kind),
          do: child(kind, "#{seed}_#{number}")

    %{
      test: :chaos,
      seed: seed,
      policy: policy,
      members: hd(rounds).members,
      rounds: rounds,
      store: choices.store,
      sync: sync,
      connected: defaults?,
      c_nodes_first: mixed?,
      bad_children: rem(div(seed, 2), 2) == 1,
      otp_defaults: rem(div(seed, 4), 2) == 1,
      states: choices.states || if(large?, do: @large_store, else: least_states),
      children: children,
      operations: choices.operations
    }
  end

  defp policy(_seed, [policy]), do: policy
  defp policy(seed, policies) when seed in @pinned_seeds, do: Enum.at(policies, rem(seed, 2))
  defp policy(seed, _policies), do: if(rem(seed, 4) == 3, do: :keep_all, else: :quorum)

  defp drawn_size(seed, defaults?, choices) do
    if defaults? and choices.events == events(:embedded) and chance?(seed, :small, 4),
      do: 1 + :erlang.phash2({:size, seed}, 2)
  end

  defp small_rounds(empty, events) do
    links = if length(empty.members) == 2, do: @cuts, else: []
    types = Enum.filter(events, &(&1 in (links ++ @small_faults)))
    for _ <- 1..@small_rounds, types != [], do: empty |> add(Enum.random(types), 0) |> hold()
  end

  defp pinned_events(seed, events) do
    events =
      events -- [:damage, :kill_c_nodes, :cut_database, :restart_pooler, :promote | Round.deploys()]

    if seed in @basic_seeds, do: events -- @not_in_basic, else: events
  end

  defp deploys?(seed, policy, events, choices) do
    Enum.any?(events, &(&1 in Round.deploys())) and
      (events != events(choices.store) or
         chance?(seed, :deploys, if(policy == :quorum, do: 2, else: 4)))
  end

  defp kills_c_nodes?(seed, events, choices) do
    :kill_c_nodes in events and (events != events(choices.store) or chance?(seed, :c_nodes, 4))
  end

  # This leaves the random generator alone, and so the rounds of the seed.
  defp chance?(seed, topic, one_in), do: :erlang.phash2({topic, seed}, one_in) == 0

  # All C nodes die in the first round. Of three BEAM nodes, one may fail before or after them.
  defp mixed_rounds(empty, types) do
    {beams, c_nodes} = Enum.split_with(empty.members, &Member.beam?/1)
    others = Enum.filter([:kill, :stop, :pause], &(&1 in types and length(beams) > 2))
    other = for type <- Enum.take_random([nil | others], 1), type, do: {type, [Enum.random(beams)]}

    events =
      for {type, members} <- Enum.shuffle([{:kill_c_nodes, c_nodes} | other]),
          do: %{type: type, members: members, delay_ms: Enum.random([0, 10, 40, 100, 600])}

    [%{empty | events: events} | fault_rounds(empty, types)]
  end

  defp fault_rounds(empty, events) do
    {storage, others} = Enum.split_with(events, &(&1 in @storage))
    rounds = rounds(empty, others, @budget_seconds)
    joined = Enum.sort(empty.members ++ Enum.flat_map(rounds, &Round.targets(&1, [:join])))

    if storage != [] and (rounds == [] or :rand.uniform(2) == 1),
      do: rounds ++ [storage_round(%{empty | members: joined}, storage)],
      else: rounds
  end

  defp child(kind, suffix) do
    :rand.seed(:exsss, :erlang.phash2({kind, suffix}))
    Child.draw(Child.kind(kind), suffix)
  end

  defp rounds(empty, types, budget) do
    firsts = Enum.filter(types -- @failures, &(candidates(empty, &1) != []))

    if budget > 0 and firsts != [] do
      # Handoffs are drawn twice as often, since most races need one.
      first = Enum.random(firsts ++ Enum.filter(firsts, &(&1 in @handoffs)))
      round = empty |> add(first, 0) |> add_second(first, types) |> hold()
      next = %{empty | members: Enum.sort(empty.members ++ Round.targets(round, [:join]))}
      [round | rounds(next, types, budget - seconds(round))]
    else
      []
    end
  end

  defp storage_round(empty, types) do
    # Replacements are drawn twice as often, since they vary the most.
    first = Enum.random(types ++ Enum.filter(types, &(&1 == :replace)))
    round = add(empty, first, 0)

    cond do
      first == :full_disk and :kill_all in types and :rand.uniform(2) == 1 ->
        add(round, :kill_all, 1500)

      first == :full_disk ->
        %{round | hold: 2000}

      first == :replace ->
        %{round | hold: 0}

      true ->
        round
    end
  end

  defp add_second(round, first, types) do
    seconds = Enum.filter(types, &(combines?(first, &1) and candidates(round, &1) != []))

    if seconds != [] and :rand.uniform(5) > 2,
      do: add(round, Enum.random(seconds), Enum.random([0, 10, 40, 100, 600])),
      else: round
  end

  defp combines?(first, second) when second in @failures, do: first in @handoffs
  defp combines?(first, :pause_all), do: first in [:drain, :stop, :kill]
  # The damaged copy must not be the only one.
  defp combines?(:damage, second), do: second in [:join, :drain, :kill, :crash, :slow_disk]
  defp combines?(first, :damage), do: combines?(:damage, first)
  defp combines?(:pause_all, _second), do: false
  defp combines?(first, second) when first in @outages and second in @outages, do: false
  defp combines?(:cut_database, second), do: second in [:join, :crash]
  defp combines?(first, :cut_database), do: combines?(:cut_database, first)
  defp combines?(same, same) when same in [:crash, :lose_disk], do: false
  defp combines?(first, second), do: not (first in @cuts and second in @cuts)

  # A failure is in place before its handoff begins, on the members that receive children.
  defp add(%{events: [handoff]} = round, type, _delay_ms) when type in @failures do
    members = if handoff.type == :join, do: handoff.members, else: round.members -- handoff.members
    %{round | events: [%{type: type, members: members, delay_ms: 0}, handoff]}
  end

  defp add(round, type, delay_ms) do
    %{
      round
      | events: round.events ++ [%{type: type, members: targets(round, type), delay_ms: delay_ms}]
    }
  end

  defp targets(_round, type) when type in @outages, do: [:database]
  defp targets(round, type) when type in [:pause_all | @restarts], do: round.members

  defp targets(round, :replace),
    do: Enum.take(Enum.shuffle(round.members), Enum.random([1, length(round.members)]))

  defp targets(round, type) when type in [:slow_disk | @cuts] do
    round.members |> Enum.shuffle() |> Enum.take(:rand.uniform(div(length(round.members), 2)))
  end

  defp targets(round, type), do: [Enum.random(candidates(round, type))]

  defp candidates(round, :join),
    do: Member.all() -- (round.members ++ Round.targets(round, [:join]))

  defp candidates(round, :kill_port), do: Enum.filter(candidates(round, :kill), &Member.beam?/1)

  defp candidates(%{events: [%{type: type, members: sources}]}, :crash)
       when type in [:drain, :stop],
       do: sources

  # The last member of its kind cannot be drained.
  defp candidates(round, :drain) do
    left = candidates(round, :kill) -- Round.targets(round, [:drain])
    for {_, [_, _ | _] = alike} <- Enum.group_by(left, &Member.beam?/1), member <- alike, do: member
  end

  defp candidates(round, _type),
    do: round.members -- Round.targets(round, [:stop, :kill, :kill_port, :pause])

  defp hold(round) do
    least_ms = if Round.has?(round, [:slow_disk]), do: 2000, else: 0

    cond do
      Round.has?(round, [:kill_database]) -> %{round | hold: Enum.random([100, 2000, 7000])}
      Round.has?(round, [:pause_all]) -> %{round | hold: Enum.random([4000, 6000])}
      Round.has?(round, @failures) -> %{round | hold: Enum.random([1500, 4000])}
      :rand.uniform(4) == 1 -> %{round | hold: max(Enum.random([50, 500, 2000]), least_ms)}
      true -> round
    end
  end

  defp seconds(round),
    do:
      if(Round.has?(round, [:kill_database, :cut_database | @silences ++ @failures]),
        do: 7,
        else: 2.5
      )
end
