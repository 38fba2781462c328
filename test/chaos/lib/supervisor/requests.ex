defmodule Chaos.Supervisor.Requests do
  @moduledoc """
  Changes the dynamic children. Each request also goes to a supervisor of OTP in the driver, which
  says what the reply should be, and which children should exist.
  """
  alias Chaos.{Await, Callers, Cluster, Journal}
  alias Chaos.Supervisor.{Cell, Pool, Release}

  @oracle __MODULE__
  @ids for number <- 1..30, do: :"dynamic_#{number}"
  @timeout_ms Await.deadline_ms()

  # No script leaves a child terminated, since the next change of the ring would start it.
  @scripts [
    [:start_child],
    [:start_child, :restart_child, :delete_child],
    [:terminate_child, :delete_child],
    [:terminate_child, :delete_child, :restart_child],
    [:terminate_child, :start_child, :restart_child],
    [:terminate_child, :delete_child, :start_child]
  ]

  def start_oracle, do: Supervisor.start_link([], strategy: :one_for_one, name: @oracle)

  @doc "Returns the argument of each dynamic child that should run."
  def wanted do
    for {id, pid, _, _} <- Supervisor.which_children(@oracle),
        into: %{},
        do: {id, Agent.get(pid, & &1)}
  end

  @doc "Runs a script for most ids, through any members of a ring that is at rest."
  def shuffle(members) do
    for id <- Enum.take_random(@ids, 20) do
      steps = for function <- Enum.random(@scripts), do: {Enum.random(members), function}
      Task.async(fn -> for {member, function} <- steps, do: compare(member, function, id) end)
    end
    |> Task.await_many(:infinity)
  end

  @doc "Adds and removes further children through the member for as long as the function runs."
  def during(member, function) do
    steps = for number <- 1..4, do: fn -> churn(member, number) end
    {result, _} = Callers.during(node(), steps, 100..100, function)
    result
  end

  @doc """
  Has an add/1 and a del/1 fail. The next change of the ring has to terminate the unlisted child.
  The deleted one may or may not come back, so its del/1 is repeated, as the manual says.
  """
  def fail_changes(member) do
    compare(member, :start_child, :churn_deleted)
    Pool.set_condition(:read_only)

    for {function, id} <- [start_child: :churn_refused, remove_child: :churn_deleted] do
      acknowledged? = without_pid(ask(member, function, id, 0)) in [:ok, {:ok, :pid}]
      record(member, {:acknowledged?, function}, id, acknowledged?, false)
    end

    Pool.set_condition(:sound)
    Pool.del(:churn_deleted)
    for step <- [:terminate_child, :delete_child], do: ask_oracle(step, :churn_deleted, 0)
  end

  @doc "Gives the ring the oracle's dynamic children again, after a legacy node has upset it."
  def restore_list do
    wanted = wanted()
    for id <- @ids, not is_map_key(wanted, id), do: Pool.del(id)
    for {id, argument} <- wanted, do: Pool.add(Cell.spec(id, Cell, argument))
  end

  @doc "Calls some children by id through each member. Only the check of health judges the results."
  def call_children(members) do
    for member <- members, {id, _argument} <- Enum.take(wanted(), 3) do
      call = fn ->
        Cluster.call(member, :supervisorring, :call, [Pool, id, :read, 5000], @timeout_ms)
      end

      spawn_link(Cluster, :record_outcome, [member, id, call, &(not match?({:error, _}, &1))])
    end
  end

  def probe_dead_pids(beams) do
    functions = Stream.cycle([:ensure_started, :start_child, :which_children, :whereis])

    for {{id, argument}, function} <- Enum.zip(Enum.take(wanted(), 16), functions) do
      member = Enum.random(beams)
      arguments = [Cell.spec(id, Cell, argument), function]
      reply = Cluster.call(member, Release, :names_dead_pid?, arguments, @timeout_ms)
      record(member, {:names_dead_pid?, function}, id, reply, false)
    end
  end

  defp compare(member, function, id) do
    argument = System.unique_integer([:positive])
    reply = ask(member, function, id, argument)

    record(
      member,
      function,
      id,
      without_pid(reply),
      without_pid(ask_oracle(function, id, argument))
    )
  end

  defp record(member, function, id, reply, expected),
    do:
      Journal.record(:reply, member: member, to: function, id: id, reply: reply, expected: expected)

  # A request that fails amid a fault is repeated, as an application would.
  defp churn(member, number) do
    id = :"churn_#{number}_#{:rand.uniform(4)}"
    exists? = match?({:ok, _}, :supervisor.get_childspec(@oracle, id))

    {function, steps} =
      if exists?,
        do: {:remove_child, [:terminate_child, :delete_child]},
        else: {:ensure_started, [:start_child]}

    Await.within(30_000, "#{function} of #{id} succeeds", fn ->
      with {:error, :not_found} when exists? <- ask(member, function, id, 0), do: :ok
    end)

    for step <- steps, do: ask_oracle(step, id, 0)
  end

  defp ask(member, function, id, argument) do
    starts? = function in [:start_child, :ensure_started]
    if starts?, do: Journal.record(:requested, id: id)
    subject = if starts?, do: Cell.spec(id, Cell, argument), else: id
    reply = Cluster.call(member, :supervisorring, function, [Pool, subject], @timeout_ms)

    if function in [:delete_child, :remove_child] and reply == :ok,
      do: Journal.record(:deleted, id: id, amid_fault: function == :remove_child)

    reply
  end

  defp ask_oracle(:start_child, id, argument),
    do:
      Supervisor.start_child(@oracle, %{id: id, start: {Agent, :start_link, [fn -> argument end]}})

  defp ask_oracle(function, id, _argument), do: apply(Supervisor, function, [@oracle, id])

  defp without_pid(pid) when is_pid(pid), do: :pid
  defp without_pid({tag, value}), do: {tag, without_pid(value)}
  defp without_pid(other), do: other
end
