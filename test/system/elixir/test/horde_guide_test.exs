# What guides/migrate/horde.md says of three nodes.
Code.require_file("member.exs", __DIR__)

defmodule HordeGuideTest do
  use ExUnit.Case
  import Member, only: [call: 4]

  setup %{line: line} do
    dir = Path.join(System.tmp_dir!(), "horde_#{System.pid()}_#{line}")
    File.mkdir_p!(dir)
    System.at_exit(fn _status -> File.rm_rf!(dir) end)
    guide = File.read!(Path.expand("../../../../guides/migrate/horde.md", __DIR__))
    [code] = Regex.run(~r/^defmodule Lobby.*?^Supervisor.start_link.*?$/ms, guide)
    options = [app: :supervisorring, args: [~c"-hidden"]]
    first = Member.start("h#{line}_1", dir, options)
    others = for n <- 2..3, do: Member.start("h#{line}_#{n}", dir, [join: [first.node]] ++ options)
    on_exit(fn -> Enum.each([first | others], &Member.stop(&1.peer)) end)
    for %{node: node} <- [first | others], do: eval(node, code <> "|> elem(1) |> Process.unlink()")
    Ringnode.wait(fn -> length(Enum.uniq_by(1..60, &ring(first.node, :find, [&1]))) == 3 end)
    %{node: first.node, victim: hd(others)}
  end

  defp eval(node, code), do: call(node, Code, :eval_string, [code])
  defp ring(node, function, args), do: call(node, Supervisorring, function, [Lobbies | args])

  test "local names follow a failover, and temporary children do not", context do
    %{node: node, victim: victim} = context
    for id <- 1..30, do: {:ok, _} = ring(node, :start_child, [{Lobby, id}])
    assert length(ring(node, :which_children, [])) == 30
    local = call(node, Supervisor, :which_children, [Lobbies])
    assert Enum.uniq(for {_, pid, _, _} <- local, do: node(pid)) == [node]

    [lost, kept | _] = Enum.filter(31..200, &(ring(node, :find, [&1]) == victim.node))

    for {id, restart} <- [{lost, :temporary}, {kept, :transient}] do
      spec = %{id: id, start: {Lobby, :start_link, [id]}, restart: restart}
      {:ok, _} = ring(node, :start_child, [spec])
    end

    :erpc.cast(victim.node, :erlang, :halt, [137])
    Ringnode.wait(fn -> ring(node, :find, [kept]) != victim.node end)

    for id <- [kept | Enum.to_list(1..30)],
        do: Ringnode.wait(fn -> :rpc.call(node, Lobby, :scores, [id]) == {:ok, []} end)

    assert call(node, Lobby, :scores, [lost]) == {:error, :not_running}
  end

  test ":ignore keeps the id, and what Horde alone has is refused", %{node: node} do
    ignored = %{id: 1, start: {Function, :identity, [:ignore]}}
    assert ring(node, :start_child, [ignored]) == {:ok, :undefined}
    assert ring(node, :start_child, [{Lobby, 1}]) == {:error, :already_present}

    stopped = %{id: 2, start: {Function, :identity, [{:error, :no_row}]}}
    assert {:error, _} = ring(node, :start_child, [stopped])
    assert {:ok, _} = ring(node, :start_child, [{Lobby, 2}])

    options = [name: Extra, extra_arguments: [1]]
    assert inspect(:rpc.call(node, Supervisorring, :start_link, [options])) =~ "unknown_options"

    assert_raise ErlangError, ~r/cannot have a value/, fn ->
      Agent.start_link(Map, :new, [], name: {:via, Supervisorring, {Lobbies, 3, :value}})
    end
  end
end
