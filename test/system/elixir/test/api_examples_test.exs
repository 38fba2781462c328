# Runs the examples that `h` shows for servers on demand and their test tools, on a ring of one.
# It fails if a function of these modules, or a callback of Supervisorring.Server, has no example.
Code.require_file("member.exs", __DIR__)

defmodule ApiExamplesTest do
  use ExUnit.Case

  # A server on the member that runs examples in its callback, and the processes that they name.
  @runner """
  defmodule Runner do
    use Supervisorring.Server
    import Supervisorring.Server

    # A timer's handler is the one place where all functions work, including postpone/1.
    def in_callback(blocks) do
      Supervisorring.call(Runners, System.unique_integer(), {:run, blocks, self()})

      receive do
        {:saved, failures} -> failures
      after
        10_000 -> ["what this example has done was not saved: \#{inspect(blocks)}"]
      end
    end

    def init(_id), do: {:ok, nil}

    def handle_call({:run, blocks, caller}, _from, state) do
      schedule(:run, {:run, blocks, caller}, after: 0)
      {:reply, :ok, state}
    end

    def handle_info({:run, blocks, caller}, state) do
      # Notebook.run/1 removes the links of its process.
      {:links, links} = Process.info(self(), :links)
      failures = Notebook.run(blocks)
      Enum.each(links, &Process.link/1)

      after_save(fn -> send(caller, {:saved, failures}) end)
      {:noreply, state}
    end
  end

  {:ok, _} = Supervisorring.start_link(name: Runners, on_demand: Runner)
  {:ok, _} = Agent.start(Map, :new, [], name: MyApp.Cache)
  {:ok, _} = Agent.start(Map, :new, [], name: :my_app_cache)
  """

  setup_all do
    dir = Path.join(System.tmp_dir!(), "api_examples_#{System.pid()}")
    File.mkdir_p!(dir)
    %{peer: peer, node: node} = Member.start("api", dir, app: :supervisorring, args: [~c"-hidden"])

    on_exit(fn ->
      Member.stop(peer)
      File.rm_rf!(dir)
    end)

    Member.call(node, Code, :require_file, ["notebook.exs", __DIR__])
    guide = Member.call(node, Notebook, :blocks, ["guides/servers/testing.md"])
    modules = Enum.filter(guide, &(&1.language in ["elixir", "erlang module"]))
    run(node, [elixir(@runner) | modules])
    %{node: node}
  end

  test "the functions of a server work in a callback", %{node: node} do
    run(node, examples(Supervisorring.Server, :module))

    for module <- [Supervisorring.Server, :supervisorring_server],
        example <- examples(module, :function),
        do: run(node, [elixir("import Supervisorring.Server"), example], {Runner, :in_callback})
  end

  test "the callbacks of a server make up one that works", %{node: node} do
    # The script adds a clause to handle_call/3, which has to stand next to the others.
    examples = Enum.sort_by(examples(Supervisorring.Server, :callback), &(&1.file =~ "handle_call"))

    script = """
    defmodule OldCart do
      use Supervisorring.Server
      def init(id), do: {:ok, %{id: id, items: []}}

      def handle_call(:fill, _from, cart) do
        Supervisorring.Server.put_row(:sales, 1, "ada")
        {:reply, :ok, %{cart | items: [:ticket]}}
      end
    end

    defmodule Cart do
      use Supervisorring.Server
      #{Enum.map_join(examples, & &1.code)}
      def handle_call(:row, _, cart), do: {:reply, Supervisorring.Server.get_row(:sales, 1), cart}
    end

    {:ok, old} = Supervisorring.start_link(name: Carts, on_demand: OldCart)
    Supervisorring.call(Carts, "old", :fill)  # => :ok
    Supervisor.stop(old)
    :erlang.trace_pattern({Cart, :_, :_}, true, [:call_count])
    {:ok, _} = Supervisorring.start_link(name: Carts, on_demand: Cart)

    Supervisorring.call(Carts, "new", :items)  # => []
    Supervisorring.call(Carts, "old", :row)  # => %{buyer: "ada", seats: 1}
    Supervisorring.call(Carts, "old", {:add, :poster})  # => :ok
    Supervisorring.cast(Carts, "old", {:remove, :ticket})
    Supervisorring.call(Carts, "old", :items)  # => [:poster]
    pid = Supervisorring.whereis(Carts, "old")
    send(pid, :expire)
    :sys.get_state(pid)  # => %{items: [], coupons: [], prices: %{ticket: 25}}
    inspect(:sys.get_status(pid), limit: :infinity) =~ ":redacted"  # => true

    :sys.suspend(pid)
    :sys.change_code(pid, Cart, "1", [])  # => :ok
    :sys.resume(pid)
    Map.new(Supervisorring.stored(Carts))["old"] == %{id: "old", items: [], coupons: []}  # => true
    GenServer.stop(pid)  # => :ok

    for {name, arity} <- Supervisorring.Server.behaviour_info(:callbacks),
        {:call_count, count} = :erlang.trace_info({Cart, name, arity}, :call_count),
        not (is_integer(count) and count > 0),
        do: {:never_called, name}  # => []
    """

    run(node, [elixir(script)])
  end

  for module <- [Supervisorring.Test, Supervisorring.Sandbox] do
    test "the examples of #{inspect(module)} run", %{node: node} do
      for example <- examples(unquote(module), :module) ++ examples(unquote(module), :function),
          do: run(node, [elixir("alias #{inspect(unquote(module))}"), example])
    end
  end

  test "the examples of supervisorring_sandbox run", %{node: node} do
    for example <- examples(:supervisorring_sandbox, :function), do: run(node, [example])
  end

  test "the examples of supervisorring_messages run", %{node: node} do
    server = """
    defmodule FailsOnce do
      use Supervisorring.Server

      def init(_id), do: {:ok, nil}

      def handle_call(:fail, _from, state) do
        :persistent_term.put(FailsOnce, true)
        Supervisorring.Server.schedule(:expiry, :expire, after: 0, attempts: 1)
        {:reply, :ok, state}
      end

      def handle_info(:expire, state),
        do: if(:persistent_term.erase(FailsOnce), do: exit(:on_purpose), else: {:noreply, state})

      def await(kinds) do
        listed = for entry <- :supervisorring_messages.list(:orders, :ada), do: entry.kind
        listed == kinds or (Process.sleep(10) && await(kinds))
      end
    end

    {:ok, _} = Supervisorring.start_link(name: :orders, on_demand: FailsOnce)
    """

    one_dead_letter = """
    :supervisorring_messages.drop_all(:orders, :ada)  # => :ok
    Supervisorring.call(:orders, :ada, :fail)
    FailsOnce.await([:dead])
    """

    run(node, [elixir(server)])
    Member.call(node, :logger, :set_primary_config, [:level, :critical])

    for example <- examples(:supervisorring_messages, :function),
        do: run(node, [elixir(one_dead_letter), example])

    Member.call(node, :logger, :set_primary_config, [:level, :warning])
  end

  # The blocks share a new process.
  defp run(node, blocks, {module, function} \\ {Notebook, :run}) do
    failures = :erpc.call(node, module, function, [blocks], 30_000)
    if failures != [], do: flunk("\n" <> Enum.join(failures, "\n\n"))
  end

  defp elixir(code), do: %{file: "setup", line: 1, language: "elixir", code: code}

  defp examples(module, kind) do
    {:docs_v1, _, language, _, of_module, _, entries} = Code.fetch_docs(module)

    docs =
      for {{^kind, name, arity}, _, _, %{} = doc, _} <- entries,
          do: {"#{inspect(module)}.#{name}/#{arity}", doc}

    docs = if kind == :module, do: [{inspect(module), of_module}], else: docs
    assert docs != []

    for {title, %{"en" => doc}} <- docs do
      code = code(doc)
      assert code != "", "#{title} has no example"
      %{file: title, line: 1, language: "#{language}", code: code}
    end
  end

  defp code(markdown) when is_binary(markdown), do: Enum.join(Regex.scan(~r/^    .*\n/m, markdown))
  defp code(html), do: for({:pre, _, content} <- html, into: "", do: text(content) <> "\n")

  defp text(text) when is_binary(text), do: text
  defp text({_tag, _attributes, content}), do: text(content)
  defp text(content), do: Enum.map_join(content, &text/1)
end
