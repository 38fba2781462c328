defmodule Chaos.Upgrade do
  @moduledoc """
  Plans a rolling upgrade under load. Each member in turn stops and starts from the new build with
  its data directory. Then a BEAM node and a C node are killed. Idle children are only read, so
  their one checkpoint was written by the earlier release.

  The plan also has servers on demand, an archive, and a kill of a member of each release in the
  mixed ring. One member is rolled back half-way, and upgraded again. The plan ends with a restart
  of all members from their disks.

  The members keep their settings. Under `quorum` with the embedded store, they have none.
  """
  alias Chaos.{Child, Member, Round}

  @members [:a, :b, :c, :x, :y]
  @idle ~w(server_checkpoint server_both cpp_both mixed_both)a
  @busy ~w(server_migrate server_both cpp_migrate cpp_both mixed_migrate mixed_both)a
  @states 5000

  def plan(seed, choices) do
    :rand.seed(:exsss, seed)
    policy = Enum.at(choices.policies, rem(seed, length(choices.policies)))
    empty = %Round{policy: policy, store: choices.store, members: @members}

    {rounds, []} =
      Enum.map_reduce(steps(Enum.shuffle(@members)), @members, fn {type, hit}, old ->
        {type, old} =
          case type do
            :upgrade -> {:upgrade, old -- hit}
            :roll_back -> {:upgrade, old ++ hit}
            _ -> {type, old}
          end

        {%{empty | events: [%{type: type, members: hit, delay_ms: 0}], outdated: old}, old}
      end)

    %{
      test: :upgrade,
      seed: seed,
      policy: policy,
      members: @members,
      store: choices.store,
      sync: :default,
      connected: false,
      bad_children: false,
      otp_defaults: true,
      states: choices.states || @states,
      rounds: rounds,
      children: children() ++ servers(),
      operations: choices.operations
    }
  end

  @doc """
  Returns the variants of a plan in which the members find each other by discovery, and the new
  nodes have new names. They start before the old ones stop, or on their disks.
  """
  def with_new_names(plan) do
    :rand.seed(:exsss, plan.seed)

    for type <- if(plan.policy == :quorum, do: [:roll, :rename], else: [:roll]) do
      {[a, b, c, d | _], [x, y | _]} =
        Member.names() |> Enum.shuffle() |> Enum.split_with(&Member.beam?/1)

      members = Enum.sort([a, b, x])

      {rounds, _members} =
        Enum.map_reduce(Enum.shuffle([{a, c}, {b, d}, {x, y}]), members, fn {old, new}, members ->
          event = %{type: type, members: [old], newcomers: [new], delay_ms: 0}
          round = %Round{policy: plan.policy, store: plan.store, members: members, events: [event]}
          {round, Round.members_after(round)}
        end)

      plan = %{plan | test: :"upgrade_by_#{type}", members: members, rounds: rounds}
      %{plan | connected: true}
    end
  end

  defp steps(order) do
    order
    |> Enum.map(&{:upgrade, [&1]})
    |> List.insert_at(4, {:kill, [List.last(order)]})
    |> List.insert_at(2, for(type <- [:kill, :roll_back, :upgrade], do: {type, [hd(order)]}))
    |> List.flatten()
    |> Enum.concat(kill: [:b], kill: [:x], stop_all: @members)
  end

  # The ids do not depend on the seed. They place idle children on the members that are killed.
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

  defp servers do
    for %{on_demand: true} = template <- Child.kinds(), number <- 1..6 do
      writers = if number == 6, do: [], else: :all
      %{template | id: :"#{template.kind}_#{number}", hot: number <= 2, writers: writers}
    end
  end
end
