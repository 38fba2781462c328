defmodule Chaos.Pulse do
  @moduledoc """
  A server with a periodic timer, which tells each tick to other servers. The size of the file
  `pulses/FROM-TO` is the last tick that has arrived, so the driver watches it without a call, which
  would activate the server. On request, a server also misbehaves. `pulse.h` is the twin on C nodes.
  """
  use Supervisorring.Server
  alias Chaos.{Journal, Member}
  alias Supervisorring.Server

  def broadcast(count) do
    for number <- 1..count,
        do: Supervisorring.cast(Pulses, {:burst, number}, {:beat, 0, number, 1}, wait: false)
  end

  def init(_id), do: {:ok, %{ticks: 0, saves: 0}}

  def activate(id, counts) do
    if match?({:activate, _}, id), do: hang()
    if match?({:poisonous, _}, id) and File.exists?("poison"), do: perform(:poison)
    Process.put(:id, id)
    {:ok, counts}
  end

  def terminate(_reason, _counts), do: if(match?({:terminate, _}, Process.get(:id)), do: hang())

  def handle_call({:reply_after, ms}, from, counts) do
    Process.send_after(self(), {:answer, from}, ms)
    {:noreply, %{counts | saves: counts.saves + 1}}
  end

  def handle_call(request, _from, counts) do
    perform(request)
    {:reply, :ok, %{counts | saves: counts.saves + 1}}
  end

  def handle_cast(message, counts), do: handle_info(message, counts)

  def handle_info({:tick, id, others}, counts) do
    ticks = counts.ticks + 1
    for other <- others, do: Server.tell(Pulses, other, {:beat, id, other, ticks})
    handle_info({:beat, id, id, ticks}, %{counts | ticks: ticks})
  end

  def handle_info(message, counts) do
    perform(message)
    {:noreply, counts}
  end

  defp perform({:start, id, others, period_ms}),
    do: Server.schedule(:tick, {:tick, id, others}, every: period_ms)

  defp perform({:beat, from, to, count}),
    do: File.open!("pulses/#{from}-#{to}", [:read, :write, :raw], &resize(&1, count))

  defp perform({:flood, supervisor, id, bytes}),
    do: Server.tell(supervisor, id, {:pad, String.duplicate("x", bytes)})

  defp perform({:by_timer, message}), do: Server.schedule(message, message, after: 500)
  defp perform({:by_message, id, message}), do: Server.tell(Pulses, id, message)
  defp perform({:pad, _padding}), do: :ok
  defp perform({:answer, from}), do: GenServer.reply(from, :ok)
  defp perform(:save), do: :ok
  defp perform(:hang), do: hang()

  defp perform(:poison) do
    Journal.record(:event, event: :kill, member: Member.of(node()))
    :erlang.halt(137, flush: false)
  end

  defp resize(file, size) do
    {:ok, _} = :file.position(file, size)
    :ok = :file.truncate(file)
  end

  defp hang do
    if File.exists?("hang", [:raw]) do
      Process.sleep(2000)
      hang()
    end
  end
end
