defmodule Chaos.Newcomers.Nodes do
  @moduledoc "Starts the members of the class `newcomers` as the README does, but for one mistake."
  alias Chaos.{Cluster, Database, Member, Readme}
  alias Chaos.Newcomers.App

  def start(plan, member, mistake) do
    File.mkdir_p!("data/#{member}")
    command = if Member.beam?(member), do: &beam/3, else: &c_node/3
    Cluster.launch(plan, member, command.(plan, member, mistake))
  end

  defp beam(plan, member, {:release, flaw}) do
    workers = if flaw == :no_library, do: :none, else: {:workers, [plan.build.workers]}
    modules = if flaw == :no_module, do: without_shop_modules(), else: modules()
    ["CHAOS_CLASS=release_#{flaw}" | beam(plan, member, workers, modules)]
  end

  defp beam(plan, member, mistake), do: beam(plan, member, mistake, modules())

  defp beam(plan, member, mistake, modules) do
    settings = [data_dir: "data/#{member}"] ++ store(plan, member) ++ configuration(plan)
    settings = apply_mistake(settings, mistake)
    supervisors = Map.get(plan, :supervisors, [{Counters, App.ids()}])
    paths = Cluster.code_paths(["ebin", Cluster.ebin(plan.build)], modules)
    Cluster.beam(member, App, {settings, supervisors}, paths)
  end

  defp modules, do: Path.dirname(:code.which(App))

  defp without_shop_modules do
    File.cp_r!(modules(), "incomplete")
    for name <- ~w(Till Room), do: File.rm!("incomplete/Elixir.Chaos.Newcomers.#{name}.beam")
    "incomplete"
  end

  defp store(%{store: :postgres}, _member), do: [store: Database.url("10.77.0.254:5432")]

  defp store(_plan, _member), do: []

  defp configuration(%{configuration: :defaults}), do: [join: :connected]

  # A ring of one is the README's in development.
  defp configuration(plan),
    do: Keyword.put(Readme.settings(plan.build.checkout), :cluster_size, length(plan.residents))

  defp c_node(plan, member, {:class, class}),
    do: ["CHAOS_CLASS=#{class}" | c_node(plan, member, :none)]

  defp c_node(plan, member, mistake) do
    File.write!("wrong.cookie", "wrong")
    File.chmod!("wrong.cookie", 0o600)

    flags = [
      name: Member.node_name(member),
      data_dir: "data/#{member}",
      join: Member.node_name(Enum.find(plan.residents ++ Member.names(), &Cluster.running?/1)),
      workers: plan.build.workers
    ]

    supervisors =
      for name <- Map.get(plan, :c_supervisors, [Counters]), do: {:supervisor, inspect(name)}

    flags = apply_mistake(flags ++ store(plan, member) ++ supervisors, mistake)
    ["#{plan.build.checkout}/priv/ringnode", "run" | OptionParser.to_argv(flags)]
  end

  defp apply_mistake(settings, :none), do: settings
  defp apply_mistake(settings, {key, nil}), do: Keyword.delete(settings, key)
  defp apply_mistake(settings, {key, value}), do: Keyword.put(settings, key, value)
end
