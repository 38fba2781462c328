defmodule Chaos.Crashes.Bystanders do
  @moduledoc """
  The counters that work during the faults of the class `crashes`. Each member has one of each kind
  that it can run, and each counter has one caller.
  """
  alias Chaos.{Await, Callers, Cluster, Journal, Operation, Rescue}
  alias Chaos.Crashes.Plan

  @timeout_ms 10_000

  @doc "Calls a function of `Supervisorring` on a BEAM. An exit is returned as `{:exit, reason}`."
  def ask(function, arguments) do
    with {:error, {:exception, {reason, {:supervisorring, _, _}}}} <-
           Cluster.call(:e, Supervisorring, function, arguments),
         do: {:exit, reason}
  end

  def call(%{supervisor: supervisor, id: id}, request, timeout_ms \\ Await.deadline_ms()),
    do: ask(:call, [supervisor, id, request, timeout_ms])

  @doc "Returns the first id that the function makes of a number, and that the member owns."
  def owned(supervisor, member, make_id) do
    Await.until("#{member} owns an id of #{inspect(supervisor)}", fn ->
      with [id] <- Cluster.owned(:e, supervisor, member, Enum.map(1..100, make_id)), do: {:ok, id}
    end)
  end

  def create(plan) do
    hosts = if plan.layout == :c_node, do: plan.c_nodes, else: plan.residents

    for {kind, supervisor, members} <- [
          {:server, Pages, plan.residents},
          {:child, Children, plan.residents},
          {:cpp_server, Sound, hosts},
          {:cpp_child, Plan.cpp_children(plan.layout), hosts}
        ],
        {kind, plan.layout} != {:cpp_child, :servers},
        member <- members do
      id = owned(supervisor, member, &{kind, &1})

      start = %{
        child: {GenServer, :start_link, [Counter, 0]},
        cpp_child: {:sound, :start_link, [id]}
      }

      if start[kind], do: {:ok, _} = ask(:start_child, [supervisor, %{id: id, start: start[kind]}])
      %{kind: kind, supervisor: supervisor, id: id, member: member}
    end
  end

  @doc """
  Runs the function under load, and checks what the round has done to the counters. It does that
  after a stall too, once `revive` has run.
  """
  def during(plan, round, counters, fun, revive) do
    before = Enum.map(counters, &read/1)
    targets = for counter <- counters, do: {counter.supervisor, counter.id}

    faults = fn -> Rescue.attempt(plan, fn -> fun.(before) end, revive) end
    {_, replies} = Callers.increment_during(:f, targets, [:call], @timeout_ms, faults)

    for old <- before, do: check(plan, round, old, read(old), replies[{old.supervisor, old.id}])
    Rescue.stop_if_aborted()
  end

  defp read(counter) do
    Await.until("#{inspect(counter.id)} answers", fn ->
      with value when is_integer(value) <- call(counter, :get),
           pid when is_pid(pid) <- ask(:whereis, [counter.supervisor, counter.id]),
           do: {:ok, Map.merge(counter, %{value: value, pid: pid})}
    end)
  end

  defp check(plan, round, %{id: id} = old, new, replies) do
    {answered, failed} = Enum.split_with(replies, fn {_way, reply} -> is_integer(reply) end)
    span = [from: old.value, to: new.value, replies: answered, in_doubt: length(failed)]
    Journal.record(:span, [id: id] ++ span)

    demand = &Await.demand("#{inspect(id)} #{&1} (#{Plan.describe(round)})", &2, &3)
    reasons = for {_, {:failed, why}} <- failed, not excused?(plan, round, old, why), do: why
    {timeouts, errors} = Enum.split_with(reasons, &Operation.timed_out?/1)
    if timeouts != [], do: Await.late("#{inspect(id)} answers each call", timeouts)
    demand.("answers each call", errors, &(&1 == []))
    demand.("keeps its pid", new.pid, &(&1 == old.pid or restarts?(plan, round, old)))
  end

  defp restarts?(plan, round, counter) do
    counter.kind in [:cpp_server, :cpp_child] and plan.layout != :own_process and
      counter.member == round.member
  end

  defp excused?(%{layout: :c_node}, _round, counter, _why), do: counter.kind != :child
  defp excused?(plan, round, %{kind: :cpp_child} = it, _why), do: restarts?(plan, round, it)

  # A call may be open at three deaths in a row, and then looks like their cause.
  defp excused?(plan, round, counter, {{:cpp_fault, _text}, _call}),
    do: restarts?(plan, round, counter) and not Plan.culprit?(plan.layout, round)

  defp excused?(_plan, _round, _counter, _why), do: false
end
