defmodule Chaos.Check.Once do
  @moduledoc """
  Checks that a call to a server on demand counts at most once, and that its reply is that of the
  attempt that counted. `Chaos.Check.Loss` checks that an acknowledged call counts at least once.
  """
  import Chaos.History
  alias Chaos.Round

  @spec check(struct()) :: [map()]
  def check(history), do: duplicates(history) ++ false_replies(history) ++ crashes(history)

  # A caller repeats a request that crashes only if it has not heard of the crash.
  defp crashes(history) do
    runs = Enum.group_by(own(history, :crash), & &1.value)

    repeats =
      for {_value, [first, second | _]} <- runs,
          healthy?(history, history.child, first.at, second.at),
          do: violation(5, "A request that crashed ran again.", [first, second])

    traces =
      for {value, [run | _]} <- runs,
          reply = Enum.find(history.replies, &(value in &1.values)),
          do: violation(5, "A request that crashed has changed the state.", [run, reply])

    repeats ++ traces
  end

  # No fault excuses this, because a state is saved together with the requests that it reflects.
  defp duplicates(history) do
    for reply <- history.replies, length(list(reply)) > MapSet.size(reply.values) do
      [value | _] = list(reply) -- Enum.uniq(list(reply))
      runs = Enum.filter(own(history, :apply), &(&1.value == value))
      violation(5, "A call counted more than once.", runs ++ [reply])
    end
  end

  # A list only grows at its head, so the reply to an append is a tail of every later state.
  defp false_replies(history) do
    newest_first = history.replies |> Enum.reject(&may_be_stale?(history, &1)) |> Enum.reverse()

    for %{value: value} = ack <- history.replies,
        value != nil and not may_fork?(history, ack),
        later = Enum.find(newest_first, &(value in &1.values)),
        Enum.drop_while(list(later), &(&1 != value)) != list(ack) do
      violation(5, "A reply is not that of the attempt that counted.", [ack, later])
    end
  end

  defp may_fork?(history, %{instance: {member, _}} = ack) do
    Enum.any?(rounds(history, ack.began, ack.at), fn round ->
      Round.forks?(round) or Round.replicas_lost?(round, member)
    end)
  end

  defp list(%{result: {:state, _instance, values}}), do: values
end
