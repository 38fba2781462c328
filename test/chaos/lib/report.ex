defmodule Chaos.Report do
  @moduledoc "Formats violations with what it takes to debug them. Times are seconds into the run."
  alias Chaos.History

  @lifecycle [:init, :epoch, :adopt, :export, :terminate, :exit, :telemetry]

  def time(plan, at), do: :erlang.float_to_binary((at - plan.began) / 1.0e6, decimals: 4)

  def title(%{title: title}), do: title

  def title(plan) do
    rounds = Enum.map_join(plan.rounds, ", ", &events/1)
    states = if plan.states > 0, do: ", #{plan.states} states"
    join = if plan.connected, do: ", connected", else: ""
    setup = "#{plan.policy}#{join}, sync #{plan.sync}, members #{Enum.join(plan.members)}#{states}"
    far = for {member, ms} <- Map.get(plan, :far, []), do: ", #{member} #{ms} ms away"
    "#{plan[:class] || plan.test} seed #{plan.seed} (#{setup}#{far}): #{rounds}"
  end

  def heading(%{rule: rule} = it) when is_integer(rule), do: "#{it.kind}, rule #{rule}: #{it.text}"
  def heading(it), do: "#{it.kind}, #{it.rule}: #{it.text}"

  @doc "Returns the first violation of each sort with its evidence, those of safety first."
  def causes(history, violations) do
    for it <- violations |> Enum.uniq_by(&heading/1) |> Enum.sort_by(&(&1.kind != :safety)),
        do: ["  ", heading(it), "\n", lines(history, Enum.take(it.evidence, -2), it.evidence)]
  end

  @doc "Returns each node's last warnings about that time, apart from the load's own crashes."
  def warnings(plan, directory, at) do
    {seconds, ""} = Float.parse(time(plan, at))

    for path <- Path.wildcard("#{directory}/*.log"),
        lines = for(line <- File.stream!(path), warning_until?(line, seconds), do: line),
        line <- Enum.take(lines, -2),
        do: ["  ", Path.basename(path, ".log"), ": ", String.slice(String.trim(line), 0, 250), "\n"]
  end

  defp warning_until?(line, seconds),
    do:
      line =~ ~r/^[\d.]+ (?!.*poison).*\[(warning|error)\]/ and
        elem(Float.parse(line), 0) <= seconds + 2

  @doc "Returns the schedule and, for each sort of violation, its first `examples` children."
  def violations(history, violations, examples) do
    groups =
      violations |> Enum.group_by(&heading/1) |> Enum.sort_by(fn {_, [first | _]} -> first.at end)

    details =
      for {heading, group} <- groups do
        firsts = Enum.uniq_by(group, & &1.id)
        ids = for %{id: id} <- firsts, id, do: id

        [
          "\n#{heading} (#{length(group)} times) #{inspect(ids, limit: 8)}\n",
          firsts |> Enum.take(examples) |> Enum.map(&example(history, &1))
        ]
      end

    [schedule(history), details]
  end

  @doc "Returns the schedule and every record of one child."
  def child(history, id),
    do: [schedule(history), lines(history, Enum.filter(history.all, &(&1[:id] == id)), [])]

  defp events(round), do: Enum.map_join(round.events, " + ", &event/1)

  defp event(%{newcomers: [_ | _] = new} = event),
    do: "#{event.type} #{Enum.join(event.members)}>#{Enum.join(new)}"

  defp event(event) do
    details = event |> Map.take([:ahead_s, :files, :form]) |> Map.values()
    Enum.join([event.type, Enum.join(event.members) | details], " ")
  end

  defp schedule(history) do
    phases =
      for round <- history.rounds,
          phase <- [:healing, :ended],
          do: %{type: phase, at: Map.fetch!(round, phase)}

    records =
      Enum.flat_map(
        ~w(step upset event boot halt drain_refused slow_syncs flips unsynced measured_stall)a,
        &History.all(history, &1)
      )

    ["  schedule:\n", lines(history, records ++ phases, [])]
  end

  defp example(history, %{id: nil, evidence: evidence}), do: lines(history, evidence, evidence)

  defp example(history, %{id: id, evidence: evidence} = violation) do
    own = Enum.filter(history.all, &(&1[:id] == id))
    values = for %{value: value} <- evidence, value, do: value
    instances = around(Enum.filter(own, &(&1.type in @lifecycle)), violation.at, 20, 6)
    operations = around(Enum.filter(own, &(&1.type == :operation)), violation.at, 5, 1)
    related = Enum.filter(own, &(&1[:value] in values))
    records = Enum.uniq_by(instances ++ operations ++ related ++ evidence, &{&1.type, &1.at})
    ["  child #{inspect(id)} #{traits(history, id, own)}\n", lines(history, records, evidence)]
  end

  defp around(records, at, before, later) do
    {past, future} = Enum.split_while(records, &(&1.at <= at))
    Enum.take(past, -before) ++ Enum.take(future, later)
  end

  defp traits(history, id, records) do
    child =
      Enum.find(
        Map.get(history.plan, :children, []),
        %{kind: Enum.find_value(records, & &1[:kind])},
        &(&1.id == id)
      )

    fields(
      history.plan,
      Map.take(child, [:kind, :uses_epoch, :exits_on_error, :init_ms, :defer_ms, :writers])
    )
  end

  defp lines(%{plan: plan}, records, evidence) do
    for record <- Enum.sort_by(records, & &1.at) do
      mark =
        if Enum.any?(evidence, &(&1.type == record.type and &1.at == record.at)), do: ">", else: " "

      label = record[:name] || record[:event] || record.type
      rest = Map.drop(record, [:type, :at, :id, :kind, :name, :event])
      "  #{mark} #{String.pad_leading(time(plan, record.at), 8)} #{label} #{fields(plan, rest)}\n"
    end
  end

  defp fields(plan, map) do
    Enum.join(
      for(
        {key, value} <- Enum.sort(map),
        value || key == :handoff,
        do: "#{key}=#{field(plan, key, value)}"
      ),
      " "
    )
  end

  defp field(_plan, :seen, seen), do: inspect(seen)
  defp field(_plan, :text, text), do: text
  defp field(plan, :began, at), do: time(plan, at)
  defp field(plan, :instance, {member, started}), do: "#{member}/#{time(plan, started)}"

  defp field(_plan, :values, values),
    do: "#{Enum.count(values)}#{inspect(values, limit: 2, charlists: :as_lists)}"

  defp field(plan, :result, {:state, instance, values}),
    do: "#{field(plan, :instance, instance)} #{field(plan, :values, values)}"

  defp field(_plan, _key, value), do: value |> inspect(limit: 12) |> String.slice(0, 400)
end
