defmodule ScriptedServer do
  @moduledoc "The Elixir twin of scripted_server.erl."
  use Supervisorring.Server

  def init(id), do: {:ok, Enum.reduce(script(id, :init), %{count: 0}, &step/2)}

  def activate(id, %{count: count}) do
    more = if elem(id, 1) == :counts_activations, do: 1, else: 0
    state = Enum.reduce(script(id, :activate), %{id: id, from: nil, count: count + more}, &step/2)
    later = script(id, :continue)
    if later == [], do: {:ok, state}, else: {:ok, state, {:continue, later}}
  end

  defp script({_, {callback, path}}, callback), do: :erlang.binary_to_term(File.read!(path))
  defp script(_id, _callback), do: []

  def dump(state), do: Map.take(state, [:count])
  def upgrade_row(version, _collection, value), do: {:upgraded, version, value}

  def handle_call({:run, steps}, _from, state) do
    state = Enum.reduce(steps, state, &step/2)
    {:reply, state.count, state}
  end

  def handle_call({:rows, operations}, _from, state),
    do: {:reply, Enum.map(operations, &row(&1, state)), state}

  def handle_call({:large, bytes}, _from, state),
    do: {:reply, String.duplicate("x", bytes), step({:add, 1}, state)}

  def handle_call({:stop, reason}, _from, state),
    do: {:stop, reason, state.count + 1, step({:add, 1}, state)}

  def handle_call(:defer, from, state), do: {:noreply, step({:add, 1}, %{state | from: from})}
  def handle_call({:return, action}, _from, state), do: {:reply, self(), state, action}
  def handle_cast({:run, steps}, state), do: handle_continue(steps, state)
  def handle_info({:run, steps}, state), do: handle_continue(steps, state)
  def handle_info(:timeout, state), do: {:noreply, step({:add, 100}, state)}
  def handle_continue(steps, state), do: {:noreply, Enum.reduce(steps, state, &step/2)}

  defp step({:add, amount}, state), do: %{state | count: state.count + amount}
  defp step({:digit, digit}, state), do: %{state | count: 10 * state.count + digit}
  defp step(step, state), do: tap(state, &effect(step, &1))

  defp row({:put, name, key, value}, _), do: Supervisorring.Server.put_row(name, key, value)
  defp row({:get, name, key}, _), do: Supervisorring.Server.get_row(name, key, :none)
  defp row({:delete, name, key}, _), do: Supervisorring.Server.delete_row(name, key)
  defp row({:range, name, options}, _), do: Supervisorring.Server.rows(name, Enum.to_list(options))
  defp row(:crash, state), do: effect(:raise, state)
  defp row(:delete_self, state), do: effect(:delete, state)

  defp row({:delete_range, name, options}, _),
    do: Supervisorring.Server.delete_rows(name, Enum.to_list(options))

  defp effect({:row, operation}, state), do: row(operation, state)
  defp effect({:note, path}, _), do: File.write!(path, ".", [:append, :raw])
  defp effect({:block, path}, _), do: wait_for(path)
  defp effect({:sleep, ms}, _), do: Process.sleep(ms)
  defp effect({:await, path}, _), do: Task.await(Task.async(fn -> wait_for(path) end), :infinity)
  defp effect({:link, pid}, _), do: Process.link(pid)
  defp effect(:raise, _), do: raise("asked")
  defp effect(:exit, _), do: exit({:shutdown, :asked})
  defp effect(:answer, state), do: GenServer.reply(state.from, state.count)
  defp effect(:delete, %{id: id}), do: :ok = Supervisorring.remove_child(elem(id, 0), id)
  defp effect({:expect, count}, %{count: count}), do: :ok
  defp effect(:passivate, %{id: id}), do: :ok = Supervisorring.terminate_child(elem(id, 0), id)
  defp effect(:checkpoint, state), do: :ok = Supervisorring.checkpoint(state)
  defp effect({:cancel, name}, _), do: Supervisorring.Server.cancel(name)

  defp effect({:put_meta, map}, _), do: Supervisorring.put_meta(map)
  defp effect({:show_meta, to, tag}, _), do: send(to, {tag, Supervisorring.meta()})

  defp effect({:show_meta_after_save, to, tag}, state),
    do: Supervisorring.Server.after_save(fn -> effect({:show_meta, to, tag}, state) end)

  defp effect({:after_save, to, message}, _),
    do: Supervisorring.Server.after_save(fn -> send(to, message) end)

  defp effect({:tell, {supervisor, _} = id, steps}, _),
    do: Supervisorring.Server.tell(supervisor, id, {:run, steps})

  defp effect({:schedule, name, ms, steps}, _),
    do: Supervisorring.Server.schedule(name, {:run, steps}, after: ms)

  defp effect({:every, name, ms, steps}, _),
    do: Supervisorring.Server.schedule(name, {:run, steps}, every: ms)

  defp effect({:retried, attempts, ms, {:tell, {supervisor, _} = id, steps}}, _),
    do: Supervisorring.Server.tell(supervisor, id, {:run, steps}, attempts: attempts, backoff: ms)

  defp effect({:retried, attempts, ms, {:schedule, name, steps}}, _) do
    options = [after: 0, attempts: attempts, backoff: {1, ms}]
    Supervisorring.Server.schedule(name, {:run, steps}, options)
  end

  defp effect({:postpone_below, least}, state),
    do: if(state.count < least, do: Supervisorring.Server.postpone(20))

  defp effect({:bounce, to}, state), do: effect({:tell, to, [add: 1, bounce: state.id]}, state)

  defp effect({:call, id, steps}, _) do
    Supervisorring.call(elem(id, 0), id, {:run, steps}, 20_000)
  catch
    :exit, {reason, _} -> exit(reason)
  end

  defp wait_for(path), do: Enum.find(Stream.interval(5), fn _ -> File.exists?(path) end)
end
