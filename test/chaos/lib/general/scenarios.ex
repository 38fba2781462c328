defmodule Chaos.Scenarios do
  @moduledoc """
  Draws the plan of a run in the class `:durable`, `:isolation` or `:lasting`. It has up to three
  scenarios, each of which is named after its main event. The ring is small and its load is light,
  so a run mostly waits.
  """
  alias Chaos.{Child, Round}

  @kinds ~w(server_checkpoint mixed_both server_on_demand cpp_on_demand mixed_on_demand)a
  @rings [~w(a b x)a, ~w(a b x)a, ~w(a b x y)a, ~w(a b c x)a]
  @offsets_s [3, 20, 90, 7200, 7200, 259_200, 259_200]
  @disk_faults Round.disk_faults() -- [:failed_syncs]

  @spec names(atom(), atom()) :: [atom()]
  def names(:durable, :postgres), do: [:power_cut, :stop_all, :wrong_clock, :backup]
  def names(:durable, :embedded), do: names(:durable, :postgres) ++ [:old_disk | @disk_faults]
  def names(:isolation, _store), do: Chaos.BadParties.types()
  def names(:lasting, :postgres), do: [:broken_links, :busy_states, :lost_replies]

  def names(:lasting, :embedded),
    do: names(:lasting, :postgres) ++ [:read_errors, :failed_syncs, :torn_writes]

  @doc "`choices` is as for `Chaos.Schedule.plan/2`, with the class and a `sync` setting or nil."
  @spec plan(pos_integer(), map()) :: map()
  def plan(seed, %{class: class, store: store} = choices) do
    :rand.seed(:exsss, seed)
    # These vary the most, so they are drawn twice as often.
    frequent = Enum.filter(choices.events, &(&1 in [:power_cut, :wrong_clock]))
    links = for :broken_links <- choices.events, _ <- 1..4, do: :broken_links
    count = if class == :lasting, do: 1, else: 3
    names = Enum.take_random(choices.events ++ frequent ++ links, count)
    # Among more members, it depends on the voter changes who can tell that a disk is old.
    members = if :old_disk in names, do: hd(@rings), else: Enum.random(@rings)
    opts_out? = class != :isolation and store == :embedded and rem(seed, 2) == 1
    sync = with nil <- choices.sync, do: if(opts_out?, do: false, else: :default)
    empty = %Round{policy: :quorum, store: store, sync: sync != false, members: members}
    rounds = names |> Enum.flat_map(&rounds(&1, empty)) |> List.update_at(-1, &add_join/1)

    %{
      test: :chaos,
      class: class,
      scenarios: names,
      seed: seed,
      policy: :quorum,
      members: members,
      rounds: rounds,
      store: store,
      sync: sync,
      connected: Enum.random([true, false]),
      bad_children: false,
      otp_defaults: class != :lasting or rem(seed, 3) != 0,
      bank: true,
      states: choices.states || 0,
      children: children(seed, choices.kinds),
      operations: choices.operations -- [:lifecycle]
    }
  end

  defp children(seed, kinds) do
    for kind <- @kinds,
        kind in kinds,
        number <- 1..3,
        do: Child.draw(Child.kind(kind), "#{seed}_#{number}")
  end

  defp rounds(:power_cut, %{members: members} = empty) do
    hit = Enum.random([members, members, members, some(members)])
    database = if empty.store == :postgres, do: maybe(event(:kill_database, [:database])), else: []
    cut = event(:power_cut, hit, delay_ms: Enum.random([300, 1500, 3000]))
    [outage(empty, @disk_faults, [cut | database])]
  end

  defp rounds(:stop_all, empty) do
    stop = event(:stop_all, empty.members, delay_ms: Enum.random([300, 1500, 3000]))
    [outage(empty, [:lag_disk, :no_space], [stop])]
  end

  defp rounds(type, empty) when type in @disk_faults,
    do: [watched(empty, [event(type, [Enum.random(empty.members)], sync_ms: 600)])]

  # The witness has seen the victim since the copy, but only the keeper has the last writes.
  defp rounds(:old_disk, empty) do
    [victim, witness, keeper] = Enum.shuffle(empty.members)
    old = event(:old_disk, [victim], files: Enum.random(["*", "states.db*"]))
    alone = %{empty | events: [event(:power_cut, [victim], delay_ms: 2000), old], hold: 500}

    events = [
      event(:stop, [witness], delay_ms: 2000),
      event(:power_cut, [victim, keeper], delay_ms: 4000),
      old
    ]

    order = Enum.shuffle([victim, witness]) ++ [keeper]
    all = %{empty | events: events, hold: 0, returns: returns(order)}
    [%{empty | events: [event(:copy_disk, [victim])], hold: 0}, Enum.random([alone, all, all, all])]
  end

  defp rounds(:wrong_clock, %{members: members} = empty) do
    one = [Enum.random(members)]
    database = if empty.store == :postgres, do: [[:database], [:database]], else: []
    hit = Enum.random([one, one, members | database])
    steps = [clock(hit, 0) | maybe(clock(hit, 2000))]
    restart = event(Enum.random([:kill, :stop]), [Enum.random(members)], delay_ms: 1500)
    [watched(empty, steps ++ Enum.random([[], [], [restart]]))]
  end

  defp rounds(:backup, empty),
    do: [%{empty | events: [event(:backup, [Enum.random(empty.members)])], hold: 0}]

  # One seed in eight lasts until OTP closes the silent connections.
  defp rounds(:broken_links, %{members: members} = empty) do
    links =
      for _ <- 1..Enum.random([1, 1, length(members) - 1]) do
        [from, to] = Enum.take_random(members, 2)
        {from, to, Enum.random([:both_ways, :data, :packets, :reset, :reject])}
      end

    links = Enum.uniq_by(links, fn {from, to, _how} -> Enum.sort([from, to]) end)
    ends = Enum.uniq(for {from, to, _how} <- links, member <- [from, to], do: member)
    watch_ms = if :rand.uniform(8) == 1, do: 65_000, else: 4000
    delay = [delay_ms: Enum.random([500, 8000])]
    stop = event(:stop, [Enum.random(members)], delay)
    inside = Enum.random([[], [], [event(:join, [:z], delay)], [stop]])
    [watched(empty, [event(:broken_links, ends, links: links, watch_ms: watch_ms) | inside])]
  end

  defp rounds(:read_errors, empty) do
    [away | others] = Enum.shuffle(empty.members)
    errors = event(:read_errors, others, count: Enum.random([1, 3, 6]), delay_ms: 3000)
    [watched(empty, [event(:stop, [away]), errors])]
  end

  defp rounds(type, empty) when type in [:failed_syncs, :lost_replies],
    do: [watched(empty, [event(type, [Enum.random(empty.members)])])]

  # A slow sync makes it likely that a write is open when the power fails.
  defp rounds(:torn_writes, %{members: members} = empty) do
    cut = event(:power_cut, members, delay_ms: 2000)
    events = [event(:lag_disk, members, sync_ms: 30), cut, event(:torn_writes, members)]
    [%{empty | events: events, hold: 0}]
  end

  # The first member makes the calls.
  defp rounds(:busy_states, %{members: [first | others]} = empty) do
    restart = event(Enum.random([:stop, :kill, :lose_disk]), [Enum.random(others)], delay_ms: 500)
    [%{empty | events: [event(:busy_states, [first]), restart], hold: 1000}]
  end

  defp rounds(:hang_client, empty), do: [watched(empty, [event(:hang_client, [:t])])]

  defp rounds(:slow_replies, empty) do
    hit = [Enum.random(empty.members)]
    [watched(empty, [event(:slow_replies, hit), event(:drain, hit, delay_ms: 500)])]
  end

  defp rounds(type, empty) do
    forms = if type == :dead_target, do: [:retired, :hung], else: [:timer, :message]
    forms = if type == :poison, do: [:activation | forms], else: forms
    [watched(empty, [event(type, [Enum.random(empty.members)], form: Enum.random(forms))])]
  end

  # The worst order, in which the bad disks return first, is drawn the most often.
  defp outage(empty, disk_faults, [%{members: hit} | _] = events) do
    bad = some(empty.members)
    fault = event(Enum.random(disk_faults), bad, sync_ms: Enum.random([30, 150, 600]))
    faults = Enum.random([[], [fault], [fault], [fault], [clock([hd(bad)], 0), fault]])
    any = Enum.shuffle(hit)
    worst = Enum.sort_by(any, &(&1 not in bad))
    %{empty | events: faults ++ events, hold: 0, returns: returns(Enum.random([any, worst, worst]))}
  end

  defp returns([last]), do: [{last, 0}]
  defp returns([member, last]), do: [{member, Enum.random([0, 3000, 10_000, 10_000])}, {last, 0}]
  defp returns([member | rest]), do: [{member, Enum.random([0, 0, 2000])} | returns(rest)]

  defp add_join(%{events: [%{type: type}]} = round)
       when type in [:hang_client, :hang_callbacks, :dead_target, :failed_syncs | @disk_faults],
       do: %{round | events: round.events ++ maybe(event(:join, [:z], delay_ms: 1000))}

  defp add_join(round), do: round

  defp clock(members, delay_ms) do
    ahead_s = Enum.random(@offsets_s) * Enum.random([1, -1])
    event(:wrong_clock, members, ahead_s: ahead_s, delay_ms: delay_ms)
  end

  # Returns one member, or more often all but one.
  defp some(members),
    do: members |> Enum.shuffle() |> Enum.split(Enum.random([1, -1, -1])) |> elem(0)

  defp maybe(event), do: Enum.random([[], [event]])
  defp watched(empty, events), do: %{empty | events: events, hold: :watch}

  defp event(type, members, fields \\ []),
    do: Enum.into(fields, %{type: type, members: members, delay_ms: 0})
end
