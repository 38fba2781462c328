defmodule Chaos.Clients do
  @moduledoc """
  An Elixir client and a C++ client for the class `lasting`. They reach all members, and begin with
  one that the fault is going to hit. The general class has `Chaos.ClientLoad` instead.
  """
  alias Chaos.{Await, Member, Pulses}

  @beam :s

  @spec nodes(map()) :: [atom()]
  def nodes(plan), do: if(plan[:class] == :lasting, do: [@beam], else: [])

  @spec start(map(), [atom()]) :: term()
  def start(%{class: :lasting, rounds: [%{events: [event | _]}]} = plan, _everyone) do
    members = Enum.uniq(Enum.sort(event.members, :desc) ++ plan.members)
    Chaos.General.Setup.start_client(plan, @beam, members)
    Process.put(__MODULE__, open_cpp(Enum.map(members, &Member.node_name/1)))
    expect_replies(plan.members, 15_000)
  end

  def start(%{test: :chaos} = plan, everyone) when not is_map_key(plan, :class),
    do: Chaos.ClientLoad.start(plan, everyone)

  def start(_plan, _everyone), do: :ok

  @spec open_cpp([node()]) :: port()
  def open_cpp(members) do
    options = [:binary, :exit_status, packet: 4, args: Enum.map(members, &to_string/1)]
    Port.open({:spawn_executable, System.fetch_env!("CHAOS_CLIENT")}, options)
  end

  @doc "Sends a command of `client.cpp`, and returns its result."
  @spec ask_cpp(port(), tuple()) :: term()
  def ask_cpp(port, command) do
    Port.command(port, :erlang.term_to_binary(command))

    receive do
      {^port, {:data, result}} -> :erlang.binary_to_term(result)
      {^port, {:exit_status, status}} -> raise "the C++ client exited with #{status}"
    end
  end

  @doc "Expects that both reach the pulse of each member, by default at the first attempt."
  @spec expect_replies([atom()], non_neg_integer()) :: term()
  def expect_replies(members, limit_ms \\ 0) do
    for id <- Enum.map(members, &Pulses.id/1) do
      Await.within(limit_ms, "the Elixir client is served", fn -> Pulses.call(@beam, id, :save) end)
      Await.within(limit_ms, "the C++ client is served", fn -> call_from_cpp(id) end)
    end
  end

  defp call_from_cpp(id), do: ask_cpp(Process.get(__MODULE__), {:call, :"Elixir.Pulses", id, :save})
end
