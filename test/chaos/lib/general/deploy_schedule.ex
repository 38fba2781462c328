defmodule Chaos.DeploySchedule do
  @moduledoc """
  Draws the rounds of a run of deploys, with the process's random generator. Two thirds of the
  deploys overlap with a fault. The ring keeps two BEAM nodes and a C node, and no name is reused.
  """
  alias Chaos.{Member, Round}

  @rounds 3
  @cuts [:cut, :reset, :cut_from, :cut_to]

  @doc "`empty` is a round without events, and `types` has the deploys and faults to draw from."
  @spec rounds(struct(), [atom()]) :: [struct()]
  def rounds(empty, types) do
    {rounds, _} =
      Enum.map_reduce(1..@rounds, {empty, Member.names() -- empty.members}, fn _, {empty, names} ->
        round = draw(empty, types, Enum.shuffle(names))
        {round, {%{empty | members: Round.members_after(round)}, names -- Round.newcomers(round)}}
      end)

    rounds
  end

  defp draw(empty, types, names) do
    type = types |> Enum.filter(&(&1 in Round.deploys())) |> Enum.random() |> fit(empty.members)
    {old, new} = exchange(type, Enum.shuffle(empty.members), names)
    deploy = %{type: type, members: old, newcomers: new, delay_ms: 0}

    # Under keep_all, a member that departs during a split takes its side's updates with it.
    splits = if empty.policy == :quorum, do: [:pause | @cuts], else: []
    faults = Enum.filter([:kill, :kill, :kill, :kill_port | splits], &(&1 in types))

    if faults == [] or :rand.uniform(3) == 1,
      do: %{empty | events: [deploy]},
      else: overlap(empty, deploy, Enum.random(faults))
  end

  defp fit(:scale_down, members) when length(members) == 3, do: :scale_up
  defp fit(:scale_up, members) when length(members) > 4, do: :scale_down
  defp fit(type, _members), do: type

  defp exchange(:scale_up, _members, names), do: {[], beams(names, 2)}
  defp exchange(:scale_down, members, _names), do: {members -- smallest_ring(members), []}
  defp exchange(:job, _members, names), do: {beams(names, 1), beams(names, 1)}
  defp exchange(:blue_green, members, names), do: {members, smallest_ring(names)}

  defp exchange(_type, [old | _], names),
    do: {[old], [Enum.find(names, &(Member.beam?(&1) == Member.beam?(old)))]}

  defp beams(names, count), do: names |> Enum.filter(&Member.beam?/1) |> Enum.take(count)
  defp smallest_ring(names), do: beams(names, 2) ++ [Enum.find(names, &(not Member.beam?(&1)))]

  defp overlap(empty, deploy, type) do
    targets = targets(type, empty.members, deploy)
    fault = %{type: type, members: targets, delay_ms: 0}
    may_come_first? = type in @cuts or targets -- empty.members == []
    [first, second] = if may_come_first?, do: Enum.shuffle([deploy, fault]), else: [deploy, fault]
    second = %{second | delay_ms: Enum.random([0, 40, 200, 600, 1500])}
    %{empty | events: [first, second], hold: Enum.random([500, 2000, :progress, :progress])}
  end

  # Newcomers that reach only each other would be entitled to found a cluster.
  defp targets(type, members, deploy) when type in @cuts do
    candidates = members ++ Enum.take_random(deploy.newcomers, 1)
    Enum.take_random(candidates, :rand.uniform(div(length(members), 2)))
  end

  defp targets(type, members, deploy) do
    started = if deploy.type in [:roll, :blue_green, :scale_up], do: deploy.newcomers, else: []

    ((members -- deploy.members) ++ started)
    |> Enum.filter(&(type != :kill_port or Member.beam?(&1)))
    |> Enum.take_random(1)
  end
end
