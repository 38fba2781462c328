defmodule Chaos.Distance do
  @moduledoc """
  Puts one or two members far from the others for a whole run. A plan's `far` has each one's round
  trip in milliseconds, the longest first, which also holds between the two.
  """
  alias Chaos.{Cluster, Journal, Member, Network}

  # These seeds are regression tests, which keep their timing.
  @pinned %{general: [1, 2, 1824, 1825 | Chaos.Schedule.pinned_seeds()], durable: [13, 14]}
  @one_in %{general: 4, durable: 2}
  # A plain child saves once in a round trip, and has to keep up with the load of its class.
  @round_trips_ms %{general: [10, 20, 40], durable: [20, 80, 150]}
  @nearer_ms 6
  # This is longer than a member may be silent, and has two samples of each member's health.
  @calm_ms 4500

  @doc "Adds `far` to a plan. `wanted?` is true, false, or nil for a share of the seeds."
  @spec add(map(), boolean() | nil) :: map()
  def add(plan, wanted?) do
    class = Map.get(plan, :class, :general)
    far? = if wanted? == nil, do: drawn?(class, plan.seed), else: wanted?
    Map.put(plan, :far, if(far? and length(plan.members) > 1, do: draw(class, plan), else: []))
  end

  @spec start(map(), [atom()]) :: :ok
  def start(plan, everyone) do
    for {member, round_trip_ms} <- Map.get(plan, :far, []),
        do: Network.delay(member, everyone -- [member], div(round_trip_ms, 2))

    :ok
  end

  @doc "Lets the load run with no fault but the distance, for `Chaos.Check.Far`."
  @spec watch(map()) :: :ok
  def watch(%{far: [_ | _]} = plan) do
    Enum.each(plan.far, &confirm(plan, &1))

    began = Journal.now()
    Process.sleep(@calm_ms)
    Journal.record(:calm, began: began)
  end

  def watch(_plan), do: :ok

  # A run whose packets bypassed the delay would pass, and show nothing.
  defp confirm(plan, {member, round_trip_ms}) do
    asker = Enum.find(plan.members -- [member], &Member.beam?/1)
    # The delay is the same in both directions, so the only BEAM of a pair asks the other member.
    {asker, member} = if asker, do: {asker, member}, else: {member, hd(plan.members -- [member])}
    ask_epmd = [:net_adm, :names, [to_charlist(Member.address(member))]]
    {us, {:ok, _names}} = Cluster.call(asker, :timer, :tc, ask_epmd)

    if us < 1000 * round_trip_ms, do: raise("#{member} answered #{asker} in only #{us} us")
  end

  defp drawn?(class, seed) do
    is_map_key(@one_in, class) and seed not in @pinned[class] and
      :erlang.phash2({:far, seed}, @one_in[class]) == 0
  end

  # Hashes leave the random generator alone, and so the rounds of the seed.
  defp draw(class, %{seed: seed, members: members}) do
    pick = &Enum.at(&2, :erlang.phash2({&1, seed}, length(&2)))
    farthest = pick.(:farthest, members)
    round_trip_ms = pick.(:round_trip, Map.get(@round_trips_ms, class, @round_trips_ms.general))
    nearer = {pick.(:nearer, members -- [farthest]), @nearer_ms}

    [{farthest, round_trip_ms} | pick.(:second, [[], [nearer]])]
  end
end
