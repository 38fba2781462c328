defmodule Chaos.Check.Writes do
  @moduledoc "Checks how often a write ran, and whether the result of its checkpoint was true."
  import Chaos.History
  alias Chaos.Round

  @casts [:cast, :async_cast]
  @cast_delay_us 2_000_000

  def check(history),
    do: repeated(history) ++ refused(history) ++ in_minority(history) ++ lost_casts(history)

  # A call to a server on demand runs again if its first result was not saved.
  defp repeated(history) do
    casts =
      for %{name: name, value: value} <- own(history, :operation),
          name in @casts,
          into: MapSet.new(),
          do: value

    for {value, [_, _ | _] = runs} <- Enum.group_by(own(history, :apply), & &1.value),
        not history.child.on_demand or value in casts do
      violation(5, "A request ran more than once.", runs)
    end
  end

  defp refused(history) do
    for %{result: {:error, reason}} = refusal <- own(history, :checkpoint),
        reason in [:superseded, :no_quorum, :store_unavailable],
        restored = Enum.find(own(history, :adopt), &(refusal.value in &1.values)) do
      violation(3, "A checkpoint that was reported as not written was restored.", [
        refusal,
        restored
      ])
    end
  end

  defp in_minority(%{child: %{checkpoint: false}}), do: []

  defp in_minority(history) do
    acks = Enum.filter(own(history, :checkpoint), &(&1.result == :ok)) ++ history.replies

    for round <- history.rounds,
        %{instance: {member, _}} = write <- own(history, :apply),
        write.at > round.injected and write.at < round.healing and Round.minority?(round, member),
        ack =
          Enum.find(
            acks,
            &(&1.value == write.value and &1.instance == write.instance and &1.at < round.healing)
          ),
        # A write may get out through a one-way cut, and the quorum may then repeat its saved reply.
        not history.child.on_demand or Round.minority?(round, ack.member) do
      violation(7, "A minority acknowledged a checkpoint.", [write, ack])
    end
  end

  defp lost_casts(history) do
    applied = MapSet.new(own(history, :apply), & &1.value)

    for %{name: name, result: :ok} = cast <- own(history, :operation),
        name in @casts and cast.value not in applied and all(history, :finished) != [],
        must_arrive_by?(history, cast, cast.at + @cast_delay_us) do
      # On a slow machine the cast may have waited until the next fault. That is no excuse once a
      # much later request of its member has been answered.
      later = &(&1.member == cast.member and &1.began > cast.at + @cast_delay_us)
      reply = Enum.find(history.replies, later)

      certain? =
        reply && must_arrive_by?(history, cast, reply.at) && not missed?(history, cast, reply)

      kind = if certain?, do: :safety, else: :promptness
      violation(:progress, "A cast was not delivered in a healthy ring.", [cast], kind)
    end
  end

  # A passivation waits only so long for a slow caller's node. The reference says that a cast which
  # does not wait is lost if its instance has just ended.
  defp missed?(history, cast, reply) do
    span = (cast.began - @cast_delay_us)..reply.at
    passivated? = &(&1.reason == {:shutdown, :passivated} and &1.at in span)
    cast.name == :async_cast and Enum.any?(own(history, :exit), passivated?)
  end

  defp must_arrive_by?(history, cast, at),
    do: Chaos.Check.Progress.must_succeed?(history, %{cast | at: at})
end
