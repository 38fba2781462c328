defmodule Chaos.Clients do
  @moduledoc """
  An Elixir client and a C++ client for the class `lasting`. They reach all members, and begin with
  one that the fault is going to hit.
  """
  alias Chaos.{Await, Cluster, Member, Pulses}

  @beam :s

  @spec nodes(map()) :: [atom()]
  def nodes(plan), do: if(plan[:class] == :lasting, do: [@beam], else: [])

  @spec start(map()) :: term()
  def start(%{class: :lasting, rounds: [%{events: [event | _]}]} = plan) do
    hit = Enum.sort(event.members, :desc)
    names = Enum.map(Enum.uniq(hit ++ plan.members), &Member.node_name/1)

    settings = [program: false, members: names]
    Cluster.start(Map.merge(plan, %{settings: settings, client: true}), @beam, plan.build, [])

    program = {:spawn_executable, System.fetch_env!("CHAOS_CLIENT")}
    options = [:binary, :exit_status, line: 8192, args: Enum.map(names, &to_string/1)]
    Process.put(__MODULE__, Port.open(program, options))

    expect_replies(plan.members, 15_000)
  end

  def start(_plan), do: :ok

  @doc "Expects that both reach the pulse of each member, by default at the first attempt."
  @spec expect_replies([atom()], non_neg_integer()) :: term()
  def expect_replies(members, limit_ms \\ 0) do
    for id <- Enum.map(members, &Pulses.id/1) do
      Await.expect(limit_ms, "the Elixir client is served", fn -> Pulses.call(@beam, id, :save) end)
      Await.expect(limit_ms, "the C++ client is served", fn -> call_from_cpp(id) end)
    end
  end

  defp call_from_cpp(id) do
    port = Process.get(__MODULE__)
    Port.command(port, "#{id}\n")

    receive do
      {^port, {:data, {:eol, "ok"}}} -> :ok
      {^port, other} -> other
    end
  end
end
