# The recipes of the manual, with their own code, through a crash of all three nodes.
Code.require_file("member.exs", __DIR__)

defmodule RecipesTest do
  use ExUnit.Case

  @modules [
    {"servers/recipes.md", ~w(Renderer Video Session Door SavedDoor)},
    {"migrate/horde.md", ~w(ImportedAccount)},
    {"servers/rows.md", ~w(Sales)},
    {"servers/slow-services.md", ~w(Gateway Order Payment)}
  ]
  @supervisors [
    {Videos, Video},
    {Sessions, Session},
    {Doors, SavedDoor},
    {Accounts, ImportedAccount},
    {AllSales, Sales},
    {Payments, Payment},
    {Orders, Order}
  ]
  @settings ~w(-hidden -supervisorring partitions quorum -supervisorring cluster_size 3)c
  @ids Enum.map(1..9, &"id-#{&1}")
  @day :timer.hours(24)

  setup do
    dir = Path.join(System.tmp_dir!(), "recipes_#{System.pid()}")
    File.mkdir_p!(dir)
    System.at_exit(fn _status -> File.rm_rf!(dir) end)
    %{dir: dir, code: Enum.flat_map(@modules, &compile/1)}
  end

  test "each recipe survives a restart of all nodes", %{dir: dir, code: code} do
    for id <- @ids, do: File.write!(Path.join(dir, "#{id}.balance"), "500")
    [%{node: node} | _] = members = start(dir, code)

    for id <- @ids do
      assert call(node, Accounts, id, :balance) == 500
      assert call(node, Videos, {:cancelled, id}, {:render, 600}) == :ok
      assert call(node, Videos, {:cancelled, id}, :cancel) == :ok
      for buyer <- ~w(ada ben cleo), do: assert(call(node, AllSales, id, {:add, buyer}) == :ok)
      assert call(node, Sessions, {:lasting, id}, {:log_in, "ada", @day}) == :ok
      assert call(node, Doors, {:lasting, id}, {:open, @day}) == :ok
      assert call(node, Orders, {:waiting, id}, {:pay, "down"}) == :ok
    end

    # This work is under way when the nodes stop.
    for id <- @ids do
      assert call(node, Videos, id, {:render, 2}) == :ok
      assert call(node, Sessions, id, {:log_in, "bob", 2_000}) == :ok
      assert call(node, Doors, id, {:open, 2_000}) == :ok
      assert call(node, Orders, id, {:pay, "visa"}) == :ok
    end

    stop(members)
    for id <- @ids, do: File.rm!(Path.join(dir, "#{id}.balance"))
    members = start(dir, code)

    for id <- @ids do
      assert call(node, Accounts, id, :balance) == 500
      assert call(node, Videos, {:cancelled, id}, :status) == :cancelled
      assert call(node, AllSales, id, {:page, nil}) == [{2, "ben"}, {3, "cleo"}]
      assert call(node, Sessions, {:lasting, id}, :user) == "ada"
      assert call(node, Doors, {:lasting, id}, :get) == {:open, 1}
      assert call(node, Orders, {:waiting, id}, :status) == :paying
    end

    # A listing activates no server, so the timers and messages have to.
    await(node, Videos, for(id <- @ids, do: {id, {:done, "2.mp4"}}))
    await(node, Sessions, [])
    await(node, Doors, for(id <- @ids, do: {id, {:locked, 1}}))
    await(node, Orders, for(id <- @ids, do: {id, %{id: id, cents: 5000, status: :paid}}))
    await(node, Payments, [])
    stop(members)
  end

  defp compile({page, names}) do
    guide = File.read!(Path.expand("../../../../guides/#{page}", __DIR__))
    source = Enum.map_join(names, "\n", &Regex.run(~r/^defmodule #{&1} do.*?^end$/ms, guide))
    Code.compile_string(source, page)
  end

  defp start(dir, code) do
    names = for number <- 1..3, do: "recipes_#{number}"
    options = [app: :supervisorring, args: @settings, join: Enum.map(names, &Ringnode.node_name/1)]

    names
    |> Enum.map(&Task.async(fn -> &1 |> Member.start(dir, options) |> deploy(dir, code) end))
    |> Task.await_many(120_000)
  end

  defp deploy(%{node: node} = member, dir, code) do
    Member.call(node, File, :cd!, [dir])
    for {module, beam} <- code, do: Member.call(node, :code, :load_binary, [module, ~c"", beam])

    for {name, module} <- @supervisors do
      spec = Supervisorring.child_spec(name: name, on_demand: module)
      {:ok, _} = Member.call(node, :supervisor, :start_child, [:kernel_safe_sup, spec])
    end

    member
  end

  defp stop(members) do
    for %{node: node} <- members, do: Node.monitor(node, true)
    for %{node: node} <- members, do: :erpc.cast(node, :erlang, :halt, [137])
    for %{node: node} <- members, do: assert_receive({:nodedown, ^node})
  end

  defp call(node, supervisor, id, request),
    do: :erpc.call(node, Supervisorring, :call, [supervisor, id, request, 60_000])

  # It leaves out the ids that are tuples, whose states stay as they are.
  defp await(node, supervisor, expected) do
    Ringnode.wait(fn ->
      stream = Member.call(node, Supervisorring, :stored, [supervisor])
      states = node |> Member.call(Enum, :sort, [stream]) |> Enum.filter(&(elem(&1, 0) in @ids))
      states == expected or {supervisor, states}
    end)
  end
end
