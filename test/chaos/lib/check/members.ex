defmodule Chaos.Check.Members do
  @moduledoc "Checks what the members reported: exits, restart intensity, stalls and dropped state."
  import Chaos.History
  alias Chaos.{Member, Round}

  def check(history) do
    restarts =
      for line <- all(history, :intensity),
          do: violation(3, "A supervisor reached its restart intensity.", [line])

    stalls(history) ++
      pauses(history) ++ restarts ++ exits(history, fn _member -> true end) ++ drops(history)
  end

  @doc "Returns the waits and demands of the script that were not met."
  def stalls(history) do
    Enum.concat([
      for unmet <- all(history, :unmet) do
        violation(:result, "It is not true that #{unmet.what}.", [unmet])
      end,
      for stall <- all(history, :stall) do
        violation(stall.rule, "It never came true that #{stall.what}.", [stall], :liveness)
      end,
      for crash <- all(history, :driver_crash) do
        violation(:driver, "The driver has failed.", [crash], :liveness)
      end,
      for late <- all(history, :late), not queued?(history, late) do
        violation(late.rule, "It was not true in time that #{late.what}.", [late], :promptness)
      end
    ])
  end

  @doc "Checks the exits of those members that the function selects."
  def exits(history, selected?) do
    for halt <- all(history, :halt),
        selected?.(halt.member),
        violation <- judge_exit(history, halt),
        do: violation
  end

  # Each has become a round of its own.
  defp pauses(history) do
    for %{events: [%{members: [member]}], hold: :measured} = round <- history.rounds do
      stall = %{type: :measured_stall, member: member, began: round.began, at: round.healing}
      violation(:progress, "A member did not answer for over a second.", [stall], :promptness)
    end
  end

  # On slow disks a plain child saves less often than the load arrives, so a probe waits in its
  # mailbox. The child has made progress if it has saved another write of that side in time.
  defp queued?(history, %{id: id, caller: caller, at: at}) do
    Enum.any?(rounds(history, at, at), fn round ->
      side = Round.side(round, caller)

      own? =
        &(&1.id == id and elem(&1.instance, 0) in side and &1.at > round.injected and &1.at < at)

      applied = for write <- all(history, :apply), own?.(write), do: write.value
      saved? = &(own?.(&1) and &1.result == :ok and &1.value in applied)

      at < round.healing and Round.needs_slow_disk?(round, side) and
        Enum.any?(all(history, :checkpoint), saved?)
    end)
  end

  defp queued?(_history, _late), do: false

  # A deploy records each of its signals as an event of its own.
  defp judge_exit(history, halt) do
    cause =
      history
      |> since_boot(:event, halt)
      |> Enum.reject(&(&1.event in Round.deploys()))
      |> Enum.find(&Round.one_of?(&1.event, [:kill, :stop, :upgrade, :replace]))

    hindered? = Enum.any?(rounds(history, halt.at, halt.at), &hinders_leave?/1)

    cond do
      cause == nil -> [violation(:progress, "A member exited by itself.", [halt])]
      Round.one_of?(cause.event, [:kill]) or halt.status == 0 -> []
      hindered? and halt.status < 128 -> []
      true -> [violation(6, "A graceful stop ended with an error status.", [halt])]
    end
  end

  defp hinders_leave?(round),
    do:
      Round.has?(round, [
        :kill,
        :kill_port,
        :kill_database,
        :pause,
        :cut,
        :broken_links,
        :reset | Round.disk_faults()
      ])

  # The counter is that of one port program, so it starts anew when that is killed.
  defp drops(history) do
    for counter <- all(history, :counter),
        not Enum.any?(since_boot(history, :event, counter), &(&1.event == :kill_port)),
        warnings = since_boot(history, :dropped, counter),
        violation <- uncounted(warnings, counter) ++ without_telemetry(history, warnings),
        uniq: true,
        do: violation
  end

  defp uncounted(warnings, counter) when length(warnings) <= counter.count, do: []

  defp uncounted(warnings, counter),
    do: [
      violation(10, "states_dropped is below the number of warnings.", [
        List.last(warnings),
        counter
      ])
    ]

  defp without_telemetry(history, warnings) do
    for %{member: member} = warning <- warnings,
        Member.beam?(member),
        child = Enum.find(history.plan.children, &names?(warning.line, &1)),
        not Enum.any?(all(history, :telemetry), &(&1.member == member and &1.id == child.id)),
        do: violation(10, "State was dropped without a telemetry event.", [warning])
  end

  # Returns the records of a type about the same incarnation of a member, up to the given record.
  defp since_boot(history, type, %{member: member, at: at}) do
    booted =
      Enum.max([
        0 | for(%{member: ^member} = boot <- all(history, :boot), boot.at < at, do: boot.at)
      ])

    Enum.filter(
      all(history, type),
      &(&1.at > booted and &1.at < at and member in (&1[:members] || [&1.member]))
    )
  end
end
