defmodule Chaos.Check.Supervision do
  @moduledoc "Checks the replies, children and states of the class `supervisor`."
  import Chaos.History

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

  @spec check(struct()) :: [map()]
  def check(history) do
    replies =
      for reply <- all(history, :reply),
          reply.reply != reply.expected,
          do: violation(:otp, "A reply differs from that of OTP.", [reply])

    states =
      for state <- all(history, :state),
          state.value != state.expected,
          do: violation(4, "A child has lost its state.", [state])

    replies ++ states ++ resurrections(history.all)
  end

  @doc "Tells whether a legacy node has given up a member in the step of the violation."
  def excused?(history, violation),
    do: Enum.any?(all(history, :upset), &(violation.at in &1.from..&1.at))

  defp resurrections(records) do
    {found, _deleted} =
      Enum.flat_map_reduce(records, %{}, fn
        %{type: :deleted, id: id, at: at, amid_fault: amid_fault}, deleted ->
          {[], Map.put(deleted, id, if(amid_fault, do: at + @start_under_way_us, else: at))}

        %{type: :requested, id: id}, deleted ->
          {[], Map.delete(deleted, id)}

        %{type: :init, id: id, at: at} = start, deleted when at > :erlang.map_get(id, deleted) ->
          {[violation(:otp, "A deleted child has started again.", [start])], deleted}

        # The driver has written the list anew.
        %{type: :upset}, _deleted ->
          {[], %{}}

        _other, deleted ->
          {[], deleted}
      end)

    found
  end
end
