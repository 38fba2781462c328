defmodule Chaos.StallMeter do
  @moduledoc """
  Records when a member is slow to answer a call to its `NanoRing`, as on an overloaded machine. The
  other members cannot tell that from a pause, so the checker counts it as one. The product may be
  the cause, so such a stall fails a timed run.
  """
  alias Chaos.{Journal, Member, Round}

  @period_ms 200
  # The members give a silent one up after about three times as long.
  @least_us 1_000_000
  @marker "stalled"

  @doc "Measures a BEAM on itself, or a C node from the driver."
  @spec start(atom()) :: pid()
  def start(member), do: spawn(fn -> measure(member) end)

  @doc "Runs the work, and passes it a function that tells whether a member has stalled since."
  @spec watch(((() -> boolean()) -> result)) :: result when result: term()
  def watch(work) do
    File.rm(@marker)
    work.(fn -> File.exists?(@marker) end)
  end

  @doc """
  Adds the measured stalls to the rounds, as pauses. Each lasts until the ring has settled again,
  or until `last`. It is also a round of its own, since it can fall between those of the schedule.
  """
  @spec add_pauses([struct()], %{atom() => [map()]}, integer()) :: [struct()]
  def add_pauses([], _records, _last), do: []

  def add_pauses(rounds, records, last) do
    pauses =
      for stall <- Map.get(records, :measured_stall, []),
          not injected?(rounds, stall) do
        settled = Enum.find(Map.get(records, :settled, []), %{at: last}, &(&1.began > stall.at))
        pause(rounds, stall, settled.at)
      end

    for round <- rounds do
      during = Enum.filter(pauses, &Round.overlaps?(round, &1.began, &1.ended))
      %{round | events: round.events ++ Enum.flat_map(during, & &1.events)}
    end
    |> Enum.concat(pauses)
    |> Enum.sort_by(& &1.began)
  end

  # The schedule's own pauses must excuse no more than they do.
  defp injected?(rounds, stall) do
    Enum.any?(rounds, fn round ->
      Round.overlaps?(round, stall.began, stall.at) and
        (stall.member in Round.targets(round, [:pause]) or Round.has?(round, [:pause_all]))
    end)
  end

  defp pause(rounds, stall, ended) do
    next = Enum.find(rounds, &(&1.ended >= stall.began))

    %Round{
      policy: hd(rounds).policy,
      store: hd(rounds).store,
      sync: hd(rounds).sync,
      members: if(next, do: next.members, else: Round.members_after(List.last(rounds))),
      tie_breaker: :any,
      hold: :measured,
      events: [%{type: :pause, members: [stall.member], measured?: true}],
      began: stall.began,
      injected: stall.began,
      healing: stall.at,
      ended: ended
    }
  end

  defp measure(member) do
    began = Journal.now()
    Process.sleep(@period_ms)

    if answers?(Member.node_name(member)) and Journal.now() - began > @least_us do
      Journal.record(:measured_stall, member: member, began: began)
      File.touch!(@marker)
    end

    measure(member)
  end

  # A connection attempt to a member that is still booting would hold up the driver's own.
  defp answers?(node) do
    node in Node.list([:this, :connected]) and
      GenServer.call({NanoRing, node}, :get_up, :infinity) != nil
  catch
    :exit, _reason -> false
  end
end
