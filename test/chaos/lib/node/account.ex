defmodule Chaos.Account do
  @moduledoc """
  The server on demand: a list of unique values, newest first, with the records of a ledger.
  `account.h` is its twin on C nodes.

  Two thirds of them also have a large log that each value shifts, so that their saves are splices.
  """
  use Supervisorring.Server
  alias Chaos.{Journal, Member}

  @slow_ms 50
  @log_bytes 9000
  @log_repeats 20

  def init(_id), do: {:ok, %{values: []}}

  def activate(id, %{values: values} = saved) do
    account = Map.merge(saved, %{id: id, instance: {Member.of(node()), Journal.now()}})
    record(account, :init, [])
    record(account, :adopt, values: values)
    {:ok, account}
  end

  def dump(account), do: Map.take(account, [:values, :log])

  def handle_call({:append, value}, from, account),
    do: handle_call(:read, from, append(account, value))

  def handle_call({:slow_append, value}, from, account) do
    Process.sleep(@slow_ms)
    handle_call({:append, value}, from, account)
  end

  # The delay lets a kill fall between the inner reply and the outer one.
  def handle_call({:relay, supervisor, id, value}, _from, account) do
    reply = Supervisorring.call(supervisor, id, {:append, value})
    Process.sleep(@slow_ms)
    {:reply, reply, account}
  end

  def handle_call({:crash, value}, _from, account) do
    record(account, :crash, value: value)

    case rem(value, 3) do
      0 -> :erlang.error(:poison)
      1 -> exit(:poison)
      2 -> spawn_link(:erlang, :exit, [:poison]) && Process.sleep(:infinity)
    end
  end

  # The replies to retried calls are saved with the state, which whole lists would take beyond its
  # size limit. So the reply names a snapshot in the journal, and `Chaos.History` looks it up.
  def handle_call(:read, _from, account) do
    stamp = Journal.now()
    record(account, :snapshot, stamp: stamp, values: account.values)
    {:reply, {:state, account.instance, stamp}, account}
  end

  def handle_call(:values, _from, account), do: {:reply, account.values, account}

  def handle_cast({:append, value}, account), do: {:noreply, append(account, value)}

  def terminate(reason, account), do: record(account, :exit, reason: reason)

  defp append(account, value) do
    record(account, :apply, value: value)
    appended = %{account | values: [value | account.values]}
    if rem(List.last(appended.values), 3) == 0, do: appended, else: log(appended, value)
  end

  defp log(account, value) do
    entry = String.duplicate("#{value}", @log_repeats)
    log = entry <> Map.get(account, :log, "") <> String.duplicate(" ", @log_bytes)
    Map.put(account, :log, binary_part(log, 0, @log_bytes))
  end

  defp record(account, type, fields),
    do: Journal.record(type, [id: account.id, instance: account.instance] ++ fields)
end
