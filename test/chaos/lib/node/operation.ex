defmodule Chaos.Operation do
  @moduledoc "The operations that callers perform on a child, and the results that they expect."
  alias Chaos.{Child, Ledger}

  @demanding [:slow_call, :nested_call, :crashing_call]
  @writes [:call, :cast, :async_cast, :via_call, :via_cast, :exec, :keyed_call | @demanding]
  @queries [:read, :find, :explain, :start_child, :start_children, :restart_child, :delete_child]
  @only_on_demand [:keyed_call, :consistent_read | @demanding]

  def all, do: Enum.uniq(@writes ++ @queries ++ @only_on_demand)

  def write?(name), do: name in @writes

  def applies?(name, %{on_demand: true}),
    do: name in [:call, :cast, :async_cast, :read | @only_on_demand]

  def applies?(name, _child) when name in @only_on_demand, do: false
  def applies?(name, child), do: name != :exec or child.runtime not in [:cpp, :mixed]

  @doc "Returns the steps that take a short-lived child from its start to its deletion."
  def lifecycle,
    do: [:create, :call, :terminate, :revive, :read, :terminate, :remove, :call_removed]

  @doc "Performs the operation. A write appends `value`."
  def run(name, child, value, timeout) do
    perform(name, child, {:append, value}, timeout)
  catch
    :exit, {reason, {_module, _function, _arguments}} -> {:exit, reason}
    _class, reason -> {:exit, reason}
  end

  defp perform(name, %{on_demand: true, supervisor: sup, id: id} = child, append, timeout) do
    {:append, value} = append

    case name do
      :call -> Supervisorring.call(sup, id, append, timeout)
      :cast -> Supervisorring.cast(sup, id, append)
      :async_cast -> Supervisorring.cast(sup, id, append, wait: false)
      :read -> Supervisorring.call(sup, id, :read, timeout)
      :consistent_read -> Supervisorring.call(sup, id, :read, timeout: timeout, consistent: true)
      :keyed_call -> call_twice(child, append, timeout)
      :slow_call -> Supervisorring.call(sup, id, {:slow_append, value}, timeout)
      :nested_call -> Supervisorring.call(sup, :"relay_#{id}", {:relay, sup, id, value}, timeout)
      :crashing_call -> Supervisorring.call(sup, id, {:crash, value}, timeout)
    end
  end

  defp perform(name, %{supervisor: sup, id: id} = child, append, timeout) do
    case name do
      :call ->
        Supervisorring.call(sup, id, Ledger.call_message(append), timeout)

      :cast ->
        Supervisorring.cast(sup, id, Ledger.cast_message(append))

      :async_cast ->
        Supervisorring.cast(sup, id, Ledger.cast_message(append), wait: false)

      :via_call ->
        Ledger.call({:via, :supervisorring, {sup, id}}, append)

      :via_cast ->
        GenServer.cast({:via, :supervisorring, {sup, id}}, Ledger.cast_message(append))

      :exec ->
        Supervisorring.exec(sup, id, fn -> call_locally(sup, id, append) end, timeout, 1)

      :find ->
        Supervisorring.find(sup, id)

      :explain ->
        with %{owner: owner} <- Supervisorring.explain(sup, id), do: owner

      :start_children ->
        hd(Supervisorring.start_children(sup, [Child.spec(child)]))

      :terminate ->
        Supervisorring.terminate_child(sup, id)

      _ when name in [:read, :call_removed] ->
        Supervisorring.call(sup, id, Ledger.call_message(:read), timeout)

      _ when name in [:start_child, :create] ->
        Supervisorring.start_child(sup, Child.spec(child))

      _ when name in [:restart_child, :revive] ->
        Supervisorring.restart_child(sup, id)

      _ when name in [:delete_child, :remove] ->
        Supervisorring.delete_child(sup, id)
    end
  end

  # The repeat overlaps the first attempt, or comes late enough to find the server passivated.
  defp call_twice(%{supervisor: sup, id: id}, {:append, value} = append, timeout) do
    call = fn -> Supervisorring.call(sup, id, append, timeout: timeout, idempotency_key: value) end
    spawn(call)
    Process.sleep(Enum.random([0, 5, 400]))
    call.()
  end

  defp call_locally(supervisor, id, request) do
    case List.keyfind(:supervisor.which_children(supervisor), id, 0) do
      {_, pid, _, _} when is_pid(pid) -> Ledger.call(pid, request)
      _ -> {:error, {:not_running_on, node()}}
    end
  catch
    :exit, {reason, _call} -> {:exit, reason}
  end

  @doc "Tells whether a result or an exit reason says that the caller has stopped waiting."
  def timed_out?(result) when is_tuple(result), do: Enum.any?(Tuple.to_list(result), &timed_out?/1)
  def timed_out?(result), do: result == :timeout

  @doc "Tells whether the operation returned what it returns in a ring where nothing happens."
  def expected?(name, result) do
    cond do
      name == :crashing_call ->
        match?({:exit, _}, result) and inspect(result) =~ "poison"

      name in [:call, :read, :via_call, :exec | @only_on_demand] ->
        match?({:state, _, _}, result)

      name in [:cast, :async_cast, :via_cast, :terminate, :remove] ->
        result == :ok

      name in [:find, :explain] ->
        is_atom(result) and Atom.to_string(result) =~ "@"

      name in [:start_child, :start_children] ->
        match?({:error, {:already_started, pid}} when is_pid(pid), result)

      name in [:restart_child, :delete_child] ->
        result == {:error, :running}

      name in [:create, :revive] ->
        match?({:ok, pid} when is_pid(pid), result)

      name == :call_removed ->
        result == {:exit, :noproc}
    end
  end
end
