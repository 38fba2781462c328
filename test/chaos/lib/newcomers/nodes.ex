defmodule Chaos.Newcomers.Nodes do
  @moduledoc "Starts the members of the class `newcomers` as the README does, but for one mistake."
  alias Chaos.{Cluster, Member, Readme}
  alias Chaos.Newcomers.App

  def start(plan, member, mistake) do
    File.mkdir_p!("data/#{member}")
    command = if Member.beam?(member), do: &beam/3, else: &c_node/3
    Cluster.launch(plan, member, command.(plan, member, mistake))
  end

  defp beam(plan, member, mistake) do
    settings = apply_mistake([data_dir: "data/#{member}"] ++ configuration(plan), mistake)
    supervisors = Map.get(plan, :supervisors, [{Counters, App.ids()}])
    File.write!("data/#{member}.boot", :erlang.term_to_binary({settings, supervisors}))
    File.touch!("dns/#{Member.node_name(member)}")

    paths = [
      "ebin",
      "#{plan.build.checkout}/_build/default/lib/supervisorring/ebin",
      "#{:code.lib_dir(:elixir)}/ebin",
      Path.dirname(:code.which(App))
    ]

    ~w(erl -noinput -name #{Member.node_name(member)} -start_epmd false +S 2 +SDio 2
       -s #{App} boot -pz) ++ paths
  end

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
      join: Member.node_name(hd(plan.residents)),
      workers: plan.build.workers
    ]

    supervisors =
      for name <- Map.get(plan, :c_supervisors, [Counters]), do: {:supervisor, inspect(name)}

    [
      "#{plan.build.checkout}/priv/ringnode",
      "run" | OptionParser.to_argv(apply_mistake(flags ++ supervisors, mistake))
    ]
  end

  defp apply_mistake(settings, :none), do: settings
  defp apply_mistake(settings, {key, nil}), do: Keyword.delete(settings, key)
  defp apply_mistake(settings, {key, value}), do: Keyword.put(settings, key, value)
end
