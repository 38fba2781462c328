defmodule Chaos.Crashes.Script do
  @moduledoc "Plays the class `crashes`."
  @behaviour Chaos.Driver
  import Chaos.Crashes.Bystanders, only: [ask: 2, call: 2, call: 3]
  alias Chaos.{Await, Cluster, Journal}
  alias Chaos.Crashes.{Bystanders, Plan}
  alias Chaos.Newcomers.Setup

  @limit_ms 40_000
  # A runaway has about eight seconds, and the machine may be busy.
  @runaway_ms 12_000
  @requests %{call: :fault, offload: :fault_in_offload, thread: :fault_in_thread}

  @impl true
  def hosts(plan), do: plan.residents ++ plan.c_nodes

  @impl true
  def play(plan) do
    System.put_env("CHAOS_CLASS", "#{plan.layout}")
    Setup.compile(plan.build)

    workers = if plan.layout == :c_node, do: :none, else: {:workers, [plan.build.workers]}
    for member <- plan.residents, do: Setup.start(plan, member, workers)
    Await.founding(plan, plan.residents)
    Await.ready(plan, plan.residents, @limit_ms)
    settle(plan)

    counters = Bystanders.create(plan)
    programs = programs(plan)

    for round <- plan.rounds do
      play(plan, choose_victim(plan, round), counters)
      demand(round, "the port programs stay", programs(plan), &(&1 == programs))
    end
  end

  defp choose_victim(plan, round) do
    member = Enum.random(if plan.layout == :c_node, do: plan.c_nodes, else: plan.residents)
    supervisors = %{server: Risky, canary: Canaries, child: Plan.cpp_children(plan.layout)}
    supervisor = supervisors[round.victim]
    id = Bystanders.owned(supervisor, member, &{round.place, round.fault, &1})
    Map.merge(round, %{member: member, supervisor: supervisor, id: id})
  end

  defp play(plan, round, counters) do
    Journal.record(:step, round)

    faults = fn counters ->
      witness = Enum.find(counters, &(&1.kind == :cpp_server and &1.member == round.member))
      monitor = Process.monitor(witness.pid)

      if round.place != :setup do
        start(round)
        demand(round, "the victim starts", call(round, :increment), &(&1 == 1))
      end

      File.touch!(trigger(round))
      request = Task.async(fn -> provoke(round) end)
      Await.until("the fault happens", fn -> with [_ | _] <- faults(round), do: :ok end)
      if round.fault == :loop, do: end_loop(plan, round), else: recover(plan, round, request)
      Task.shutdown(request, :brutal_kill)

      if plan.layout in [:shared, :servers], do: check_exit(plan, round, monitor)
      File.rm(trigger(round))
      await_death(round, @limit_ms)
      settle(plan)
      ask(:remove_child, [round.supervisor, round.id])
    end

    Bystanders.during(plan, round, counters, faults, fn -> revive(plan, round) end)
  end

  # The process may still be in its loop.
  defp revive(plan, round) do
    File.rm(trigger(round))
    for %{os_pid: os_pid} <- faults(round), do: System.shell("kill -KILL #{os_pid} 2>&1")
    settle(plan)
  end

  defp start(%{victim: :child, id: id} = round) do
    spec = %{id: id, start: {:risky, :start_link, [id]}, shutdown: 500}
    ask(:start_child, [round.supervisor, spec])
  end

  defp start(_server), do: :ok

  defp provoke(%{place: :setup, victim: :child} = round), do: start(round)
  defp provoke(%{place: :setup} = round), do: call(round, :get, timeout_ms(round))
  defp provoke(%{place: :cast} = round), do: ask(:cast, [round.supervisor, round.id, :fault])
  defp provoke(%{place: :timer} = round), do: call(round, :fault_by_timer)

  defp provoke(%{place: :message} = round),
    do: call(%{supervisor: Sound, id: :sender}, {:post_fault, round.supervisor, round.id})

  defp provoke(round), do: call(round, @requests[round.place], timeout_ms(round))

  defp timeout_ms(round), do: if(round.fault == :loop, do: 500, else: Await.deadline_ms())

  # Crashes

  # The C node stays down meanwhile.
  defp recover(_plan, %{victim: :canary} = round, _request) do
    await_death(round, @limit_ms)
    Await.until("the canary runs as Elixir", fn -> with 0 <- call(round, :get), do: :ok end)
  end

  defp recover(plan, %{place: :setup} = round, _request) do
    until(plan, round, "the id is quarantined", fn ->
      with {:exit, {:quarantined, _text}} <- call(round, :get, 1000), do: :ok
    end)

    demand(round, "it dies at most twice", length(faults(round)), &(&1 <= 2))
  end

  defp recover(plan, %{place: place} = round, _request) when place in [:timer, :message] do
    until(plan, round, "the poison is a dead letter", fn ->
      arguments = [round.supervisor, round.id]
      with [%{kind: :dead}] <- Cluster.call(:e, :supervisorring_messages, :list, arguments), do: :ok
    end)

    demand(round, "it dies at most four times", length(faults(round)), &(&1 <= 4))
    await_state(plan, round)
  end

  defp recover(plan, %{place: :cast} = round, _request) do
    await_death(round, @limit_ms)
    await_state(plan, round)
    demand(round, "the cast runs once", length(faults(round)), &(&1 == 1))
  end

  defp recover(%{layout: :c_node} = plan, round, request) do
    if Plan.culprit?(:c_node, round) do
      demand(round, "the call fails", Task.await(request, :infinity), &cpp_fault?/1)
    else
      # Nothing limits the retries of such a call.
      File.rm!(trigger(round))
    end

    await_death(round, @limit_ms)
    await_state(plan, round)
    demand(round, "the call runs once", length(faults(round)), &(&1 == 1))
  end

  defp recover(plan, round, request) do
    {runs, fails?} =
      case {Plan.culprit?(plan.layout, round), round.victim} do
        {true, _victim} -> {1, &cpp_fault?/1}
        {false, :server} -> {3, &cpp_fault?/1}
        {false, :child} -> {1, &match?({:exit, {:shutdown, {:workers_died, _text}}}, &1)}
      end

    demand(round, "the call fails", Task.await(request, :infinity), fails?)
    demand(round, "the id serves its next request", call(round, :increment), &(&1 == 2))
    demand(round, "the call has #{runs} runs", length(faults(round)), &(&1 == runs))
  end

  defp cpp_fault?(result), do: match?({:exit, {:cpp_fault, text}} when is_binary(text), result)

  defp await_state(plan, round) do
    until(plan, round, "the id serves its saved state", fn ->
      with 1 <- call(round, :get, 1000), do: :ok
    end)
  end

  defp check_exit(plan, round, monitor) do
    reason =
      receive do
        {:DOWN, ^monitor, _, _, reason} -> reason
      after
        Await.deadline_ms() -> :alive
      end

    replaced? = round.fault == :loop and plan.layout == :servers

    demand(round, "another server ends with the right reason", reason, fn reason ->
      if replaced? or Plan.culprit?(plan.layout, round),
        do: reason == {:shutdown, :workers_restarted},
        else: match?({:shutdown, {:workers_died, text}} when is_binary(text), reason)
    end)
  end

  # Loops

  defp end_loop(plan, round) do
    File.rm!(trigger(round))
    [%{os_pid: os_pid} | _] = faults(round)

    if plan.layout != :c_node do
      listed = Cluster.status(round.member)[:workers][:os_pids] || []
      demand(round, "the status lists the process #{os_pid}", listed, &(os_pid in &1))
    end

    enders = if round.victim == :child, do: [:terminate_child, :remove_child], else: [:remove_child]
    result = ask(Enum.random(enders), [round.supervisor, round.id])
    demand(round, "the child is ended", result, &(&1 == :ok))

    if plan.layout == :shared, do: await_command(round, "kill -KILL #{os_pid}")
    if plan.layout in [:shared, :c_node], do: {_, 0} = System.shell("kill -KILL #{os_pid}")
    await_death(round, @runaway_ms)
  end

  defp await_command(round, command) do
    Await.within(@runaway_ms, "health says `#{command}` (#{Plan.describe(round)})", fn ->
      with %{health: %{problems: problems}} <- Cluster.status(round.member) do
        if Enum.any?(problems, &match?(%{cause: :stuck, command: ^command}, &1)),
          do: :ok,
          else: problems
      end
    end)
  end

  # Processes and demands

  defp trigger(round), do: :io_lib.format("~w", [round.id])
  defp faults(%{id: id}), do: for(%{type: :fault, id: ^id} = it <- Journal.read("."), do: it)

  defp await_death(round, limit_ms) do
    %{os_pid: os_pid} = List.last(faults(round))

    Await.within(limit_ms, "the process ends (#{Plan.describe(round)})", fn ->
      if File.exists?("/proc/#{os_pid}"), do: os_pid, else: :ok
    end)
  end

  defp programs(plan),
    do: for(member <- plan.residents, do: Cluster.call(member, :supervisorring_port, :program, []))

  defp settle(plan) do
    for member <- plan.c_nodes,
        do: restarting(plan, "#{member} is ready", fn -> Cluster.ready(plan, member) end)

    Await.handoffs(plan.residents ++ plan.c_nodes)
  end

  # Meanwhile it restarts the C nodes, as a service manager does.
  defp restarting(plan, what, check) do
    Await.within(@limit_ms, what, fn ->
      for member <- plan.c_nodes, not Cluster.running?(member), do: Setup.start(plan, member, :none)
      check.()
    end)
  end

  defp until(plan, round, what, check),
    do: restarting(plan, "#{what} (#{Plan.describe(round)})", check)

  defp demand(round, what, seen, right?),
    do: Await.demand("#{what} (#{Plan.describe(round)})", seen, right?)
end
