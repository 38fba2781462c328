defmodule Chaos.Crashes.Plan do
  @moduledoc """
  Draws a run of the class `crashes`. Each four consecutive seeds have all *layouts*:

  - `shared`: beside each BEAM, plain C++ children and C++ servers share the process that faults.
  - `servers`: only servers share it.
  - `own_process`: the class that faults has a process of its own.
  - `c_node`: all C++ code runs on a C node.

  In each round one *victim* has one *fault* in one *place*.
  """

  @layouts [:shared, :servers, :own_process, :c_node]
  @crashes [:segfault, :abort, :exit, :overflow, :kill] ++
             [:overrun_stack, :overrun_whole_stack, :wild_pointer] ++
             [:overrun_heap, :use_after_free, :free_twice]
  # Each death of a C node takes seconds.
  @crashes_on_c_node 2

  def events, do: [:call, :cast, :timer, :message, :setup, :offload, :thread]

  def draw(seed, events) do
    :rand.seed(:exsss, seed)
    layout = Enum.at(@layouts, rem(seed, 4))
    places = Enum.take_random(events, if(layout == :c_node, do: @crashes_on_c_node, else: 7))
    crashes = for place <- places, do: draw_round(layout, place, @crashes)
    strategy = Enum.random([:one_for_one, :one_for_all])

    %{
      seed: seed,
      layout: layout,
      strategy: strategy,
      configuration: :defaults,
      residents: [:e, :f, :g],
      c_nodes: if(layout == :c_node, do: [:u], else: []),
      supervisors: supervisors(layout, strategy),
      c_supervisors: [Risky, Sound, CppChildren, Canaries],
      rounds: Enum.shuffle([draw_round(layout, Enum.random(events), [:loop]) | crashes])
    }
  end

  def title(plan) do
    rounds = Enum.map_join(plan.rounds, ", ", &describe/1)
    "crashes seed #{plan.seed} (#{plan.layout}, #{plan.strategy}): #{rounds}"
  end

  def describe(round), do: "#{round.fault} in #{round.victim} #{round.place}"

  @doc "Beside a BEAM, the plain C++ children share the supervisor of the Elixir children."
  def cpp_children(layout), do: if(layout == :c_node, do: CppChildren, else: Children)

  @doc """
  Tells whether the callback that has faulted is sure to get the blame. A C node needs its own
  thread for that, which may already wait for the lock of a damaged heap.
  """
  def culprit?(layout, %{place: place, fault: fault}) do
    place != :thread and fault not in [:kill, :loop] and
      not (layout == :c_node and fault in [:exit, :overrun_heap])
  end

  # A canary is a server that has an Elixir module on the BEAMs, and a class on the C node.
  defp draw_round(layout, place, faults) do
    victims =
      cond do
        place in [:timer, :message] -> [:server]
        {layout, place} == {:c_node, :setup} and faults != [:loop] -> [:server, :child, :canary]
        true -> [:server, :child]
      end

    rounds = for v <- victims, fault <- faults, do: %{victim: v, place: place, fault: fault}
    # Nothing is quarantined without a culprit.
    Enum.random(
      for round <- rounds,
          place != :setup or round.fault == :loop or culprit?(layout, round),
          do: round
    )
  end

  defp supervisors(layout, strategy) do
    cpp = if layout == :c_node, do: :native, else: :all

    for options <- [
          [name: Pages, on_demand: Page, members: :beam],
          [name: Children, strategy: strategy, members: :beam],
          [name: Risky, on_demand: :risky, members: cpp],
          [name: Sound, on_demand: :sound, members: cpp],
          [name: CppChildren, members: cpp],
          [name: Canaries, on_demand: Page]
        ],
        do: {Supervisorring, options}
  end
end
