defmodule Chaos.Upgrade do
  @moduledoc """
  Plans a rolling upgrade under load. Each member in turn stops and starts from the new build with
  its data directory. Then a BEAM node and a C node are killed. Idle children are only read, so
  their one checkpoint was written by the earlier release.

  The load keeps to what the earlier release guarantees: calls by id, with immediate replies.
  """
  alias Chaos.{Child, Round}

  @members [:a, :b, :c, :x, :y]
  @idle ~w(server_checkpoint server_both cpp_both mixed_both)a
  @busy ~w(server_migrate server_both cpp_migrate cpp_both mixed_migrate mixed_both)a

  def plan(seed, choices) do
    :rand.seed(:exsss, seed)
    policy = Enum.at(choices.policies, rem(seed, length(choices.policies)))
    steps = Enum.map(Enum.shuffle(@members), &{:upgrade, &1}) ++ [kill: :b, kill: :x]

    rounds =
      for {type, member} <- steps do
        %Round{
          policy: policy,
          members: @members,
          events: [%{type: type, members: [member], delay_ms: 0}]
        }
      end

    %{
      test: :upgrade,
      seed: seed,
      policy: policy,
      members: @members,
      store: :embedded,
      sync: false,
      bad_children: false,
      rounds: rounds,
      children: children(),
      operations: [:call, :read]
    }
  end

  # The ids do not depend on the seed. They place idle children on both members that are killed.
  defp children do
    for {kinds, label, writers} <- [{@busy, :busy, :all}, {@idle, :idle, []}],
        kind <- kinds,
        number <- 1..10 do
      %{
        Child.kind(kind)
        | id: :"#{kind}_#{label}_#{number}",
          uses_epoch: rem(number, 2) == 0,
          writers: writers
      }
    end
  end
end
