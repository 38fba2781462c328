defmodule Chaos.Archive do
  @moduledoc """
  The passivated servers that make a store large. Their ids go from 1 to the plan's `states`, and
  each has its id as its only value. Nobody calls them until the end of the run, so no write can
  repair a member's copy.
  """
  alias Chaos.{Await, Cluster, Journal}

  @supervisor DemandOnAll
  @sample 100

  @spec supervisors(map()) :: [atom()]
  def supervisors(plan), do: if(plan.states > 0, do: [@supervisor], else: [])

  @doc "Stores the states by restoring a backup of version 1."
  @spec fill(map(), atom()) :: :ok
  def fill(%{states: 0}, _member), do: :ok

  def fill(plan, member) do
    pages = for ids <- Stream.chunk_every(1..plan.states, 2000), do: Enum.map(ids, &entry/1)
    body = Enum.map([{:supervisorring_backup, 1} | pages], &frame/1)
    File.write!("backup", [body, frame({:end, 1, :crypto.hash(:sha256, body)})])

    Await.copied(plan, "the backup is restored", fn ->
      Cluster.command(plan.initial_build, member, ~w(restore backup))
    end)

    File.rm!("backup")
  end

  @doc "Records how many ids the member does not list, and which of a sample have another state."
  @spec audit(map(), atom()) :: :ok
  def audit(%{states: 0}, _member), do: :ok

  def audit(plan, member) do
    findings =
      Await.copied(plan, "the stored states are read", fn ->
        Cluster.call(member, __MODULE__, :findings, [plan.states], Await.copy_limit_ms(plan))
      end)

    Journal.record(:audit, [member: member] ++ findings)
  end

  @doc "Runs on the member."
  @spec findings(pos_integer()) :: {:ok, [missing: non_neg_integer(), wrong: [tuple()]]}
  def findings(count) do
    listed = MapSet.new(Supervisorring.stored_ids(@supervisor))

    wrong =
      for id <- count..1//-max(1, div(count, @sample)),
          values = Supervisorring.call(@supervisor, id, :values),
          values != [id],
          do: {id, values}

    {:ok, missing: Enum.count(1..count, &(&1 not in listed)), wrong: wrong}
  end

  defp entry(id), do: {:state, {@supervisor, id}, {:"$server", 1, 1, %{values: [id]}, 0, %{}}}

  defp frame(term) do
    bytes = :erlang.term_to_binary(term)
    [<<byte_size(bytes)::32>>, bytes]
  end
end
