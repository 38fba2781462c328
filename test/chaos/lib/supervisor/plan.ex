defmodule Chaos.Supervisor.Plan do
  @moduledoc """
  Draws a run of the class `supervisor`. Each six consecutive seeds have every kind of ring.

  A *release* is the application's code. It names the supervisor's module, and gives each static
  child a module and an argument.
  """

  @rings [
    %{legacy: false, handler: true, policy: :keep_all},
    %{legacy: true, handler: true, policy: :keep_all},
    %{legacy: false, handler: true, policy: :quorum},
    %{legacy: false, handler: false, policy: :keep_all},
    %{legacy: true, handler: true, policy: :keep_all},
    %{legacy: false, handler: false, policy: :quorum}
  ]

  def events, do: [:stop, :kill, :kill_port, :restart_each, :replace_each]

  def draw(seed, events) do
    :rand.seed(:exsss, seed)
    ring = Enum.at(@rings, rem(seed, length(@rings)))
    statics = Map.new(1..16, &{:"static_#{&1}", {:cell_1, 1}})
    release = %{number: 1, module: :pool_1, statics: statics, legacy: ring.legacy}

    {deploys, faults} = Enum.split_with(events, &(&1 in [:restart_each, :replace_each]))
    types = Enum.shuffle(Enum.take_random(deploys, 1) ++ faults)
    {rounds, _last} = Enum.map_reduce(types, release, &draw_round(ring, &1, &2))

    Map.merge(ring, %{
      seed: seed,
      release: release,
      rounds: rounds,
      c_node_first: one_in(3),
      names_source: one_in(3),
      beside_beam: one_in(3)
    })
  end

  def title(plan) do
    traits = Enum.filter(~w(legacy handler c_node_first names_source beside_beam)a, &plan[&1])
    rounds = Enum.map_join(plan.rounds, ", ", &"#{&1.type} (#{&1.handler})")
    "supervisor seed #{plan.seed} (#{Enum.join([plan.policy | traits], ", ")}): #{rounds}"
  end

  defp draw_round(ring, type, release) when type in [:restart_each, :replace_each] do
    # A new node has no last list to go by, so the handler has to answer during a deploy.
    handler = if ring.handler, do: Enum.random([:sound, :slow]), else: :sound
    next = next_release(release)
    {%{type: type, release: next, handler: handler}, next}
  end

  defp draw_round(ring, type, release) do
    # A legacy node's child manager crashes or hangs together with get_all/0.
    handlers =
      cond do
        not ring.handler -> [:sound]
        release.legacy or type == :kill_port -> [:slow]
        true -> [:slow, :slow, :fails, :hangs]
      end

    {%{type: type, victim: :rand.uniform(4) - 1, handler: Enum.random(handlers)}, release}
  end

  # It removes four children, adds four, and changes the arguments of eight. It may also rename the
  # children's module or the supervisor's, and replace the legacy libraries.
  defp next_release(old) do
    number = old.number + 1
    cell = Enum.random([:cell_1, :cell_2])
    {changed, same} = old.statics |> Enum.shuffle() |> Enum.drop(4) |> Enum.split(8)
    ids = Keyword.keys(changed) ++ Enum.map(1..4, &:"added_#{&1}")
    kept = Map.new(same, fn {id, {_cell, argument}} -> {id, {cell, argument}} end)

    %{
      number: number,
      module: Enum.random([:pool_1, :pool_2]),
      statics: Enum.into(ids, kept, &{&1, {cell, number}}),
      legacy: old.legacy and one_in(2)
    }
  end

  defp one_in(count), do: :rand.uniform(count) == 1
end
