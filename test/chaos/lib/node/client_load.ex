defmodule Chaos.ClientLoad do
  @moduledoc """
  The callers that are no members: an Elixir client and two C++ clients, which reach all members.
  Each makes two casts and a third request, again and again, for `Chaos.Check.Order`.
  """
  alias Chaos.{Await, Clients, Cluster, Journal, Ledger, Member}

  @node :"client@127.0.0.1"
  @served "clients_are_served"
  @gap_ms 100

  @doc "Starts them in a BEAM of their own, and returns when both kinds have been served."
  @spec start(map(), [atom()]) :: :ok
  def start(plan, members) do
    command =
      ~w(erl -noinput +S 1 -name #{@node} -dist_listen false -start_epmd false -pz) ++
        Cluster.code_paths([Cluster.ebin(plan.build)]) ++
        ~w(-s #{__MODULE__} main) ++ Enum.map(members, &to_string/1)

    Cluster.launch(plan, @node, command)

    Await.within(60_000, "the clients are served", fn ->
      if File.exists?(@served), do: :ok, else: :starting
    end)
  end

  # The BEAM halts if this fails.
  @spec main([atom()]) :: no_return()
  def main(members) do
    plan = "plan" |> File.read!() |> :erlang.binary_to_term()
    children = Enum.filter(plan.children, &(&1.writers == :all))
    names = Enum.map(members, &Member.node_name/1)
    Application.put_all_env([supervisorring: [program: false, members: names]], persistent: true)
    {:ok, _} = Application.ensure_all_started(:supervisorring, :permanent)

    child = hd(plan.children)

    for client <- [:elixir, Clients.open_cpp(names)] do
      Await.within(0, "a new client is served", fn ->
        with {:state, _, _} <- request(client, :call, child, :read), do: :ok
      end)
    end

    File.touch!(@served)

    for _ <- 1..2, do: spawn_link(fn -> repeat(children, Clients.open_cpp(names)) end)
    repeat(children, :elixir)
  end

  defp repeat(children, client) do
    for child <- Enum.take_random(children, 1) do
      if client == :elixir,
        do: spawn_link(fn -> stream(client, child, [:cast, :async_cast]) end),
        else: stream(client, child, [:cast])
    end

    Process.sleep(@gap_ms)
    repeat(children, client)
  end

  defp stream(client, child, casts) do
    member = if client == :elixir, do: :elixir_client, else: :cpp_client
    caller = [id: child.id, member: member, caller: make_ref()]

    for name <- [Enum.random(casts), Enum.random(casts), Enum.random([:call | casts])] do
      {value, began} = {Chaos.Load.unique(), Journal.now()}
      result = request(client, name, child, {:append, value})

      Journal.record(
        :client_request,
        [name: name, value: value, began: began] ++ caller ++ failure(result)
      )

      Process.sleep(Enum.random([0, 0, 2, 30]))
    end
  end

  defp failure({:exit, reason}), do: [failure: reason]
  defp failure(_result), do: []

  defp request(:elixir, _name, child, :read), do: Chaos.Operation.run(:read, child, nil, 5000)

  defp request(:elixir, name, child, {:append, value}),
    do: Chaos.Operation.run(name, child, value, 5000)

  defp request(port, name, child, request),
    do: Clients.ask_cpp(port, {name, child.supervisor, child.id, message(name, child, request)})

  defp message(_name, %{on_demand: true}, request), do: request
  defp message(:call, _child, request), do: Ledger.call_message(request)
  defp message(:cast, _child, request), do: Ledger.cast_message(request)
end
