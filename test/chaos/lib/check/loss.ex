defmodule Chaos.Check.Loss do
  @moduledoc """
  Checks that every acknowledged value is in every later reply, unless the schedule permits its
  loss. A loss is filed under the rule that its circumstances point to.
  """
  import Chaos.History
  alias Chaos.{Child, Round}

  # Without sync, acknowledgements wait once a majority's disks are that far behind.
  @unsynced_us 100_000
  # A sound disk has synced a write after this time, even on a busy machine.
  @sound_disk_us 2_000_000

  def check(history) do
    current = Enum.reject(history.replies, &may_be_stale?(history, &1))

    for ack <- acknowledgements(history),
        Child.stateful?(history.child),
        reply = Enum.find(current, &(&1.began > ack.at and ack.value not in &1.values)),
        violation <- judge(history, current, ack, reply),
        do: violation
  end

  # A value counts from its checkpoint or its reply. A cast counts once it has been applied,
  # unless a fault may have made its checkpoint fail.
  defp acknowledgements(history) do
    saved = Enum.filter(own(history, :checkpoint), &(&1.result == :ok))

    casts =
      for %{name: name, value: value} <- own(history, :operation),
          name in [:cast, :async_cast, :via_cast],
          into: MapSet.new(),
          do: value

    applied =
      for write <- own(history, :apply),
          write.value in casts,
          not history.child.checkpoint or healthy?(history, history.child, write.at, write.at),
          do: write

    Enum.uniq_by(saved ++ Enum.filter(history.replies, & &1.value) ++ applied, & &1.value)
  end

  defp judge(history, current, ack, reply) do
    applied = Enum.find(own(history, :apply), ack, &(&1.value == ack.value))
    loss = %{ack: ack, applied: applied.at, carriers: carriers(history, ack, reply)}

    seen =
      for earlier <- current,
          earlier.at < reply.began and ack.value in earlier.values,
          do: earlier.began

    rounds = rounds(history, Enum.max([applied.at | seen]), reply.at)
    permissions = Enum.map(rounds, &permission(history, &1, loss))

    cond do
      :silently in permissions ->
        []

      :if_reported not in permissions ->
        [
          violation(
            rule(history, List.last(rounds), loss, reply),
            "An acknowledged update was lost.",
            [ack, reply]
          )
        ]

      reported?(history, loss) ->
        []

      true ->
        [violation(10, "State was dropped without a warning.", [ack, reply])]
    end
  end

  # Returns the last instance that served the value, and the later ones that received it.
  defp carriers(history, ack, reply) do
    has_value? = &(&1.at < reply.at and ack.value in &1.values)
    last = history.replies |> Enum.filter(has_value?) |> List.last(ack)
    adoptions = Enum.filter(own(history, :adopt), has_value?)
    since = Enum.find(adoptions, %{at: 0}, &(&1.instance == last.instance)).at

    Enum.uniq([
      last.instance | for(adoption <- adoptions, adoption.at > since, do: adoption.instance)
    ])
  end

  defp permission(%{child: %{checkpoint: true} = child} = history, round, loss) do
    {member, _} = loss.ack.instance
    written_in_round? = loss.ack.at >= round.began

    cond do
      # Nothing says whether the checkpoint of this cast succeeded.
      loss.ack.type == :apply and not Round.healthy?(round, child) ->
        :silently

      Round.replicas_lost?(round, member) and
          if(round.policy == :quorum, do: recent?(history, round, loss), else: written_in_round?) ->
        :silently

      Round.forks?(round) and not child.conflict and written_in_round? and
          diverged?(history, round, loss) ->
        :if_reported

      true ->
        :no
    end
  end

  defp permission(%{child: child} = history, round, loss) do
    alive =
      for {_, started} = instance <- loss.carriers,
          Round.overlaps?(round, started, exit_time(history, instance)),
          do: instance

    before_heal = for {member, started} <- alive, started < round.healing, do: member

    cond do
      alive == [] ->
        :no

      child.id in round.crashed ->
        :silently

      Enum.any?(before_heal, &(&1 in Round.targets(round, [:kill]))) ->
        :silently

      # The product neither sees nor fences the file of such a child.
      child.saves_in_terminate and Round.split?(round) ->
        :silently

      unmerged?(round, child) ->
        :if_reported

      Enum.any?(alive, &may_drop?(round, elem(&1, 0), child)) ->
        if child.migrate, do: :if_reported, else: :silently

      true ->
        :no
    end
  end

  # The time counts back from the member's last acknowledgement, since disks may hang for any time
  # before the power is cut.
  defp recent?(history, round, %{ack: %{instance: {member, _}} = ack} = loss) do
    kill? = &(&1.at >= round.began and Round.one_of?(&1.event, [:kill, :kill_port]))
    killed = Enum.find(all(history, :event), %{at: round.injected}, kill?).at

    later =
      for %{result: {:state, {^member, _}, _}} = write <- all(history, :operation),
          write.value != nil and write.began > ack.at + @unsynced_us and write.at < killed,
          Child.kind(write.kind).checkpoint,
          do: write

    later == [] and ack.at > round.began - @sound_disk_us and loss.applied < round.healing
  end

  defp may_drop?(round, member, child) do
    Round.stranded?(round, member, child) or
      (not Round.branches?(round) and Round.may_be_fenced?(round, member))
  end

  defp unmerged?(round, child),
    do: Round.branches?(round) and Round.split?(round) and not child.conflict

  # The states diverged if an instance without the value wrote while the value was still held.
  # Otherwise that instance had an ancestor of the state, which has to yield.
  defp diverged?(history, round, %{ack: ack} = loss) do
    # The state of a server on demand outlives its instances.
    until =
      if history.child.on_demand,
        do: round.ended,
        else: Enum.max([round.healing | Enum.map(loss.carriers, &exit_time(history, &1))])

    %{values: held} =
      Enum.find(
        Enum.reverse(own(history, :adopt)),
        %{values: []},
        &(&1.instance == ack.instance and &1.at < loss.applied)
      )

    Enum.any?(own(history, :apply), fn write ->
      write.at >= round.began and write.at <= until and write.instance != ack.instance and
        write.value not in held and not received?(history, write, ack.value)
    end)
  end

  defp received?(history, write, value) do
    Enum.any?(
      own(history, :adopt),
      &(&1.instance == write.instance and &1.at < write.at and value in &1.values)
    )
  end

  # The warning may precede the last update of a fenced instance, but not the round of that update.
  defp reported?(history, loss) do
    since =
      Enum.min([loss.applied | Enum.map(rounds(history, loss.applied, loss.applied), & &1.began)])

    Enum.any?(
      all(history, :dropped),
      &(&1.at >= since and &1.line =~ "[warning]" and names?(&1.line, history.child))
    )
  end

  defp rule(_history, nil, _loss, _reply), do: 1

  defp rule(%{child: child} = history, round, %{ack: ack} = loss, reply) do
    exported? = Enum.any?(own(history, :export), &(&1.instance == hd(loss.carriers)))

    cond do
      Round.has?(round, [:fail_init, :fail_migrate]) ->
        6

      Round.has?(round, [:pause_all]) ->
        9

      Round.forks?(round) ->
        8

      Round.split?(round) and elem(reply.instance, 1) < elem(ack.instance, 1) ->
        3

      child.checkpoint and round.policy == :quorum and
          Round.has?(round, [:cut, :reset, :kill, :kill_port]) ->
        7

      child.checkpoint or exported? ->
        4

      true ->
        2
    end
  end
end
