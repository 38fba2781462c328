# Everyday Elixir in a server on demand: reloads, structs, tasks, Logger and unit tests.
# It runs on a ring of one, while the node of this Mix project is a client.
Code.prepend_path(Path.expand("../../../_build/default/lib/supervisorring/ebin", __DIR__))
{:ok, _} = Application.ensure_all_started(:supervisorring)
ExUnit.start(seed: 1, timeout: 300_000)

defmodule ServerTest do
  use ExUnit.Case
  import ExUnit.CaptureIO
  import ExUnit.CaptureLog
  alias Supervisorring.{Sandbox, Server, Test}

  @moduletag :capture_log
  @wait 120_000

  @callbacks """
  def init(_id), do: (Process.put(:at_init, Process.get(:"$callers")); {:ok, 0})
  def handle_call(:get, _from, state), do: {:reply, state, state}
  def handle_call({:set, state}, _from, _state), do: {:reply, :ok, state}
  def handle_call({:run, fun}, _from, state), do: {:reply, fun.(), state}
  def handle_cast(fun, state), do: {:noreply, fun.(state)}
  """

  @task_results """
  def handle_info({_ref, result}, _state), do: {:noreply, result}
  def handle_info(_other, state), do: {:noreply, state}
  """

  setup %{line: line} do
    module = Module.concat(__MODULE__, "At#{line}")
    define(module, "")
    %{server: module}
  end

  defp define(module, code, options \\ []) do
    compile(module, "use Supervisorring.Server, #{inspect(options)}\n#{@callbacks}#{code}")
  end

  defp compile(module, code) do
    capture_io(:stderr, fn -> Code.compile_string("defmodule #{module} do #{code} end") end)
  end

  defp supervise(server, options \\ []) do
    start_supervised!(
      {Supervisorring, [name: server, on_demand: server, persist: false] ++ options}
    )
  end

  defp call(server, request), do: Supervisorring.call(server, 1, request, @wait)

  defp reactivated(server) do
    :ok = Supervisorring.terminate_child(server, 1)
    call(server, :get)
  end

  defp await(condition), do: Enum.find(Stream.interval(10), fn _ -> condition.() end)

  defp callers, do: Process.get(:"$callers")

  defp occurrences(log, text), do: length(String.split(log, text)) - 1

  test "a reload upgrades an active server once, in its process", %{server: server} do
    supervise(server)
    call(server, {:set, 5})
    pid = call(server, {:run, &self/0})
    define(server, "def upgrade(1, euros), do: 100 * euros", version: 2)
    assert {call(server, :get), call(server, {:run, &self/0})} == {500, pid}
    assert reactivated(server) == 500
    call(server, {:set, 600})
    assert reactivated(server) == 600
  end

  test "a reload activates a server with dump/1 again", %{server: server} do
    wrapping = "def dump({n}), do: n\ndef activate(_id, n), do: {:ok, {n}}\n"
    define(server, wrapping)
    supervise(server)
    call(server, {:set, {5}})
    define(server, wrapping <> "def upgrade(1, euros), do: 100 * euros", version: 2)
    Supervisorring.cast(server, 1, fn {cents} -> {cents + 1} end)
    assert {call(server, :get), reactivated(server)} == {{501}, {501}}
  end

  test "a callback that outlasts a reload saves under its own version", %{server: server} do
    supervise(server)

    Supervisorring.cast(server, 1, fn _ ->
      define(server, "def upgrade(1, euros), do: 100 * euros", version: 2)
      5
    end)

    await(fn -> call(server, :get) == 500 end)
    assert reactivated(server) == 500
  end

  test "a reload without upgrade/2 refuses the state", %{server: server} do
    supervise(server)
    call(server, {:set, 5})
    define(server, "", version: 2)
    assert {{:bad_state, {:version, 1}}, _} = catch_exit(call(server, {:set, 6}))
  end

  test "structs get new fields at any depth", %{server: server} do
    define(server, "defstruct [:a]")
    supervise(server)
    nested = fn -> struct(server, a: [{MapSet.new([struct(server)])}, %{__struct__: Gone}]) end
    call(server, {:set, nested.()})
    define(server, "defstruct [:a, currency: :eur]")
    assert {call(server, :get), reactivated(server)} == {nested.(), nested.()}
  end

  test "a struct whose module is gone is warned of once", %{server: server} do
    state = [%{__struct__: Renamed.Cart, items: []}, MapSet.new()]
    start = &start_supervised!({Test, server: server, id: &1, restore: state})

    log =
      capture_log(fn -> for id <- 1..2, do: assert(GenServer.call(start.(id), :get) == state) end)

    assert occurrences(log, "whose module is gone") == 1
    assert log =~ "Renamed.Cart"
  end

  # A team copied such a listing to a new supervisor, and 25 euros became 25 cents.
  test "a listing that cannot upgrade is warned of once", %{server: server} do
    start_supervised!({Supervisorring, name: server, on_demand: server})
    for id <- 1..2, do: Supervisorring.call(server, id, {:set, 25}, @wait)

    warnings = fn price ->
      list = fn -> assert Enum.sort(Supervisorring.stored(server)) == [{1, price}, {2, price}] end
      occurrences(capture_log(fn -> for _ <- 1..2, do: list.() end), "cannot upgrade")
    end

    define(server, "def upgrade(1, euros), do: 100 * euros", version: 2)
    assert warnings.(2500) == 0
    define(server, "", version: 2)
    assert warnings.(25) == 1
    stop_supervised!(server)
    assert warnings.(25) == 1
  end

  for {name, value} <- [pid: quote(do: self()), fun: quote(do: fn -> :ok end)] do
    test "a #{name} in a saved state is warned of once" do
      server = Module.concat(__MODULE__, "With#{unquote(name)}")
      define(server, "")
      pid = start_supervised!({Test, server: server})
      refute capture_log(fn -> GenServer.call(pid, {:set, ["Xw", &Enum.sum/1]}) end) =~ "dump/1"
      set = &GenServer.call(pid, {:set, %{&1 => [unquote(value)]}})
      assert occurrences(capture_log(fn -> Enum.each(1..3, set) end), "dump/1") == 1
    end
  end

  test "an upgrade that returns {:ok, state} fails, and the state stays", %{server: server} do
    supervise(server)
    call(server, {:set, 7})
    :ok = Supervisorring.terminate_child(server, 1)

    define(server, "def upgrade(1, state), do: {:ok, state}", version: 2)
    assert inspect(catch_exit(call(server, :get))) =~ "Return the new state itself"
    define(server, "def upgrade(1, state), do: state + 1", version: 2)
    assert call(server, :get) == 8
  end

  test "a supervisor of the legacy release 1.0 starts in a tree", %{server: module} do
    compile(module, """
    use Supervisorring
    def start_link(name), do: Supervisorring.start_link(__MODULE__, nil, name: name)
    def init(_), do: {:ok, {:one_for_one, [{1, {Agent, :start_link, [Map, :new, []]},
                                            :permanent, 5000, :worker, [Agent]}]}}
    """)

    start_supervised!({module, LegacyOne})
    await(fn -> Supervisorring.whereis(LegacyOne, 1) end)

    for {events, tag} <- [
          {Supervisorring.Events, :supervisorring_event},
          {NanoRing.Events, :node_event}
        ] do
      assert {:ok, _} = events.register()
      events.dispatch(:news)
      assert_receive {^tag, :news}, @wait
    end
  end

  test "def version takes effect, unless it contradicts the option", %{server: server} do
    define(server, "def version, do: 3")
    assert server.version() == 3
    define(server, "def version, do: 2", version: 2)

    assert_raise ArgumentError, ~r/version: 2, but def version returns 3/, fn ->
      define(server, "def version, do: 3", version: 2)
    end

    marked = """
    use Supervisorring.Server, version: 2
    @impl true
    def init(id), do: {:ok, id}
    @impl true
    def handle_call(_request, _from, id), do: {:reply, id, id}
    """

    assert compile(ServerTest.Marked, marked) == ""
  end

  test "a server with a running task is busy", %{server: server} do
    define(server, @task_results)
    supervise(server, passivate_after: 10)
    tasks = start_supervised!(Task.Supervisor)

    starts = [linked: &Task.async/1, other: &Task.Supervisor.async_nolink(tasks, &1)]

    for {result, start} <- starts do
      task = call(server, {:run, fn -> start.(fn -> receive do: (value -> value) end) end})
      Process.sleep(200)
      send(task.pid, result)
      await(fn -> Supervisorring.whereis(server, 1) == nil end)
      assert call(server, :get) == result
    end
  end

  test "the log names the tasks that end with their server", %{server: server} do
    supervise(server)

    for finish <- [fn -> catch_exit(call(server, :bad)) end, fn -> reactivated(server) end] do
      task = call(server, {:run, fn -> Task.async(Process, :sleep, [:infinity]) end})
      assert capture_log(finish) =~ "running tasks [#{inspect(task.pid)}]"
    end
  end

  test "$callers reaches init, calls and casts", %{server: server} do
    supervise(server)
    test = self()
    in_task = &Task.await(Task.async(&1), @wait)
    callers = fn -> Process.get(:"$callers") end
    assert test in in_task.(fn -> call(server, {:run, fn -> Process.get(:at_init) end}) end)
    assert [_task, ^test] = in_task.(fn -> call(server, {:run, callers}) end)
    assert call(server, {:run, callers}) == [test]
    sender = spawn(fn -> Supervisorring.cast(server, 1, fn _ -> send(test, callers.()) end) end)
    assert_receive [^sender], @wait
    alone = start_supervised!({Test, server: server})
    assert test in GenServer.call(alone, {:run, fn -> Process.get(:at_init) end})
  end

  # To allow the server's pid had no effect on a request that came from outside the test.
  test "$callers ends with the server once a library of mocks is loaded", %{server: server} do
    supervise(server)
    [{mox, _}] = Code.compile_string("defmodule Mox, do: nil")
    on_exit(fn -> :code.delete(mox) and :code.purge(mox) end)

    assert call(server, {:run, &callers/0}) == [self(), Supervisorring.whereis(server, 1)]
  end

  # A saved message ran for its target's last caller, and so with another test's mocks.
  test "a server's own work runs for its caller", %{server: server} do
    define(server, """
    def handle_info({:callers, to}, state), do: {:noreply, report(to, state)}
    def terminate(_reason, to), do: report(to, nil)
    defp report(to, state), do: (send(to, {:callers, Process.get(:"$callers")}); state)
    """)

    supervise(server)
    test = self()
    report = fn state -> tap(state, fn _ -> send(test, {:callers, callers()}) end) end
    for id <- [1, 2], do: Supervisorring.call(server, id, {:set, test}, @wait)

    for {leave_work, expected} <- [
          {fn -> Server.tell(server, 2, report) end, [Supervisorring.whereis(server, 2)]},
          {fn -> Server.tell(server, 1, report) end, [test]},
          {fn -> Server.schedule(:now, {:callers, test}, after: 0) end, [test]},
          {fn -> send(self(), {:callers, test}) end, [test]},
          {fn -> GenServer.cast(self(), report) end, [test]},
          {fn -> Supervisorring.terminate_child(server, 1) end, [test]}
        ] do
      call(server, {:run, leave_work})
      assert_receive {:callers, ^expected}, @wait
    end
  end

  # They ran for nobody, so tests written for 0.6 did not find their mocks there.
  test "equal timers and messages keep their own $callers", %{server: server} do
    define(server, "def handle_info(fun, state), do: {:noreply, fun.(state)}")
    supervise(server)
    test = self()
    report = fn kind -> &tap(&1, fn _ -> send(test, {kind, callers()}) end) end

    post = fn name ->
      Server.tell(server, 1, report.(:told))
      Server.schedule(name, report.(:timer), every: 20)
    end

    tasks =
      for name <- [:first, :second] do
        task = Task.async(fn -> call(server, {:run, fn -> post.(name) end}) end)
        Task.await(task, @wait)
        task.pid
      end

    for task <- tasks, kind <- [:told, :timer, :timer] do
      assert_receive {^kind, [^task, ^test]}, @wait
    end
  end

  # Each cast ran for the last process that had cast to its server.
  test "queued casts keep their own $callers", %{server: server} do
    supervise(server)
    test = self()
    handler = call(server, {:run, &self/0})
    Supervisorring.cast(server, 1, fn _ -> receive do: (:go -> []) end)
    note = &[callers() | &1]

    senders =
      for cast <- [
            &Supervisorring.cast(server, 1, &1),
            &Supervisorring.cast(server, 1, &1),
            &Supervisorring.cast(server, 1, fn state -> &1.(state) end),
            &GenServer.cast({:via, Supervisorring, {server, 1}}, &1)
          ] do
        task = Task.async(fn -> cast.(note) end)
        Task.await(task, @wait)
        [task.pid, test]
      end

    await(fn -> Process.info(handler, :current_function) |> elem(1) |> elem(0) == __MODULE__ end)
    send(handler, :go)
    assert Enum.reverse(call(server, :get)) == senders
  end

  test "an activation runs only for the request that causes it", %{server: server} do
    define(server, """
    def activate({:to, to}, n), do: (send(to, {:activated, Process.get(:"$callers")}); {:ok, n})
    def activate(_id, n), do: {:ok, n}
    """)

    supervise(server)
    test = self()
    id = {:to, test}
    Supervisorring.call(server, id, :get, @wait)
    assert_received {:activated, [^test]}

    crasher = spawn(fn -> catch_exit(Supervisorring.call(server, id, :bad, @wait)) end)
    assert_receive {:activated, [^crasher]}, @wait

    :ok = Supervisorring.terminate_child(server, id)
    call(server, {:run, fn -> Server.tell(server, id, & &1) end})
    assert_receive {:activated, callers}, @wait
    call(server, {:run, fn -> Supervisorring.call(server, id, :get, @wait) end})
    assert callers == [Supervisorring.whereis(server, id)]
  end

  test "a strict sandbox leaves the ring to running tests", %{server: server} do
    supervise(server, passivate_after: :timer.hours(1))
    tasks = start_supervised!(Task.Supervisor)
    call(server, {:set, :ring})
    of_ring = Supervisorring.whereis(server, 1)
    read = fn -> receive do: ({:read, to} -> send(to, {:read, attempt(server)})) end

    {_test, monitor} =
      spawn_monitor(fn ->
        Sandbox.start([{server, server}])
        call(server, {:set, :sandbox})
        Sandbox.advance(:timer.hours(1) - 1)
        assert Supervisorring.whereis(server, 1)
        Sandbox.advance(1)
        refute Supervisorring.whereis(server, 1)
        assert {_, {:bad_process, _}, _} = catch_error(Sandbox.allow(self(), of_ring))
        exit(Task.Supervisor.start_child(tasks, read))
      end)

    assert_receive {:DOWN, ^monitor, _, _, {:ok, late_task}}, @wait
    send(late_task, {:read, self()})
    assert_receive {:read, {:supervisorring, {:no_test, ^server}, _}}, @wait

    assert Task.await(Task.Supervisor.async(tasks, fn -> attempt(server) end), @wait) == :ring
    assert call(server, {:run, fn -> Supervisorring.call(server, 2, :get, @wait) end}) == 0
  end

  defp attempt(server) do
    call(server, :get)
  catch
    :error, reason -> reason
  end

  test "a sandbox hides a supervisor only from its own test", %{server: server} do
    shared = Module.concat(server, Shared)
    supervise(server)
    start_supervised!({Supervisorring, name: shared, on_demand: server, persist: false})
    call(server, {:set, :ring})
    look = fn -> {call(server, :get), Server.now()} end
    outsider = Task.async(fn -> receive do: (:go -> look.()) end)

    Task.await(
      Task.async(fn ->
        Sandbox.start([{server, server}])
        call(server, {:set, :sandbox})
        Sandbox.advance(:timer.hours(24))
        assert {:sandbox, tomorrow} = look.()
        assert Enum.to_list(Supervisorring.stored(server)) == [{1, :sandbox}]
        assert Enum.to_list(Supervisorring.stored_ids(server)) == [1]

        send(outsider.pid, :go)
        assert {:ring, today} = call(shared, {:run, look})
        assert tomorrow - today > :timer.hours(23)
      end),
      @wait
    )

    assert {:ring, _} = Task.await(outsider, @wait)
  end

  test "a crash is logged as Elixir prints it", %{server: server} do
    pid = start_supervised!({Test, server: server, id: "order-17"})
    GenServer.call(pid, {:run, fn -> Logger.metadata(shop: "north") end})
    log = capture_log([metadata: [:shop]], fn -> catch_exit(GenServer.call(pid, :visa)) end)
    assert log =~ ~r/shop=north.*order-17.*\*\* \(FunctionClauseError\).*Last message.*:visa/s
  end

  test "a crash report abridges a large state", %{server: server} do
    state = %{text: String.duplicate("x", 100_000), rows: Map.new(1..9_000, &{&1, {&1}})}
    pid = start_supervised!({Test, server: server, restore: state})
    log = capture_log(fn -> catch_exit(GenServer.call(pid, {:run, fn -> exit(:bad) end})) end)
    assert log =~ ~r/text: "x{64}\.\.\."/
  end

  test "callbacks emit telemetry spans", %{server: server} do
    compile(":telemetry", """
    def execute([_, :server, :callback, event], _, %{id: id} = meta) when is_pid(id),
      do: send(id, {event, meta.callback, meta.message})
    def execute(_, _, _), do: :ok
    """)

    on_exit(fn -> :code.delete(:telemetry) end)
    pid = start_supervised!({Test, server: server, id: self()})
    GenServer.call(pid, :get)
    catch_exit(GenServer.call(pid, :bad))

    for {event, message} <- [start: :get, stop: :get, start: :bad, exception: :bad] do
      assert_received {^event, :handle_call, ^message}
    end
  end

  test "a span has the meta of its request or timer", %{server: server} do
    compile(":telemetry", """
    def execute([_, :server, :callback, :start], _, %{id: id} = event) when is_pid(id),
      do: send(id, {event.callback, event.meta})
    def execute(_, _, _), do: :ok
    """)

    on_exit(fn -> :code.delete(:telemetry) end)
    define(server, "def handle_info(:ring, state), do: {:noreply, state}")
    supervise(server)
    Supervisorring.call(server, self(), :get, meta: %{trace: 1}, timeout: @wait)
    assert_received {:handle_call, %{trace: 1}}

    pid = start_supervised!({Test, server: server, id: self()})
    GenServer.call(pid, {:run, fn -> Server.schedule(:a, :ring, after: 5, meta: %{trace: 2}) end})
    assert_received {:handle_call, none} when none == %{}
    Test.advance(pid, 5)
    assert_received {:handle_info, %{trace: 2}}
  end

  # They had no span, and an effect logged under the id of the request that had run last.
  test "an activation and an effect run in the trace of their request", %{server: server} do
    compile(":telemetry", """
    def execute([_, :server, span, :start], _, %{id: id} = event) when is_pid(id),
      do: send(id, {span, event.meta})
    def execute(_, _, _), do: :ok
    """)

    on_exit(fn -> :code.delete(:telemetry) end)

    define(server, """
    def activate(_id, n), do: {Supervisorring.Server.schedule(:tick, :tick, after: 0), n}
    def handle_info(:tick, n), do: {:noreply, n}
    """)

    supervise(server)
    test = self()

    for n <- 1..5 do
      request = fn _ ->
        Logger.metadata(request_id: n)
        Server.after_save(fn -> send(test, {:logged, n, Logger.metadata()[:request_id]}) end)
        n
      end

      Supervisorring.cast(server, test, request, meta: %{trace: n})
    end

    for span <- [:init, :activate], do: assert_receive({^span, %{trace: 1}}, @wait)

    for n <- 1..5 do
      assert_receive {:callback, %{trace: ^n}}, @wait
      assert_receive {:after_save, %{trace: ^n}}, @wait
      assert_receive {:logged, ^n, ^n}, @wait
    end

    assert_receive {:callback, of_timer}, @wait
    assert of_timer == %{}
  end

  test "an effect needs its write, and its failure spares the others", %{server: server} do
    test = self()

    change = fn _ ->
      Server.after_save(fn -> raise "no mail" end)
      Server.after_save(fn -> send(test, :effect) end)
    end

    {:ok, refused} = Test.start_link(server: server, checkpoint: {:error, :no_quorum})
    Process.unlink(refused)
    GenServer.cast(refused, change)
    assert Test.saved(refused) == :error
    refute_received :effect

    pid = start_supervised!({Test, server: server})
    assert capture_log(fn -> {GenServer.cast(pid, change), Test.saved(pid)} end) =~ "no mail"
    assert_received :effect
    assert_raise ErlangError, ~r/not_in_a_handler/, fn -> change.(0) end
  end

  test "the functions for plain children spare the record", %{server: server} do
    supervise(server)
    call(server, {:set, 5})

    plain = fn ->
      :ok = Task.await(Task.async(fn -> Supervisorring.checkpoint(6) end))
      :ok = Supervisorring.checkpoint(:part, 7)
      true = Supervisorring.epoch() > 0
      {Supervisorring.restored(0), Supervisorring.restored(:part, 0), Supervisorring.handoff?()}
    end

    assert capture_log(fn -> assert call(server, {:run, plain}) == {5, 7, false} end) =~
             "after_save"

    assert reactivated(server) == 5
  end

  test "a consistent read of an unknown id is erased without waiting", %{server: server} do
    supervise(server)
    assert Supervisorring.call(server, 1, :get, consistent: true, timeout: @wait) == 0
    await(fn -> Enum.empty?(Supervisorring.stored_ids(server)) end)
  end

  test "a unit test refuses an unknown option, and names the known ones" do
    assert {:supervisorring, {:bad_option, {:version, 1}}, {:expected, [:checkpoint, :child | _]}} =
             catch_error(Test.start_link(child: {Agent, fn -> 0 end}, version: 1))
  end

  test "a unit test fires, postpones and retries saved timers", %{server: server} do
    define(server, """
    def handle_info(:tick, :busy), do: {:noreply, Supervisorring.Server.postpone(5)}
    def handle_info(:tick, :ok), do: {:noreply, Supervisorring.Server.tell(Audits, 1, :rang)}
    """)

    pid = start_supervised!({Test, server: server})
    GenServer.call(pid, {:run, fn -> Server.schedule(:bell, :tick, every: 100) end})
    assert {{:function_clause, _}, _} = catch_exit(Test.advance(pid, 100))
    GenServer.call(pid, {:set, :busy})
    Test.advance(pid, 4)
    assert Test.timers(pid) == [{:bell, :tick, 1}]
    Test.advance(pid, 101)
    assert {Test.told(pid), Test.told(pid)} == {[{Audits, 1, :rang}, {Audits, 1, :rang}], []}
  end

  test "a timer that no activation would set again gets a hint", %{server: server} do
    define(server, @task_results)
    pid = start_supervised!({Test, server: server})
    own = GenServer.call(pid, {:run, &self/0})

    assert capture_log(fn ->
             Process.send_after(own, {:tick, 1}, 1)
             await(fn -> Test.saved(pid) == {:ok, 1} end)
           end) =~ "use schedule/3"
  end
end
