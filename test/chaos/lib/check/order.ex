defmodule Chaos.Check.Order do
  @moduledoc """
  Checks that a child handles one caller's requests in the order in which they were made, also if
  they are casts that do not wait. The values of one caller grow.
  """
  import Chaos.History
  alias Chaos.Round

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
    (own(history, :operation) ++ own(history, :client_request))
    |> Enum.filter(&(&1[:caller] != nil and &1.value != nil and &1[:failure] == nil))
    |> Enum.group_by(&{&1.member, &1.caller})
    |> Map.values()
  end

  # Amid a fault, a fenced instance may still handle its mailbox after its successor has started.
  defp must_be_ordered?(history, request, run, next_run) do
    healthy? = healthy?(history, history.child, request.began, run.at)
    rounds = rounds(history, request.began, run.at)

    healthy? or
      (run.instance == next_run.instance and not Enum.any?(rounds, &excuses?(&1, request)))
  end

  # The reference names both cases. A member that was given up may come back with casts that it has
  # held, and a C++ client does not wait for those that a failed handoff leaves behind.
  defp excuses?(round, %{name: :cast, member: caller}),
    do: Round.split?(round) or (caller == :cpp_client and Round.types(round) != [:crash])

  defp excuses?(_round, _request), do: false
end
