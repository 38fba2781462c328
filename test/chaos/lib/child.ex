defmodule Chaos.Child do
  @moduledoc """
  Describes a child under test. Its kind says what runs it and how its state travels; its traits
  vary among the children of one kind. A `hot` server on demand gets a load of its own, while the
  others are idle often enough to be passivated.
  """

  defstruct [
    :id,
    :kind,
    :runtime,
    :supervisor,
    :fault,
    on_demand: false,
    hot: false,
    migrate: false,
    checkpoint: false,
    conflict: false,
    saves_in_terminate: false,
    uses_epoch: false,
    exits_on_error: false,
    init_ms: 0,
    defer_ms: 0,
    writers: :all
  ]

  @states [
    none: [],
    migrate: [migrate: true],
    checkpoint: [checkpoint: true],
    both: [migrate: true, checkpoint: true],
    migrate_conflict: [migrate: true, conflict: true],
    both_conflict: [migrate: true, checkpoint: true, conflict: true]
  ]
  @runtimes [server: OnBeam, agent: OnBeam, statem: OnBeam, cpp: OnNative, mixed: OnAll]
  @on_demand [server: DemandOnBeam, cpp: DemandOnNative, mixed: DemandOnAll]

  @doc "Returns one template for each kind of child."
  def kinds do
    # A C++ child takes its checkpoints with save_state, which also hands its state off.
    start_first =
      for {runtime, supervisor} <- @runtimes,
          {state, fields} <- @states,
          {runtime, state} != {:cpp, :checkpoint} do
        struct!(
          %__MODULE__{kind: :"#{runtime}_#{state}", runtime: runtime, supervisor: supervisor},
          fields
        )
      end

    stop_first = %__MODULE__{runtime: :server, supervisor: StopFirst}

    on_demand =
      for {runtime, supervisor} <- @on_demand do
        %__MODULE__{
          kind: :"#{runtime}_on_demand",
          runtime: runtime,
          supervisor: supervisor,
          on_demand: true,
          checkpoint: true
        }
      end

    start_first ++
      on_demand ++
      [
        %{stop_first | kind: :stop_first_terminate, saves_in_terminate: true},
        %{stop_first | kind: :stop_first_checkpoint, checkpoint: true}
      ]
  end

  def kind(name), do: Enum.find(kinds(), &(&1.kind == name))

  @doc "Makes a child of a template, with traits from the process's random generator."
  def draw(%{on_demand: true} = template, suffix),
    do: %{template | id: :"#{template.kind}_#{suffix}", hot: :rand.uniform(3) == 1}

  def draw(template, suffix) do
    %{
      template
      | id: :"#{template.kind}_#{suffix}",
        uses_epoch: Enum.random([true, false]),
        exits_on_error: Enum.random([true, false]),
        init_ms: Enum.random([0, 0, 0, 120]),
        defer_ms: Enum.random([0, 30, 30]),
        writers: Enum.random([:all, :all, :all, [:a]])
    }
  end

  @doc "Returns the children that are started from a spec, and so always have an instance."
  def resident(children), do: Enum.reject(children, & &1.on_demand)

  def spec(child), do: %{id: child.id, start: {module(child), :start_link, [child]}}

  defp module(%{conflict: true}), do: Chaos.Merging
  defp module(%{migrate: true}), do: Chaos.Migrating
  defp module(_child), do: Chaos.Plain

  def stateful?(child), do: child.migrate or child.checkpoint or child.saves_in_terminate

  def runs_on?(%{runtime: :mixed}, _member), do: true
  def runs_on?(%{runtime: :cpp}, member), do: not Chaos.Member.beam?(member)
  def runs_on?(_child, member), do: Chaos.Member.beam?(member)

  def written_by?(child, member), do: child.writers == :all or member in child.writers
end
