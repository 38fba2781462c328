# The first part of the demo: a server in Elixir is replaced by a C++ class while it is in use.

defmodule Counter do
  use Supervisorring.Server

  def init(_id), do: {:ok, %{value: 0}}
  def handle_call(:increment, _from, %{value: n}), do: {:reply, n + 1, %{value: n + 1}}
  def handle_call(:get, _from, state), do: {:reply, state.value, state}
end

defmodule Rollout do
  @ids 1..12
  @elixir :"elixir@127.0.0.1"
  @cpp :"rewritten@127.0.0.1"

  def run do
    step("An Elixir node serves 12 counters, and a caller keeps incrementing each")
    start_elixir_node()
    callers = for id <- @ids, do: Task.async(fn -> increment(id, 0) end)
    show_when(&(&1 == [@elixir]))

    step("The Counter is rewritten in C++ (test/install/demo/counter.cpp), and a C++ node joins")
    os_pid = start_cpp_node()
    show_when(&(&1 == [@elixir, @cpp]))

    step("The Elixir node is drained")
    :ok = Supervisorring.drain()
    show_when(&(&1 == [@cpp]))

    for caller <- callers, do: send(caller.pid, :stop)
    counts = Task.await_many(callers, 30_000)
    ^counts = for id <- @ids, do: Supervisorring.call(Counters, id, :get)
    IO.puts("    Each of the #{Enum.sum(counts)} calls has counted once, with no migration code.")
    {_, 0} = System.shell("kill -KILL #{os_pid}")
    File.rm!("#{dir()}/pids/rewritten")
  end

  defp start_elixir_node do
    {:ok, _} = Node.start(@elixir, :longnames)
    Node.set_cookie(String.to_atom(File.read!("#{dir()}/cookie")))
    settings = [data_dir: "#{dir()}/elixir", log_level: :error]
    Application.put_all_env(supervisorring: settings)
    {:ok, _} = Application.ensure_all_started(:supervisorring)
    {:ok, _} = Supervisorring.start_link(name: Counters, on_demand: Counter)
  end

  defp start_cpp_node do
    script = """
    ${CXX:-c++} $CXXFLAGS -std=c++23 -fPIC -shared -I "$1/cnode/include" \\
      "$1/test/install/demo/counter.cpp" -o "$2/counter.so"
    "$1/priv/ringnode" run --name #{@cpp} --join #{@elixir} --listen 127.0.0.1 \\
      --cookie-file "$2/cookie" --data-dir "$2/rewritten" \\
      --supervisor Counters --workers "$2/counter.so" >"$2/rewritten.log" 2>&1 </dev/null &
    echo $! | tee "$2/pids/rewritten"
    """

    {os_pid, 0} = System.cmd("sh", ["-ec", script, "sh", root(), dir()])
    String.trim(os_pid)
  end

  # A lost or repeated call would fail the match.
  defp increment(id, count) do
    receive do
      :stop -> count
    after
      10 ->
        next = count + 1
        ^next = Supervisorring.call(Counters, id, :increment, 30_000)
        increment(id, next)
    end
  end

  defp show_when(expected?, tries \\ 300) do
    Process.sleep(100)
    children = Supervisorring.which_children(Counters)
    held = for {id, pid, _, _} <- children, is_pid(pid), do: {node(pid), id}
    by_node = Enum.group_by(held, &elem(&1, 0), &elem(&1, 1))

    cond do
      length(held) == Enum.count(@ids) and expected?.(Map.keys(by_node)) -> show(by_node)
      tries > 0 -> show_when(expected?, tries - 1)
      true -> raise "the counters are on #{inspect(by_node)}"
    end
  end

  defp show(by_node) do
    for {node, ids} <- by_node do
      counts = for id <- Enum.sort(ids), do: "#{id}=#{Supervisorring.call(Counters, id, :get)}"
      IO.puts("    #{String.pad_trailing("#{node}", 21)}#{Enum.join(counts, "  ")}")
    end
  end

  defp root, do: System.fetch_env!("DEMO_ROOT")
  defp dir, do: System.fetch_env!("DEMO_RUN")
  defp step(text), do: IO.puts("\n" <> text)
end

Logger.configure(level: :error)
Rollout.run()
