defmodule Chaos.Deploys.Traffic do
  @moduledoc """
  The load balancer and its callers. Each caller increments counters of its own through any ready
  BEAM node, with the default timeout and no retry. A tenth of its calls go to any stored server,
  and the others to a few busy ones.
  """
  use GenServer
  alias Chaos.Deploys.Tally

  @callers 8
  @busy_ids 8
  @pause_ms 80

  @typedoc "A call has `:failed` if its node stayed, and was `:cut_off` if that got a signal."
  @type outcome :: {:ok, ms :: integer()} | {:failed | :cut_off | :wrong, String.t()}

  @doc "Creates the table of ready nodes."
  @spec create() :: atom()
  def create, do: :ets.new(__MODULE__, [:named_table])

  @spec start(map()) :: [pid()]
  def start(plan) do
    for first <- 1..min(@callers, plan.states) do
      {:ok, caller} = GenServer.start_link(__MODULE__, {plan.seed, first..plan.states//@callers})
      caller
    end
  end

  @spec add(node()) :: true
  def add(node), do: :ets.insert(__MODULE__, {node})

  @spec remove(node()) :: true
  def remove(node), do: :ets.delete(__MODULE__, node)

  @doc """
  Returns the outcomes since the last request. The callers first finish their `:open` calls, or also
  increment their `:busy` counters, or read `:all` of their counters.
  """
  @spec outcomes([pid()], :open | :busy | :all) :: [outcome()]
  def outcomes(callers, scope) do
    callers
    |> Enum.map(&Task.async(GenServer, :call, [&1, scope, :infinity]))
    |> Task.await_many(:infinity)
    |> Enum.concat()
  end

  @impl true
  def init({seed, ids}) do
    :rand.seed(:exsss, {seed, ids.first, 0})
    {:ok, %{ids: ids, busy: Enum.take(ids, @busy_ids), tally: %{}, outcomes: []}, 0}
  end

  @impl true
  def handle_call(scope, _from, state) do
    state =
      case scope do
        :open -> state
        :busy -> call_each(state, state.busy, :increment)
        :all -> call_each(state, state.ids, :get)
      end

    {:reply, Enum.reverse(state.outcomes), %{state | outcomes: []}, :rand.uniform(@pause_ms)}
  end

  @impl true
  def handle_info(:timeout, state) do
    id = Enum.random(if :rand.uniform(10) == 1, do: state.ids, else: state.busy)
    {:noreply, call(state, id, :increment), :rand.uniform(2 * @pause_ms)}
  end

  defp call_each(state, ids, request) do
    Enum.reduce_while(ids, state, fn id, state ->
      state = call(state, id, request)
      {if(match?([{:ok, _} | _], state.outcomes), do: :cont, else: :halt), state}
    end)
  end

  defp call(state, id, request) do
    case Enum.take_random(:ets.tab2list(__MODULE__), 1) do
      [] ->
        state

      [{node}] ->
        {outcome, tally} = call_through(node, state.tally, id, request)
        %{state | tally: tally, outcomes: [outcome | state.outcomes]}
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
        {{verdict, text}, Tally.failed(tally, id, now())}
    else
      reply ->
        case Tally.replied(tally, id, if(request == :get, do: 0, else: 1), reply, began) do
          {:ok, tally} -> {{:ok, now() - began}, tally}
          {:error, text} -> {{:wrong, "#{text} #{node} replied at #{Time.utc_now()}."}, tally}
        end
    end
  end

  defp now, do: System.monotonic_time(:millisecond)
end
