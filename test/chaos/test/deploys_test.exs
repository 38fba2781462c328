defmodule Chaos.DeploysTest do
  use ExUnit.Case, async: true
  alias Chaos.Deploys.{Growth, Tally}

  test "an acknowledged increment counts exactly once" do
    assert {:ok, tally} = Tally.replied(Tally.new(7), 1, 8, 0)
    assert {:ok, _} = Tally.replied(tally, 0, 8, 1)
    assert {:wrong, "A child has answered without its state." <> _} = Tally.replied(tally, 1, 8, 1)
    assert {:wrong, "A call counted twice." <> _} = Tally.replied(tally, 1, 10, 1)
  end

  test "a failed increment counts at most once, and not after it has expired" do
    tally = Tally.failed(Tally.new(7), 0)
    assert {:wrong, _} = Tally.replied(tally, 0, 9, 1)
    assert {:ok, counted} = Tally.replied(tally, 0, 8, 1)
    assert {:wrong, _} = Tally.replied(counted, 0, 9, 2)
    assert {:ok, expired} = Tally.replied(tally, 0, 7, 60_000)
    assert {:wrong, _} = Tally.replied(expired, 0, 8, 60_001)
  end

  test "steady growth of time or memory fails a run, and one slow deploy does not" do
    run = fn ms, kib ->
      Growth.judge(for n <- 1..100, do: %{kind: rem(n, 3), ms: ms.(n), memory: [{"KiB", kib.(n)}]})
    end

    assert [] = run.(&if(&1 == 99, do: 9000, else: 100), fn _ -> 100 end)
    assert [{"ms" <> _, _, _}] = run.(&(100 + &1), fn _ -> 100 end)
    assert [{"KiB", _, _}] = run.(fn _ -> 100 end, &(5000 + 30 * &1))
    assert [] = run.(fn _ -> 100 end, &if(&1 < 50, do: 5100, else: 6600))
  end
end
