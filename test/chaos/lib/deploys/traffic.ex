defmodule Chaos.Deploys.Traffic do
  @moduledoc """
  The load balancer and its callers. Each caller increments counters of its own through any ready
  BEAM node, with the default timeout and no retry. A tenth of its calls go to any stored server,
  and the others to a few busy ones.
  """
  alias Chaos.{Await, Callers}
  alias Chaos.Deploys.Tally

  @callers 8
  @busy_ids 8
  @gaps_ms 1..160

  @typedoc "A call has `:failed` if its node stayed, and was `:cut_off` if that got a signal."
  @type outcome :: {:ok, ms :: integer()} | {:failed | :cut_off | :wrong, String.t()}

  @doc "Creates the tables of ready nodes and of tallies."
  @spec create() :: :ok
  def create, do: Enum.each([__MODULE__, Tally], &:ets.new(&1, [:named_table, :public]))

  @spec add(node()) :: true
  def add(node), do: :ets.insert(__MODULE__, {node})

  @spec remove(node()) :: true
  def remove(node), do: :ets.delete(__MODULE__, node)

  @doc "Runs the function under load, and returns its result with the outcomes of the calls."
  @spec during(map(), (() -> term())) :: {term(), [outcome()]}
  def during(plan, function) do
    pick = &Enum.random(if :rand.uniform(10) == 1, do: &1, else: busy(&1))
    steps = for ids <- ids_by_caller(plan), do: fn -> call(pick.(ids), :increment) end
    {result, outcomes} = Callers.during(node(), steps, @gaps_ms, function)
    {result, List.flatten(outcomes)}
  end

  @doc "Increments the `:busy` counters, or reads `:all`. Returns each caller's first wrong reply."
  @spec sweep(map(), :busy | :all) :: [outcome()]
  def sweep(plan, scope) do
    for ids <- ids_by_caller(plan) do
      {ids, request} = if scope == :busy, do: {busy(ids), :increment}, else: {ids, :get}
      wrong = ids |> Stream.map(&insist(&1, request)) |> Stream.filter(&match?({:wrong, _}, &1))
      Task.async(Enum, :take, [wrong, 1])
    end
    |> Task.await_many(:infinity)
    |> Enum.concat()
  end

  defp insist(id, request) do
    Await.within(0, "a settled ring answers", fn ->
      with [{verdict, _} = outcome] when verdict in [:ok, :wrong] <- call(id, request),
           do: {:ok, outcome}
    end)
  end

  defp ids_by_caller(plan),
    do: for(first <- 1..min(@callers, plan.states), do: first..plan.states//@callers)

  defp busy(ids), do: Enum.take(ids, @busy_ids)

  # There is no outcome while no node is ready.
  defp call(id, request) do
    for {node} <- Enum.take_random(:ets.tab2list(__MODULE__), 1) do
      [{^id, tally}] = with [] <- :ets.lookup(Tally, id), do: [{id, Tally.new(id)}]
      {outcome, tally} = call_through(node, tally, id, request)
      :ets.insert(Tally, {id, tally})
      outcome
    end
  end

  defp call_through(node, tally, id, request) do
    began = now()

    try do
      :erpc.call(node, Supervisorring, :call, [Pages, id, request], 15_000)
    catch
      _class, reason ->
        text = "A call through #{node} failed at #{Time.utc_now()}: #{inspect(reason)}"
        verdict = if :ets.member(__MODULE__, node), do: :failed, else: :cut_off
        {{verdict, text}, Tally.failed(tally, now())}
    else
      reply when is_integer(reply) ->
        case Tally.replied(tally, if(request == :get, do: 0, else: 1), reply, began) do
          {:ok, tally} -> {{:ok, now() - began}, tally}
          {:wrong, text} -> {{:wrong, "#{Time.utc_now()} #{node}, counter #{id}: #{text}"}, tally}
        end
    end
  end

  defp now, do: System.monotonic_time(:millisecond)
end
