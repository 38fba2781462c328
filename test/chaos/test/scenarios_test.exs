defmodule Chaos.ScenariosTest do
  use ExUnit.Case, async: true
  import Chaos.Fixture
  alias Chaos.{Child, Round, Scenarios}

  @first {:c, 1}
  @cut [power_cut: [:a, :b, :c]]
  @ms 1000

  test "100 seeds draw every scenario with and without sync, and every order of return" do
    names = Scenarios.names(:durable, :embedded)
    empty = %{class: :durable, store: :embedded, sync: nil, states: nil, kinds: [], operations: []}
    plans = for seed <- 1..100, do: Scenarios.plan(seed, Map.put(empty, :events, names))
    drawn = for plan <- plans, name <- plan.scenarios, uniq: true, do: {name, plan.sync}
    assert length(drawn) == 2 * length(names)

    orders =
      for %{members: [_, _, _], rounds: rounds} <- plans,
          %{returns: [_, _, _] = returns} <- rounds,
          uniq: true,
          do: Keyword.keys(returns)

    assert length(orders) == 6
  end

  test "without sync, a power cut loses only the last 100 ms of acknowledgements" do
    assert lost([-550 * @ms, -500 * @ms], @cut) == []
    assert lost([-650 * @ms, -500 * @ms], @cut) == [7]
    assert lost([-5000 * @ms], @cut) == [7]
  end

  test "a graceful stop loses nothing, even with full disks" do
    assert [_] = lost([150], no_space: [:a, :b], stop_all: [:a, :b, :c])
  end

  test "under quorum, neither a power cut nor a backup may tear a transfer" do
    torn = %{paid: [1], credited: [1, 2], fired: [1], journal: [{1, -1}, {2, 1}, {3, 2}]}
    accounts = [torn, %{paid: [], credited: [], journal: []}, %{credited: []}]

    for type <- [:bank, :restored] do
      audit = %{type: type, at: 900, accounts: accounts}
      assert violated(:quorum, :server_checkpoint, @cut, [audit]) == [5]
    end
  end

  test "calls must succeed beside a hung client, hanging callbacks and a dead target" do
    for type <- [:hang_client, :hang_callbacks, :dead_target],
        do: assert(Round.healthy?(round(:quorum, [{type, [:a]}]), Child.kind(:server_on_demand)))
  end

  test "a probe may wait behind other saves only if those need a slow disk" do
    late = %{type: :late, at: 190, rule: :progress, what: "", id: :child, caller: :a}

    save = [
      record(:apply, 150, @first, value: 1),
      record(:checkpoint, 160, @first, value: 1, result: :ok)
    ]

    judge = &violated(:quorum, :server_checkpoint, [slow_disk: &1], [late | &2])
    assert judge.([:a, :b], save) == []
    assert judge.([:a, :b], []) == [:progress]
    assert judge.([:a], save) == [:progress]
  end

  defp lost(times, events) do
    states = Enum.scan(times, [], &[&1 | &2])
    writes = for [at | _] = values <- states, do: write(at, @first, values)
    violated(:quorum, :server_checkpoint, events, [writes, read(400, {:c, 250}, [])])
  end
end
