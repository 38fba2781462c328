defmodule Chaos.Check.Counters do
  @moduledoc """
  Checks that a counter has each acknowledged increment exactly once, and each failed one at most
  once. Three classes record spans, and `make deploys` has one in each call.
  """
  import Chaos.History

  @typedoc """
  Between two readings of a counter, some increments got these `replies`, each with a label for the
  report. Another `in_doubt` may have counted, or `:any` number if requests may run twice.
  """
  @type span :: %{
          optional(atom()) => term(),
          from: integer(),
          to: integer(),
          replies: [{label :: term(), integer()}],
          in_doubt: non_neg_integer() | :any
        }

  @spec check(struct()) :: [map()]
  def check(history) do
    increments = Enum.reject(all(history, :increment), &refused?/1)
    by_id = Enum.group_by(increments, & &1.id)
    audits = for audit <- all(history, :reading), do: since_start(audit, by_id[audit.id] || [])

    for(span <- all(history, :span) ++ audits, text = verdict(span), do: report(text, span)) ++
      Enum.flat_map(increments, &failed_call/1)
  end

  @doc "Returns what is wrong with the span, or nil."
  @spec verdict(span()) :: String.t() | nil
  def verdict(%{from: from, to: to, replies: replies, in_doubt: in_doubt}) do
    values = for {_label, value} <- replies, do: value

    cond do
      to < from -> "A child has lost its state."
      Enum.any?(values, &(&1 <= from)) -> "A child has answered without its state."
      values != Enum.uniq(values) or to < Enum.max([from | values]) -> "An update was lost."
      in_doubt != :any and to > from + length(values) + in_doubt -> "A call counted twice."
      true -> nil
    end
  end

  defp report(text, span) do
    early = for {_label, value} = reply <- span.replies, value <= span.from, do: reply
    violation(7, text, [Map.merge(span, %{replies: length(span.replies), early: early})])
  end

  # The releases of `newcomers` record each increment, and read all counters after each rollback.

  defp since_start(reading, increments) do
    earlier = Enum.filter(increments, &(&1.at < reading.at))
    replies = for %{reply: value, flaw: flaw} <- earlier, is_integer(value), do: {flaw, value}
    Map.merge(reading, %{from: 0, replies: replies, in_doubt: length(earlier) - length(replies)})
  end

  # An increment that has failed may have counted, unless a class has refused it.
  defp refused?(it), do: match?(%{reply: {:error, {:bad_request, _}}, flaw: :lacks_request}, it)

  # A room fails the call that it is handling when a linked process takes it along.
  defp failed_call(%{id: {supervisor, _id}} = increment) do
    kind = if Chaos.Operation.timed_out?(increment.reply), do: :promptness, else: :safety

    if is_integer(increment.reply) or supervisor == Rooms or increment.has_left?,
      do: [],
      else: [violation(:progress, "A release has failed a call to a server.", [increment], kind)]
  end
end
