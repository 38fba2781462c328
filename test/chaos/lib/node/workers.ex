defmodule Chaos.Server do
  @moduledoc "Runs a ledger as a GenServer."
  use GenServer
  alias Chaos.Ledger

  @impl true
  def init(child) do
    Process.flag(:trap_exit, child.supervisor == StopFirst)
    {:ok, Ledger.init(child)}
  end

  @impl true
  def handle_call({_, {_, _, [request]}}, _from, ledger) do
    {reply, ledger} = Ledger.handle_call(ledger, request)
    {:reply, reply, ledger}
  end

  @impl true
  def handle_cast({_, {_, _, [request]}}, ledger),
    do: {:noreply, Ledger.handle_cast(ledger, request)}

  @impl true
  def terminate(_reason, ledger), do: Ledger.terminate(ledger)
end

defmodule Chaos.Statem do
  @moduledoc "Runs a ledger as a gen_statem."
  @behaviour :gen_statem
  alias Chaos.Ledger

  @impl true
  def callback_mode, do: :handle_event_function

  @impl true
  def init(child), do: {:ok, :open, Ledger.init(child)}

  @impl true
  def handle_event({:call, from}, {_, {_, _, [request]}}, :open, ledger) do
    {reply, ledger} = Ledger.handle_call(ledger, request)
    {:keep_state, ledger, {:reply, from, reply}}
  end

  def handle_event(:cast, {_, {_, _, [request]}}, :open, ledger) do
    {:keep_state, Ledger.handle_cast(ledger, request)}
  end
end

defmodule Chaos.Plain do
  @moduledoc "The module of children that have neither `migrate/2` nor `conflict/2`."

  def start_link(%{fault: :crash_loop}),
    do: Task.start_link(fn -> Process.sleep(20) && exit({:shutdown, :bad_row}) end)

  def start_link(%{runtime: :agent} = child), do: Agent.start_link(Chaos.Ledger, :init, [child])
  def start_link(%{runtime: :statem} = child), do: :gen_statem.start_link(Chaos.Statem, child, [])
  def start_link(child), do: GenServer.start_link(Chaos.Server, child)
end

defmodule Chaos.Migrating do
  @moduledoc "The module of children that have `migrate/2`."
  alias Chaos.Ledger

  defdelegate start_link(child), to: Chaos.Plain

  def migrate(old, new), do: transfer(old, new, :import)

  @doc "Copies the state, with a delay in which an update of `from` would be lost."
  def transfer(from, to, request) do
    values = Ledger.call(from, :export)
    Process.sleep(20)
    :ok = Ledger.call(to, {request, values})
  end
end

defmodule Chaos.Merging do
  @moduledoc "The module of children that have `migrate/2` and `conflict/2`."

  defdelegate start_link(child), to: Chaos.Plain
  defdelegate migrate(old, new), to: Chaos.Migrating

  def conflict(other, kept), do: Chaos.Migrating.transfer(other, kept, :merge)
end
