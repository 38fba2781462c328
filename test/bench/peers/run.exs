# Drives the members and prints the medians. run.sh describes the options.

defmodule Peers.Run do
  alias Peers.Member

  # Returns [{row, value}] for one group of rows, measured on a cluster of its own.
  def measure(name, group) do
    Process.put(:checkout_ebins, checkout_ebins(name))
    library = if name == "earlier", do: :ours, else: String.to_atom(name)

    case group do
      "starts" -> starts(library)
      "moves" -> kill_join_stop(library)
      "updates" -> updates(library)
    end
  after
    for node <- Node.list(:connected), do: kill(node)
    wait(fn -> match?({:ok, [_driver]}, :erl_epmd.names({127, 0, 0, 1})) end)
  end

  # Other libraries run without this project, which also has a module DistributedSupervisor.
  defp checkout_ebins(name) when name in ["ours", "earlier"],
    do: [System.fetch_env!(String.upcase(name)) <> "/_build/default/lib/supervisorring/ebin"]

  defp checkout_ebins(_), do: []

  defp at(node, function, arguments), do: :erpc.call(node, Member, function, arguments, 300_000)

  # ---- members ------------------------------------------------------------------------------

  defp up(names) do
    names
    |> Enum.map(&spawn_node/1)
    |> Enum.map(&Task.async(fn -> prepare(&1) end))
    |> Task.await_many(:infinity)
  end

  defp spawn_node(name) do
    node = :"peer_#{name}@127.0.0.1"
    elixir = to_string(:code.lib_dir(:elixir))
    ours = [System.fetch_env!("BENCH_DIR") <> "/ebin" | Process.get(:checkout_ebins)]
    others = Path.wildcard(System.fetch_env!("PEERS") <> "/ebin/*")
    paths = others ++ ours ++ [elixir <> "/ebin", elixir <> "/../logger/ebin"]

    Port.open(
      {:spawn_executable, System.find_executable("erl")},
      [:binary, :stderr_to_stdout, :hide,
       args:
         ["-noinput", "-name", to_string(node), "-setcookie", "peers", "-start_epmd", "false"] ++
           ["-kernel", "inet_dist_use_interface", "{127,0,0,1}"] ++
           Enum.flat_map(paths, &["-pa", &1])]
    )

    node
  end

  defp prepare(node) do
    true = wait(fn -> Node.connect(node) == true end)
    {:ok, _} = :erpc.call(node, :application, :ensure_all_started, [:elixir])
    Node.spawn(node, Member, :halt_with, [node()])
    at(node, :load_code, [])
    node
  end

  defp boot(library, node, others) do
    dir = Path.join(System.fetch_env!("BENCH_DIR"), "data-#{System.os_time()}")
    at(node, :boot, [library, others, dir])
  end

  defp ring(library, names) do
    nodes = up(names)

    Enum.reduce(nodes, [], fn node, others ->
      boot(library, node, others)
      ring = [node | others]
      for member <- ring, do: true = wait(fn -> at(member, :members, [library]) == length(ring) end)
      ring
    end)

    Process.sleep(500)
    nodes
  end

  defp kill(node) do
    pid = :erpc.call(node, :os, :getpid, [])
    begun = Member.now()
    System.cmd("kill", ["-KILL", to_string(pid)])
    begun
  catch
    _, _ -> :gone
  end

  defp wait(holds, until \\ Member.now() + 20_000) do
    cond do
      holds.() -> true
      Member.now() > until -> false
      true -> Process.sleep(2) && wait(holds, until)
    end
  end

  defp ids(nodes), do: Enum.flat_map(nodes, &at(&1, :copies, [])) |> Enum.map(&elem(&1, 0))
  defp all_run?(nodes, count), do: length(Enum.uniq(ids(nodes))) >= count
  defp since(begun), do: round(Member.now() - begun)

  # ---- rows ---------------------------------------------------------------------------------

  # Returns the starts per second. A start that fails invalidates the round.
  defp start(library, node, from, to, callers) do
    {started, nil, ms} = at(node, :starts, [library, from, to, callers, 60_000])
    round(started * 1000 / ms)
  end

  defp await_registered(library, nodes, count) do
    for node <- nodes, do: true = wait(fn -> at(node, :all_found?, [library, count]) end)
    Process.sleep(1000)
  end

  defp sum(nodes, function), do: Enum.sum(Enum.map(nodes, &at(&1, function, [])))
  defp memory_kib(nodes), do: {sum(nodes, :memory) / 1024, sum(nodes, :port_program_kib)}

  defp starts(library) do
    [a | _] = nodes = ring(library, [:a, :b, :c])
    {beams_before, programs_before} = memory_kib(nodes)
    one = start(library, a, 1, 2000, 1)
    sixteen = start(library, a, 2001, 4000, 16)
    await_registered(library, [a], 4000)
    {beams, programs} = memory_kib(nodes)
    {beams, programs} = {(beams - beams_before) / 4000, (programs - programs_before) / 4000}
    calls = calls(library, nodes, 1, "1 caller") ++ calls(library, nodes, 16, "16 callers")
    start(library, a, 4001, 8000, 16)

    [
      {"starts/s, 1 caller", one},
      {"starts/s, 16 callers", sixteen},
      {"starts/s with 8,000 running, 1 caller", start(library, a, 8001, 8500, 1)},
      {"starts/s with 8,000 running, 16 callers", start(library, a, 8501, 10_500, 16)},
      {"KiB per child", Float.round(beams + programs, 1)},
      {"KiB per child in ringnode alone", Float.round(programs, 1)} | calls
    ]
  end

  defp calls(library, [a | _] = nodes, callers, label) do
    pids = for node <- nodes, {_, pid} <- at(node, :copies, []), do: pid
    lookups = at(a, :lookups, [library, 4000, callers])
    ratio = at(a, :calls, [library, 4000, callers]) / at(a, :calls_by_pid, [pids, callers])
    [{"lookups/s, #{label}", lookups}, {"calls by id / by pid, #{label}", Float.round(ratio, 2)}]
  end

  defp kill_join_stop(library) do
    [a, b, c] = ring(library, [:a, :b, :c])
    start(library, a, 1, 1000, 4)
    await_registered(library, [a, b, c], 1000)
    failover = until_all_run([a, b], kill(c))
    Process.sleep(1500)

    [c] = up([:c])
    at(a, :hit, [library, 1000, 1, 1])
    begun = Member.now()
    boot(library, c, [a, b])
    join = round(settled([a, b, c]) - begun)
    moved = length(at(c, :copies, []))
    {_, failed, longest} = at(a, :stop_hitting, [])

    begun = Member.now()
    :erpc.cast(b, :init, :stop, [])
    stop = until_all_run([a, c], begun)

    [
      {"failover, ms", failover},
      {"graceful stop, ms", stop},
      {"graceful stop: old instances gone, ms", until_none_runs(b, begun)},
      {"join, ms", if(moved > 0, do: join, else: :none_move)},
      {"join: children moved", moved},
      {"join: longest call, ms", Float.round(longest / 1, 1)},
      {"join: failed calls", failed}
    ]
  end

  defp until_all_run(nodes, begun),
    do: if(wait(fn -> all_run?(nodes, 1000) end, begun + 5000), do: since(begun), else: :over_5_s)

  defp until_none_runs(node, begun) do
    true = wait(fn -> runs_none?(node) end)
    since(begun)
  end

  defp runs_none?(node) do
    at(node, :copies, []) == []
  catch
    _, _ -> true
  end

  # Returns the time after which no member's number of children changed for 1.5 s.
  defp settled(nodes, last \\ nil, since \\ 0) do
    counts = Enum.map(nodes, &length(at(&1, :copies, [])))
    now = Member.now()

    cond do
      counts != last -> settled(nodes, counts, now)
      now - since > 1500 -> since
      true -> Process.sleep(5) && settled(nodes, last, since)
    end
  end

  defp updates(library) do
    [a, b] = ring(library, [:a, :b])
    start(library, a, 1, 1000, 4)
    await_registered(library, [a, b], 1000)
    [c] = up([:c])

    lost_while(library, [a, b, c], "join", fn -> boot(library, c, [a, b]) end) ++
      lost_while(library, [a, c], "stop", fn -> :erpc.cast(b, :init, :stop, []) end)
  end

  defp lost_while(library, [a | _] = nodes, what, change) do
    for node <- Node.list(:connected), do: reset(node)
    at(a, :hit, [library, 1000, 8, 0])
    Process.sleep(300)
    change.()
    settled(nodes)
    true = wait(fn -> Node.list(:connected) -- nodes == [] end)
    {ok, failed, _} = at(a, :stop_hitting, [])
    counts = Enum.map(nodes, &at(&1, :hits, [7]))
    lost = ok - Enum.sum(Enum.map(counts, &elem(&1, 1)))
    marked = Enum.sum(Enum.map(counts, &elem(&1, 0)))

    # These two have no state handoff of their own, so there is none to measure.
    {lost, states} =
      if library in [:horde, :distributed_supervisor],
        do: {:no_handoff, :no_handoff},
        else: {lost, 1000 - marked}

    [
      {"#{what} under load: acknowledged updates", ok},
      {"#{what} under load: lost updates", lost},
      {"#{what} under load: lost states", states},
      {"#{what} under load: failed calls", failed}
    ]
  end

  # One that has no table yet is about to join.
  defp reset(node) do
    at(node, :mark, [7])
  catch
    _, _ -> :ok
  end
end

defmodule Peers.Report do
  @libraries ~w(ours earlier process_hub horde swarm distributed_supervisor)
  @groups ~w(starts moves updates)

  def main(names) do
    groups = String.split(System.get_env("ROWS", Enum.join(@groups, " ")))
    rounds = String.to_integer(System.get_env("ROUNDS", "5"))
    check_known(names, @libraries)
    check_known(groups, @groups)

    results =
      for round <- 1..rounds, group <- groups, name <- names,
          do: {name, measure(round, name, group)}

    figures = for {name, rows} <- results, {row, value} <- rows, do: {row, name, value}
    line(["median (range) of #{rounds}" | names])
    line(List.duplicate("---", length(names) + 1))

    for row <- Enum.uniq(Enum.map(figures, &elem(&1, 0))) do
      columns = for name <- names, do: for({^row, ^name, value} <- figures, do: value)
      line([row | Enum.map(columns, &cell(Enum.sort(&1), rounds))])
    end

    if List.keymember?(results, [], 1), do: System.halt(1)
  end

  defp check_known(words, known) do
    for word <- words, word not in known do
      IO.puts(:stderr, "#{word} is not one of: #{Enum.join(known, ", ")}")
      System.halt(2)
    end
  end

  defp measure(round, name, group) do
    {us, rows} = :timer.tc(fn -> Peers.Run.measure(name, group) end)
    IO.puts(:stderr, "round #{round}, #{name}, #{group} (#{div(us, 1_000_000)} s)")
    for {row, value} <- rows, do: IO.puts(:stderr, "  #{row}: #{value}")
    rows
  catch
    kind, why ->
      error = Exception.format(kind, why, __STACKTRACE__)
      IO.puts(:stderr, "round #{round}, #{name}, #{group} failed: #{error}")
      []
  end

  defp cell([], _), do: "failed"

  defp cell([least | _] = values, rounds) do
    range = if least != List.last(values), do: " (#{least}–#{List.last(values)})"
    failed = if length(values) < rounds, do: ", #{rounds - length(values)} failed"
    "#{Enum.at(values, div(length(values), 2))}#{range}#{failed}"
  end

  defp line(cells), do: IO.puts("| #{Enum.join(cells, " | ")} |")
end

Peers.Report.main(System.argv())
