defmodule Chaos.Check.Order do
  @moduledoc """
  Checks that a child handles one caller's requests in the order in which they were made, also if
  they are casts that do not wait. The values of one caller grow.
  """
  import Chaos.History

  @spec check(struct()) :: [map()]
  def check(history) do
    # A call to a server on demand may run again, so only its first run counts.
    runs = history |> own(:apply) |> Enum.uniq_by(& &1.value) |> Map.new(&{&1.value, &1})

    for requests <- by_caller(history),
        %{value: value} = request <- requests,
        %{value: next_value} when next_value > value <- requests,
        run = runs[value],
        next_run = runs[next_value],
        next_run.at < run.at and must_be_ordered?(history, request, run, next_run) do
      violation(:order, "A request overtook an earlier cast of its caller.", [next_run, run])
    end
  end

  defp by_caller(history) do
    history
    |> own(:operation)
    |> Enum.filter(&(&1[:caller] != nil and &1.value != nil))
    |> Enum.group_by(&{&1.member, &1.caller})
    |> Map.values()
  end

  # Amid a fault, a fenced instance may still handle its mailbox after its successor has started.
  defp must_be_ordered?(history, request, run, next_run) do
    healthy? = healthy?(history, history.child, request.began, run.at)
    may_not_run? = history.child.on_demand or not healthy?

    (run.instance == next_run.instance or healthy?) and
      not (request.name == :cast and may_not_run? and owner_may_change?(history, request, run))
  end

  # A cast that waits is left with the owner of a child that does not run. If the owner then
  # changes, it is passed on late, as the reference says.
  defp owner_may_change?(history, request, run) do
    events = Enum.flat_map(rounds(history, request.began, run.at), & &1.events)
    Enum.any?(events, &(&1.type != :crash))
  end
end
