defmodule Chaos.Ledger do
  @moduledoc """
  The logic of every BEAM child: a list of unique values, newest first, that records whatever
  happens to it. `ledger.cpp` is its counterpart on C nodes.
  """
  alias Chaos.{Journal, Load, Member}

  @doc "Wraps a request in the only form that an Agent takes, which all other children take too."
  def call_message(request), do: {:get_and_update, {__MODULE__, :handle_call, [request]}}
  def cast_message(request), do: {:cast, {__MODULE__, :handle_cast, [request]}}

  def call(server, request), do: GenServer.call(server, call_message(request))

  def init(child) do
    ledger = %{child: child, instance: {Member.of(node()), Journal.now()}, values: []}
    record(ledger, :init, [])
    record_exit(ledger, self())
    Load.focus(child.id)
    ledger = adopt(ledger, :restore, restore(child))
    if child.uses_epoch, do: record(ledger, :epoch, epoch: Supervisorring.epoch())
    fail_if_injected(ledger, :fail_init)
    Process.sleep(child.init_ms)
    ledger
  end

  def handle_call(ledger, {:append, value}) do
    record(ledger, :apply, value: value)
    appended = %{ledger | values: [value | ledger.values]}

    case checkpoint(appended) do
      :ok -> handle_call(appended, :read)
      error when ledger.child.exits_on_error -> :erlang.error({:badmatch, error})
      error -> {error, ledger}
    end
  end

  def handle_call(ledger, :read), do: {{:state, ledger.instance, ledger.values}, ledger}

  def handle_call(ledger, :export) do
    record(ledger, :export, values: ledger.values)
    {ledger.values, ledger}
  end

  def handle_call(ledger, {:import, values}) do
    fail_if_injected(ledger, :fail_migrate)
    {:ok, adopt(ledger, :migrate, values)}
  end

  def handle_call(ledger, {:merge, values}) do
    {:ok, adopt(ledger, :conflict, Enum.uniq(values ++ ledger.values))}
  end

  def handle_cast(ledger, request), do: ledger |> handle_call(request) |> elem(1)

  def terminate(%{child: %{supervisor: StopFirst} = child} = ledger) do
    handoff? = Supervisorring.handoff?()
    # The delay exposes a successor that starts before this instance has terminated.
    Process.sleep(20)

    if handoff? and child.saves_in_terminate do
      record(ledger, :export, values: ledger.values)
      temporary = "#{path(child)}.#{node()}"
      File.write!(temporary, :erlang.term_to_binary(ledger.values))
      File.rename!(temporary, path(child))
    end

    record(ledger, :terminate, handoff: handoff?)
  end

  def terminate(_ledger), do: :ok

  defp restore(%{checkpoint: true}), do: Supervisorring.restored([])

  defp restore(child) do
    if child.saves_in_terminate and File.exists?(path(child)),
      do: :erlang.binary_to_term(File.read!(path(child))),
      else: []
  end

  defp path(child), do: "data/#{child.id}"

  defp checkpoint(%{child: %{checkpoint: false}}), do: :ok

  defp checkpoint(ledger) do
    result = Supervisorring.checkpoint(ledger.values)
    record(ledger, :checkpoint, value: hd(ledger.values), result: result)
    result
  end

  defp adopt(ledger, by, values) do
    record(ledger, :adopt, by: by, values: values)
    %{ledger | values: values}
  end

  defp fail_if_injected(%{instance: {member, _}}, fault) do
    if File.exists?("#{fault}.#{member}", [:raw]), do: exit(fault)
  end

  defp record_exit(ledger, pid) do
    spawn(fn ->
      monitor = Process.monitor(pid)

      receive do
        {:DOWN, ^monitor, _, _, reason} -> record(ledger, :exit, reason: reason)
      end
    end)
  end

  defp record(ledger, type, fields) do
    Journal.record(type, [id: ledger.child.id, instance: ledger.instance] ++ fields)
  end
end
