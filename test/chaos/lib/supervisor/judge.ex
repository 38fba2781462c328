defmodule Chaos.Supervisor.Judge do
  @moduledoc "The rules of the class `supervisor`. Each function returns what breaks them."

  # A failover may begin to start a child while its del/1 is still running.
  @start_under_way_us 1_000_000

  @doc """
  Compares the instances with the wanted arguments. Those on the `excused` members may have any
  argument.
  """
  def placement(instances, wanted, excused) do
    by_id = Enum.group_by(instances, & &1.id)

    Enum.concat([
      for({id, _} <- wanted, not is_map_key(by_id, id), do: {:runs_nowhere, id}),
      for({id, [_, _ | _]} <- by_id, do: {:runs_twice, id}),
      for(%{id: id} = it <- instances, not is_map_key(wanted, id), do: {:unwanted, id, it.member}),
      for %{id: id, member: member, argument: argument} <- instances,
          Map.get(wanted, id, argument) != argument and member not in excused do
        {:old_spec, id, member}
      end
    ])
  end

  @doc "Checks the journal of a run, and returns pairs of a sentence and a record."
  def history(records) do
    upset = for %{type: :upset} = span <- records, do: span.from..span.at

    all = &Enum.filter(records, fn record -> record.type == &1 end)
    health = Chaos.Check.Health.judge(all.(:health), all.(:outcome), [], [])

    for {text, record} <- Enum.flat_map(records, &finding/1) ++ resurrections(records) ++ health,
        record.type == :stall or not Enum.any?(upset, &(record.at in &1)),
        do: {text, record}
  end

  defp finding(%{type: :stall} = stall), do: [{"It never came true that #{stall.what}.", stall}]

  defp finding(%{type: :reply, reply: reply, expected: expected} = record) when reply != expected,
    do: [{"A reply differs from that of OTP.", record}]

  defp finding(%{type: :state, value: value, expected: expected} = record) when value != expected,
    do: [{"A child has lost its state.", record}]

  defp finding(_record), do: []

  defp resurrections(records) do
    {found, _deleted} =
      Enum.flat_map_reduce(records, %{}, fn
        %{type: :deleted, id: id, at: at, amid_fault: amid_fault}, deleted ->
          {[], Map.put(deleted, id, if(amid_fault, do: at + @start_under_way_us, else: at))}

        %{type: :requested, id: id}, deleted ->
          {[], Map.delete(deleted, id)}

        %{type: :init, id: id, at: at} = start, deleted when at > :erlang.map_get(id, deleted) ->
          {[{"A deleted child has started again.", start}], deleted}

        # The driver has written the list anew.
        %{type: :upset}, _deleted ->
          {[], %{}}

        _other, deleted ->
          {[], deleted}
      end)

    found
  end
end
