defmodule Chaos.History do
  @moduledoc """
  Indexes the records of a run, or those of one child. An instance is `{member, start time}`.
  A reply is an operation that returned the state of an instance.
  """
  alias Chaos.{Round, StallMeter}

  defstruct [:plan, :rounds, :all, :by_type, :child, :own, :replies]

  def new(records) do
    # What the members record while they are being torn down is no part of the history.
    {records, rest} = records |> resolve_snapshots() |> Enum.split_while(&(&1.type != :end))
    last = List.first(rest, List.last(records)).at
    of_restore = Enum.filter(rest, &(&1.type in [:restored, :stall, :late, :unmet, :driver_crash]))
    by_type = Enum.group_by(records ++ of_restore, & &1.type)
    latest = Map.new(Map.get(by_type, :round, []), &{&1.round.began, &1.round})

    rounds =
      for {_, round} <- Enum.sort(latest) do
        %{
          round
          | injected: round.injected || last,
            healing: round.healing || last,
            ended: round.ended || last
        }
      end

    rounds = StallMeter.add_pauses(rounds, by_type, last)
    %__MODULE__{plan: hd(by_type.plan).plan, rounds: rounds, all: records, by_type: by_type}
  end

  defp resolve_snapshots(records) do
    {snapshots, others} = Enum.split_with(records, &(&1.type == :snapshot))
    values = Map.new(snapshots, &{{&1.id, &1.instance, &1.stamp}, &1.values})

    Enum.map(others, fn
      %{result: {:state, instance, stamp}} = reply when is_integer(stamp) ->
        %{reply | result: {:state, instance, Map.fetch!(values, {reply.id, instance, stamp})}}

      record ->
        record
    end)
  end

  @doc "Returns one history for each child of the plan."
  def per_child(history) do
    by_id = Enum.group_by(history.all, & &1[:id])

    for child <- history.plan.children do
      records = Map.get(by_id, child.id, [])

      replies =
        for %{type: :operation, result: {:state, instance, values}} = operation <- records do
          Map.merge(operation, %{instance: instance, values: MapSet.new(values)})
        end

      %{history | child: child, own: Enum.group_by(records, & &1.type), replies: replies}
    end
  end

  @doc "Returns the run's records of a type."
  def all(history, type), do: Map.get(history.by_type, type, [])

  @doc "Returns the child's records of a type."
  def own(history, type), do: Map.get(history.own, type, [])

  def rounds(history, from, to), do: Enum.filter(history.rounds, &Round.overlaps?(&1, from, to))

  def healthy?(history, child, from, to),
    do: Enum.all?(rounds(history, from, to), &Round.healthy?(&1, child))

  @doc "Returns when the instance or its member exited, or `:never`, which sorts after any time."
  def exit_time(history, {member, started} = instance) do
    exits = for %{instance: ^instance, at: at} <- own(history, :exit), do: at
    halts = for %{member: ^member, at: at} <- all(history, :halt), at > started, do: at
    Enum.min([:never | exits ++ halts])
  end

  @doc """
  Tells whether the reply may come from another instance than the holder: from either side under
  `keep_all`, or from a plain child that does not know yet that it is fenced and saves nothing.
  """
  def may_be_stale?(history, %{instance: {member, _}} = reply) do
    saved? = history.child.on_demand or (history.child.checkpoint and reply.value != nil)

    Enum.any?(rounds(history, reply.began, reply.at), fn round ->
      Round.forks?(round) or
        (Round.split?(round) and Round.may_be_fenced?(round, member) and not saved?)
    end)
  end

  @doc "Tells whether a log line names the child and its supervisor."
  def names?(line, child) do
    line =~ inspect(child.supervisor) and "#{child.id}" in String.split(line, ~r/\W+/)
  end

  @doc "Builds a violation. `evidence` holds the records that show it; the last one dates it."
  @spec violation(term(), String.t(), [map()], :safety | :liveness | :promptness) :: map()
  def violation(rule, text, evidence, kind \\ :safety) do
    last = List.last(evidence)
    %{kind: kind, rule: rule, text: text, id: last[:id], at: last.at, evidence: evidence}
  end
end
