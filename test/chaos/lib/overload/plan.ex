defmodule Chaos.Overload.Plan do
  @moduledoc """
  Draws a run of the class `overload`. Each round is a burst of one kind of *work*. In two of the
  rounds, a member is killed during the burst.
  """

  def events, do: [:activations, :cpp_activations, :calls, :cpp_calls, :casts, :starts, :timers]

  def draw(seed, events) do
    :rand.seed(:exsss, seed)
    failovers = Enum.take_random(events, min(2, div(length(events) + rem(seed, 2), 2)))
    factor = String.to_integer(System.get_env("FACTOR", "10"))

    %{
      seed: seed,
      configuration: :defaults,
      residents: [:e, :f, :g],
      supervisors: [
        {Supervisorring, name: Bells, on_demand: Chaos.Overload.Bell},
        {Supervisorring, name: Sound, on_demand: :sound},
        {Supervisorring, name: Children},
        {Supervisorring, name: Crowd}
      ],
      rounds:
        for work <- Enum.shuffle(events) do
          %{work: work, factor: factor, ms: Enum.random(4..12) * 1000, failover?: work in failovers}
        end
    }
  end

  def title(plan),
    do: "overload seed #{plan.seed}: #{Enum.map_join(plan.rounds, ", ", &describe/1)}"

  def describe(%{failover?: true} = round), do: "#{round.work} during a failover"
  def describe(round), do: "#{round.work}"
end
