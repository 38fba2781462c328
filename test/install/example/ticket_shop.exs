# Runs the tests of examples/ticket_shop, and then its release on three nodes. Customers buy
# through a kill and a rolling deploy that raises the price. Then the books have to balance. They
# have to balance again after a bad deploy, which an alert reveals and a restore undoes.
ExUnit.start(timeout: 1_200_000)

defmodule TicketShopClusterTest do
  use ExUnit.Case

  @root Path.expand("../../..", __DIR__)
  @outcomes %{"visa" => :paid, "declined" => :declined, nil => :expired}

  setup do
    dir = Path.join(System.tmp_dir!(), "ticket_shop_#{System.os_time()}")
    File.mkdir!(dir)
    on_exit(fn -> System.cmd("rm", ["-rf", dir]) end)
    on_exit(fn -> File.cd!(@root) end)
    File.cd!(dir)

    for file <- ~w(README.md mix.exs c_src config lib test),
        do: File.cp_r!(Path.join([@root, "examples/ticket_shop", file]), file)

    replace("mix.exs", "../..", @root)
    {:ok, _} = :net_kernel.start(name("test"), %{hidden: true, dist_listen: false})
    Node.set_cookie(:"#{Base.encode16(:crypto.strong_rand_bytes(16))}")
    :ets.new(:serving, [:named_table])
    :ets.new(:orders, [:named_table, :public])
    :ok
  end

  test "the shop sells each seat once through a kill and a deploy" do
    mix("test", "test --warnings-as-errors")
    mix("prod", "release --path v1")
    replace("lib/ticket_shop/order.ex", "@cents_per_seat 2500", "@cents_per_seat 3_000")
    mix("prod", "release --path v2")

    replace(
      "lib/ticket_shop/order.ex",
      "    cancel(:expiry)",
      "    cancel(:expiry)\n    Map.fetch!(order, :vat)"
    )

    mix("prod", "release --path bad")
    [before_kill, after_kill] = Regex.scan(~r/```elixir\n\K[^`]+/, File.read!("README.md"))

    [first, second, third] = start("v1", [1, 2, 3])
    customers = for customer <- 1..4, do: Task.async(fn -> keep_buying(customer, 0) end)
    await_orders()
    follow(before_kill)
    assert stop(first, "KILL") == 137
    await_orders()

    start("v2", [4])

    for {old, new} <- [{second, 5}, {third, 6}] do
      start("v2", [new])
      assert stop(old, "TERM") == 0
    end

    await_orders()
    follow(after_kill)
    Enum.each(customers, &send(&1.pid, :stop))
    Task.await_many(customers, 120_000)
    check_books()
    undo_a_bad_deploy()
    Enum.each(serving(), &stop(&1, "KILL"))
  end

  # ---- the bad deploy ---------------------------------------------------------------------------

  defp undo_a_bad_deploy do
    [node | _] = serving()
    customers = for customer <- 5..8, do: Task.async(fn -> keep_trying(node, customer, 0) end)
    await_orders()
    assert {_, 0} = ringnode(node, "backup shop.backup")

    {:ok, socket} = :gen_tcp.listen(0, ip: :loopback)
    {:ok, port} = :inet.port(socket)
    :gen_tcp.close(socket)
    [config] = Path.wildcard("bad/releases/*/runtime.exs")
    File.write!(config, ~s(config :supervisorring, http: "127.0.0.1:#{port}"), [:append])
    [canary] = start("bad", [7])
    eventually(fn -> assert metrics(port) =~ ~r/failure_info.*crashed: .*vat/ end)

    if System.find_executable("promtool") || System.get_env("REQUIRE_TEST_TOOLS"),
      do: check_alert(metrics(port))

    assert stop(canary, "TERM") == 0

    assert {said, 0} = ringnode(node, "restore --exact shop.backup")
    assert said =~ ~r/removed \d+ states/
    await_orders()
    Enum.each(customers, &send(&1.pid, :stop))
    Task.await_many(customers, 120_000)

    eventually(
      fn -> check_seats(for {id, _, _} <- :ets.tab2list(:orders), do: call(:order, [id])) end,
      100
    )
  end

  # Payments crash on the canary, and the restore makes orders vanish.
  defp keep_trying(node, customer, round) do
    id = "#{customer}-#{round}"
    :rpc.call(node, TicketShop, :place, [id, "late-#{rem(round, 30)}", 1])
    :ets.insert(:orders, {id, "visa", 1})

    receive do
      :stop -> :ok
    after
      200 ->
        :rpc.call(node, TicketShop, :pay, ["#{customer}-#{round - 2}", "visa"])
        keep_trying(node, customer, round + 1)
    end
  end

  defp metrics(port) do
    {:ok, _} = Application.ensure_all_started(:inets)
    {:ok, {_, _, body}} = :httpc.request(~c"http://127.0.0.1:#{port}/metrics")
    to_string(body)
  end

  # Prometheus evaluates the shipped rules as if it had scraped these metrics for two minutes.
  defp check_alert(metrics) do
    [_, count] = Regex.run(~r/servers_failing.*Orders"} (\d+)/, metrics)
    [_, text] = Regex.run(~r/failure_info.*text="(.*)"}/, metrics)

    series =
      for [_, name, labels, value] <- Regex.scan(~r/^(\w+fail\w+){(.*)} (\d+)$/m, metrics),
          do:
            ~s({series: #{inspect(~s(#{name}{instance="canary",#{labels}}))}, values: #{value}+0x2})

    File.write!("alerts_test.yml", """
    rule_files: [#{@root}/priv/monitoring/alerts.yml]
    tests:
      - interval: 1m
        input_series: [#{Enum.join(series, ", ")}]
        alert_rule_test:
          - alertname: ServersFailing
            eval_time: 2m
            exp_alerts:
              - exp_labels: {instance: canary, supervisor: Elixir.TicketShop.Orders}
                exp_annotations:
                  summary: "#{count} servers of Elixir.TicketShop.Orders fail on canary; #{text}."
                  action: ringnode status names them. If a deploy has caused this, roll it back.
    """)

    assert {_, 0} = System.cmd("promtool", ~w(test rules alerts_test.yml), stderr_to_stdout: true)
  end

  # ---- the project ------------------------------------------------------------------------------

  defp replace(file, old, new) do
    assert File.read!(file) =~ old
    File.write!(file, String.replace(File.read!(file), old, new))
  end

  # The environments share a build folder, so that the dependency and the C++ compile only once.
  defp mix(environment, command) do
    env = [{"MIX_ENV", environment}, {"MIX_BUILD_PATH", Path.expand("_build")}]
    {output, status} = System.cmd("mix", String.split(command), env: env, stderr_to_stdout: true)
    assert status == 0 and not (output =~ "[error]"), output
  end

  defp follow([block]) do
    for line <- String.split(block, "\n", trim: true) do
      [code, result] = String.split(line, "  # => ")
      eventually(fn -> assert inspect(elem(call(Code, :eval_string, [code]), 0)) == result end)
    end
  end

  # ---- the nodes --------------------------------------------------------------------------------

  defp name(suffix), do: :"shop_#{System.pid()}_#{suffix}@127.0.0.1"

  # Connects new nodes as a cluster library would, and sends them requests once they are ready.
  defp start(release, numbers) do
    nodes = Enum.map(numbers, &name/1)
    started = for node <- nodes, do: {node, boot(release, node)}
    seed = hd(serving() ++ nodes)
    for node <- nodes, do: eventually(fn -> assert connect(node, seed) == true end)
    for node <- nodes, do: eventually(fn -> assert %{active: 3} = supervisors(node) end)
    if serving() == [], do: assert({_, 0} = ringnode(seed, "bootstrap"))
    for node <- nodes, do: eventually(fn -> assert {_, 0} = ringnode(node, "ready") end)
    :ets.insert(:serving, started)
    nodes
  end

  defp connect(node, seed), do: :rpc.call(node, :net_kernel, :connect_node, [seed])
  defp supervisors(node), do: :rpc.call(node, Supervisor, :count_children, [TicketShop.Supervisor])

  defp ringnode(node, command) do
    options = [env: [{"RELEASE_COOKIE", "#{Node.get_cookie()}"}], stderr_to_stdout: true]
    System.cmd(Path.join(@root, "priv/ringnode"), ~w(#{command} --name #{node}), options)
  end

  # Each node has a folder of its own, logs to our output, and dies with this VM.
  defp boot(release, node) do
    File.mkdir!("#{node}")

    command = """
    cd #{node}
    export HOME="$PWD" DATA_DIR="$PWD/data" RELEASE_TMP="$PWD" RELEASE_DISTRIBUTION=name
    export RELEASE_NODE=#{node} RELEASE_COOKIE=#{Node.get_cookie()}
    exec setpriv --pdeathsig KILL ../#{release}/bin/ticket_shop start </dev/null
    """

    Port.open({:spawn_executable, "/bin/sh"}, [:exit_status, :nouse_stdio, args: ["-ec", command]])
  end

  defp stop(node, signal) do
    [{^node, port}] = :ets.take(:serving, node)
    {:os_pid, pid} = Port.info(port, :os_pid)
    {_, 0} = System.shell("kill -#{signal} #{pid}")
    assert_receive {^port, {:exit_status, status}}, 120_000
    status
  end

  defp serving, do: for({node, _port} <- :ets.tab2list(:serving), do: node)

  # A request is repeated only if it timed out, or if its own node was taken away.
  defp call(module \\ TicketShop, function, args) do
    node = Enum.random(serving())

    with {:badrpc, reason} <- :rpc.call(node, module, function, args) do
      assert node not in serving() or match?({:EXIT, {:timeout, _}}, reason), inspect(reason)
      IO.puts("repeating #{function}: #{inspect(reason)}")
      call(module, function, args)
    end
  end

  defp eventually(assertion, tries \\ 1200) do
    assertion.()
  rescue
    error in ExUnit.AssertionError ->
      if tries == 0, do: reraise(error, __STACKTRACE__)
      Process.sleep(100)
      eventually(assertion, tries - 1)
  end

  # ---- the customers ----------------------------------------------------------------------------

  # A customer does not wait for payments and expiries, so some are under way at any moment.
  defp keep_buying(customer, round) do
    id = "#{customer}-#{round}"
    card = Enum.at(Map.keys(@outcomes), rem(customer + round, 3))
    call(:place, [id, "show-#{div(round, 10)}", customer, if(card, do: 3_600_000, else: 1000)])
    eventually(fn -> assert call(:order, [id]).status != :placed end)
    if card, do: call(:pay, [id, card])
    :ets.insert(:orders, {id, card, customer})

    receive do
      :stop -> :ok
    after
      100 -> keep_buying(customer, round + 1)
    end
  end

  defp await_orders do
    wanted = :ets.info(:orders, :size) + 30
    eventually(fn -> assert :ets.info(:orders, :size) >= wanted end)
  end

  defp check_books do
    orders = Enum.map(:ets.tab2list(:orders), &settled/1)
    eventually(fn -> check_seats(orders) end)

    prices = for %{status: :paid} = order <- orders, do: div(order.cents, length(order.seats))
    assert MapSet.new(prices) == MapSet.new([2500, 3000])
    IO.inspect(Enum.frequencies_by(orders, & &1.status), label: "orders")
  end

  defp check_seats(orders) do
    for {show, of_show} <- Enum.group_by(orders, & &1.show), show != nil do
      sold = Enum.flat_map(of_show, & &1.seats)
      assert sold == Enum.uniq(sold)
      assert call(:available, [show]) == 50 - length(sold)
    end
  end

  defp settled({id, card, count}) do
    eventually(fn -> assert call(:order, [id]).status in [@outcomes[card], :sold_out] end)
    order = call(:order, [id])
    payment = call(Supervisorring, :call, [TicketShop.Payments, id, :get])
    expected = if order.status == :paid, do: {count, order.cents}, else: {0, 0}
    assert {length(order.seats), payment.charged} == expected
    order
  end
end
