defmodule Chaos.Check.Epochs do
  @moduledoc "Checks that epochs work as fencing tokens: they grow, and the holder has the highest."
  import Chaos.History
  alias Chaos.Round

  def check(history) do
    claims = own(history, :epoch)
    remembered = Enum.reject(claims, &may_be_forgotten?(history, &1))
    growth(history, remembered, claims) ++ highest(history, remembered, claims)
  end

  defp growth(history, remembered, claims) do
    for %{instance: {member, started}} = claim <- claims,
        not Enum.any?(rounds(history, started, claim.at), &may_lag?(&1, member)),
        not shadow?(history, claim),
        earlier = Enum.find(remembered, &(&1.at < started and &1.epoch >= claim.epoch)) do
      violation(1, "A new instance got an epoch that is not above all earlier ones.", [
        earlier,
        claim
      ])
    end
  end

  # The instance that restores a diverged checkpoint for a merge shares the epoch of the holder
  # beside it, and serves nobody.
  defp shadow?(history, %{instance: {member, _} = instance} = claim) do
    holder =
      Enum.find(own(history, :epoch), fn other ->
        match?({^member, _}, other.instance) and other.at < claim.at and other.epoch == claim.epoch
      end)

    Enum.all?(history.rounds, &Round.branches?/1) and history.child.checkpoint and holder != nil and
      exit_time(history, holder.instance) > elem(instance, 1) and
      not Enum.any?(own(history, :apply) ++ history.replies, &(&1.instance == instance))
  end

  defp may_lag?(round, member) do
    round.store == :embedded and Round.split?(round) and
      (round.policy == :keep_all or Round.may_be_fenced?(round, member))
  end

  # During a handoff the source may serve while the target already has its epoch, so the holder is
  # judged by its first reply after the round.
  defp highest(history, remembered, claims) do
    for round <- history.rounds,
        reply =
          Enum.find(history.replies, &(&1.began > round.ended and not may_be_stale?(history, &1))),
        held = Enum.find(claims, &(&1.instance == reply.instance)),
        higher = Enum.find(remembered, &(&1.at < round.ended and &1.epoch > held.epoch)) do
      violation(rule(round), "The holder does not have the highest epoch.", [held, higher, reply])
    end
  end

  defp rule(round) do
    cond do
      not Round.split?(round) -> 6
      Round.branches?(round) -> 8
      true -> 3
    end
  end

  defp may_be_forgotten?(history, %{instance: {member, _}, at: at}) do
    history.plan.policy == :keep_all and
      Enum.any?(rounds(history, at, at), &Round.replicas_lost?(&1, member))
  end
end
