defmodule Chaos.Archive do
  @moduledoc """
  The passivated servers that make a store large. Their ids go from 1 to the plan's `states`, and
  each has its id as its only value. Nobody calls them until the end of the run, so no write can
  repair a member's copy. One more is stored for each `comeback`, which deletes it.
  """
  alias Chaos.{Await, Cluster, Journal, Round}

  @supervisor DemandOnAll
  @sample 100

  @spec supervisors(map()) :: [atom()]
  def supervisors(plan), do: if(plan.states > 0, do: [@supervisor], else: [])

  @doc "Stores the states by restoring a backup."
  @spec fill(map(), atom()) :: :ok
  def fill(%{states: 0}, _member), do: :ok

  def fill(plan, member) do
    ids = Stream.concat(1..plan.states, doomed(plan, plan.rounds))
    write_backup("backup", @supervisor, Stream.map(ids, &{&1, %{values: [&1]}}))

    Await.copied(plan, "the backup is restored", fn ->
      Cluster.command(plan.initial_build, member, ~w(restore backup))
    end)

    File.rm!("backup")
  end

  @doc "Writes a backup of version 1 with the servers, which are pairs of an id and a state."
  @spec write_backup(Path.t(), atom(), Enumerable.t()) :: :ok
  def write_backup(path, supervisor, servers) do
    pages = servers |> Stream.map(&entry(supervisor, &1)) |> Enum.chunk_every(2000)
    body = Enum.map([{:supervisorring_backup, 1} | pages], &frame/1)
    File.write!(path, [body, frame({:end, 1, :crypto.hash(:sha256, body)})])
  end

  @doc "Deletes the state that was stored for the round. Returns `:ok`, or what went wrong."
  @spec delete(map(), struct(), atom()) :: term()
  def delete(%{states: 0}, _round, _member), do: :ok

  def delete(plan, round, member) do
    arguments = [@supervisor | doomed(plan, [round])]

    with {:error, :not_found} <- Cluster.call(member, Supervisorring, :remove_child, arguments),
         do: :ok
  end

  @doc "Records how many ids the member does not list, and which of a sample have another state."
  @spec audit(map(), atom()) :: :ok
  def audit(%{states: 0}, _member), do: :ok

  def audit(plan, member) do
    findings =
      Await.copied(plan, "the stored states are read", fn ->
        Cluster.call(member, __MODULE__, :findings, [plan.states])
      end)

    Journal.record(:audit, [member: member] ++ findings)
  end

  @doc "Runs on the member."
  @spec findings(pos_integer()) ::
          {:ok, [missing: non_neg_integer(), wrong: [tuple()], returned: [integer()]]}
  def findings(count) do
    listed = MapSet.new(Supervisorring.stored_ids(@supervisor))

    wrong =
      for id <- count..1//-max(1, div(count, @sample)),
          values = Supervisorring.call(@supervisor, id, :values),
          values != [id],
          do: {id, values}

    returned = Enum.filter(listed, &(is_integer(&1) and &1 > count))
    {:ok, missing: Enum.count(1..count, &(&1 not in listed)), wrong: wrong, returned: returned}
  end

  defp doomed(plan, rounds) do
    for {planned, id} <- Enum.with_index(plan.rounds, plan.states + 1),
        Round.has?(planned, [:comeback]) and Enum.any?(rounds, &(&1.events == planned.events)),
        do: id
  end

  defp entry(supervisor, {id, state}),
    do: {:state, {supervisor, id}, {:"$server", 1, 1, state, 0, %{}}}

  defp frame(term) do
    bytes = :erlang.term_to_binary(term)
    [<<byte_size(bytes)::32>>, bytes]
  end
end
