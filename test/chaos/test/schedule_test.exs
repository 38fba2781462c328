defmodule Chaos.ScheduleTest do
  use ExUnit.Case, async: true
  alias Chaos.{Fixture, Member, Round, Schedule}

  @choices %{
    store: :embedded,
    states: nil,
    policies: [:quorum, :keep_all],
    events: Schedule.events(:embedded),
    kinds: [:server_both, :cpp_migrate],
    operations: [:call]
  }

  test "a seed keeps its rounds and children when the kinds are restricted" do
    full = Schedule.plan(7, @choices)
    restricted = Schedule.plan(7, %{@choices | kinds: [:server_both]})
    assert restricted.rounds == full.rounds
    assert hd(full.children) in restricted.children
  end

  test "800 seeds pair every event but stop_all and replace with another one under both policies" do
    drawn =
      for seed <- 1..800,
          %{events: [_, _]} = round <- Schedule.plan(seed, @choices).rounds,
          type <- Round.types(round),
          uniq: true,
          do: {round.policy, type}

    assert length(drawn) == 2 * length(Schedule.events(:embedded) -- [:stop_all, :replace])
  end

  test "most seeds have no settings, and those include rings of one, two, three and five" do
    plans = for seed <- 1001..1200, do: Schedule.plan(seed, @choices)
    plain = Enum.filter(plans, &(&1.policy == :quorum and &1.sync and &1.connected))
    assert length(plain) > 100
    assert [1, 2, 3, 5] -- Enum.map(plain, &length(&1.members)) == []
  end

  test "seed 105 keeps its drain during an outage of the database" do
    plan = Schedule.plan(105, %{@choices | store: :postgres, events: Schedule.events(:postgres)})
    assert Enum.map(plan.rounds, &Round.types/1) == [[:kill_database, :drain], [:drain]]
  end

  test "a deploy brings new names, and leaves two BEAM nodes and a C node" do
    for seed <- 1..200 do
      plan = Schedule.plan(seed, %{@choices | events: [:kill, :cut | Round.deploys()]})
      names = plan.members ++ Enum.flat_map(plan.rounds, &Round.newcomers/1)
      assert names -- Member.names() == []

      for round <- plan.rounds do
        assert {[_, _ | _], [_ | _]} = Enum.split_with(Round.members_after(round), &Member.beam?/1)
      end
    end
  end

  test "a member that stops may have given up its vote, unless only three have one" do
    refute Round.minority?(
             Fixture.round(:quorum, [stop: [:a], cut: [:b, :x]], [:a, :b, :x, :y]),
             :b
           )

    assert Round.minority?(Fixture.round(:quorum, stop: [:a], cut: [:b]), :b)
  end

  test "of two equal halves, the one with the first name has the quorum" do
    round = Fixture.round(:quorum, [cut: [:a, :x]], [:a, :b, :x, :y])
    assert Enum.filter(round.members, &Round.minority?(round, &1)) == [:b, :y]
  end

  test "a member that has the tie-break keeps it against a first name" do
    round = %{Fixture.round(:quorum, [cut: [:a, :x]], [:a, :b, :x, :y]) | tie_breaker: :b}
    assert Enum.filter(round.members, &Round.minority?(round, &1)) == [:a, :x]
  end

  test "a concurrent join leaves open which half has the quorum" do
    round = Fixture.round(:quorum, [join: [:c], cut: [:a, :x]], [:a, :b, :x, :y])
    refute Enum.any?(round.members, &Round.minority?(round, &1))
    assert Enum.all?(round.members, &Round.may_be_fenced?(round, &1))
  end

  test "a majority of the BEAM nodes must serve when all C nodes die" do
    for {members, others} <- [{~w(a b x y z)a, []}, {~w(a b c x y z)a, [kill: [:a]]}] do
      round = Fixture.round(:quorum, others ++ [kill_c_nodes: [:x, :y, :z]], members)
      refute Round.may_be_fenced?(round, :b)
      refute Round.replicas_lost?(round, :b)
    end
  end

  test "C nodes give no quorum to one of three BEAM nodes" do
    round = Fixture.round(:quorum, [cut: [:b, :c]], [:a, :b, :c, :x, :y])
    assert Enum.filter(round.members, &Round.minority?(round, &1)) == [:a, :x, :y]
  end

  test "a slow disk excuses a queue only if a save cannot do without it" do
    needs? = fn policy, sync, events ->
      round = %{Fixture.round(policy, events, [:a, :b, :x]) | sync: sync}
      Round.needs_slow_disk?(round, Round.side(round, :a))
    end

    for policy <- [:quorum, :keep_all] do
      refute needs?.(policy, true, slow_disk: [:a])
      assert needs?.(policy, false, slow_disk: [:a], cut: [:x]) == (policy == :quorum)
      assert needs?.(policy, true, slow_disk: [:a], cut: [:x])
      assert needs?.(policy, false, slow_disk: [:a, :b], cut: [:x])
    end
  end
end
