defmodule Chaos.Newcomers.Till do
  @moduledoc "A server that saves a row and a timer with each increment. `shop.h` has its twins."
  use Supervisorring.Server
  alias Supervisorring.Server

  def init(_id), do: {:ok, %{value: 0, echoes: 0, tags: ["new"]}}

  def handle_call(:increment, _from, %{value: value, tags: ["new"]} = till) do
    Server.put_row(:sales, value + 1, value + 1)
    Server.schedule(value + 1, :echo, after: 300)
    {:reply, value + 1, %{till | value: value + 1}}
  end

  def handle_call(:audit, _from, %{tags: ["new"]} = till),
    do: {:reply, {till.value, length(Server.rows(:sales)), till.echoes}, till}

  def handle_info(:echo, till), do: {:noreply, %{till | echoes: till.echoes + 1}}
end

defmodule Chaos.Newcomers.Room do
  @moduledoc "A transient child with checkpoints, which links itself to another process."
  use GenServer

  @compile {:no_warn_undefined, Supervisorring}

  def start_link(id), do: GenServer.start_link(__MODULE__, id, name: id)
  def init(_id), do: {:ok, Supervisorring.restored(0)}

  def handle_call(:increment, _from, value) do
    :ok = Supervisorring.checkpoint(value + 1)
    {:reply, value + 1, value + 1}
  end

  def handle_call(:audit, _from, value), do: {:reply, {value, value, value}, value}
  def handle_call({:set, value}, _from, _old), do: {:reply, :ok, value}
  def handle_call({:follow, pid}, _from, value), do: {:reply, Process.link(pid) && :ok, value}
end

defmodule Chaos.Newcomers.Shop do
  @moduledoc """
  What the releases of the class `newcomers` run: servers and transient children in Elixir and in
  C++. The functions run on a member.
  """
  use Supervisorring
  alias Chaos.Newcomers.{Room, Till}

  @doc "Returns the children of the application. `Topics` stops before the supervisor of the rooms."
  def tree do
    start_rooms = {:supervisorring, :start_link, [{:local, Rooms}, __MODULE__, []]}

    [
      {Supervisorring, name: Tills, on_demand: Till},
      {Supervisorring, name: CppTills, on_demand: :cpp_till},
      {Supervisorring, name: Indexes},
      %{id: Rooms, type: :supervisor, start: start_rooms},
      # It traps exits, as a registry does.
      %{id: Topics, start: {:gen_event, :start_link, [{:local, Topics}]}}
    ]
  end

  def init([]), do: {:ok, {{:one_for_one, 3, 5}, []}}

  # It reaches the new instance by its name, from another process.
  def migrate({id, _type, [Room]}, old, new) do
    {value, _, _} = GenServer.call(old, :audit)
    :erpc.call(node(new), GenServer, :call, [id, {:set, value}])
  end

  # A C++ room goes on from its checkpoint.
  def migrate(_child, _old, _new), do: :ok

  def counters, do: tills(1..24) ++ for(id <- 1..8, do: {CppTills, id}) ++ rooms()
  def tills(ids), do: for(id <- ids, do: {Tills, id})

  def open(index_bytes) do
    for {Rooms, id} <- rooms() do
      module = if "#{id}" =~ "cpp", do: :cpp_room, else: Room
      start = {module, :start_link, if(module == Room, do: [id], else: [])}
      {:ok, _} = Supervisorring.start_child(Rooms, %{id: id, start: start, restart: :transient})
    end

    {:ok, _} = Supervisorring.start_child(Indexes, %{id: :index, start: {:index, :start_link, []}})
    :ok = call({Indexes, :index}, {:fill, index_bytes})
  end

  @doc "Links every other room to the `Topics` of its node, and the rest to the room before them."
  def link_rooms do
    for [{_, first} = leader, follower] <- Enum.chunk_every(rooms(), 2) do
      pid = Supervisorring.whereis(Rooms, first)
      :ok = call(leader, {:follow, :erpc.call(node(pid), Process, :whereis, [Topics])})
      :ok = call(follower, {:follow, pid})
    end

    :ok
  end

  def timeout_ms, do: 15_000

  def call(counter, request, options \\ []),
    do: Chaos.Callers.request(:call, counter, request, [timeout: timeout_ms()] ++ options)

  # Each language leads and follows the other.
  defp rooms do
    for group <- 1..4,
        name <- ~w(room_a room_b room_c cpp_a cpp_b room_d),
        do: {Rooms, :"#{name}#{group}"}
  end
end
