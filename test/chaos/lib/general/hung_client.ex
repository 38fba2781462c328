defmodule Chaos.HungClient do
  @moduledoc """
  A client that has called servers on the BEAM members, and then hangs. They send it
  messages until their connections to it are congested, and only then are its servers passivated.
  """
  alias Chaos.{Await, Cluster, Member}

  @passivate_ms 3000

  @spec supervisors(map()) :: [{module(), keyword()}]
  def supervisors(plan) do
    options = [
      name: Sessions,
      members: :beam,
      on_demand: Chaos.Account,
      passivate_after: @passivate_ms
    ]

    if plan[:class] == :isolation, do: [{Supervisorring, options}], else: []
  end

  @spec hang(map(), atom()) :: :ok
  def hang(plan, client) do
    Chaos.General.Setup.start_client(plan, client, plan.members)
    read = fn -> Cluster.call(client, __MODULE__, :read, []) end
    for _ <- 1..3, do: Await.until("the client is served", read)
    Process.sleep(300)
    Cluster.signal([client], "STOP")
    feeds = for member <- plan.members, Member.beam?(member), do: congest(member, client)
    Process.put(__MODULE__, feeds)
    Process.sleep(@passivate_ms)
  end

  @spec kill(atom()) :: :ok
  def kill(client) do
    for feed <- Process.delete(__MODULE__), do: Process.exit(feed, :kill)
    Cluster.stop([client], :kill)
    Await.exited([client])
  end

  @spec read() :: :ok
  def read, do: Enum.each(1..8, &Supervisorring.call(Sessions, &1, :values))

  @spec feed(node(), binary()) :: no_return()
  def feed(node, message) do
    send({:subscriber, node}, message)
    feed(node, message)
  end

  defp congest(member, client) do
    arguments = [Member.node_name(client), :binary.copy("x", 100_000)]
    feed = Node.spawn(Member.node_name(member), __MODULE__, :feed, arguments)

    Await.until("the connection to the client is congested", fn ->
      Process.sleep(300)
      with {:status, :suspended} <- Cluster.call(member, Process, :info, [feed, :status]), do: :ok
    end)

    feed
  end
end
