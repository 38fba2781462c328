defmodule Chaos.Newcomers.Setup do
  @moduledoc "The members of `newcomers` and `crashes` start as in the README, but for one mistake."
  alias Chaos.{Cluster, Member, Readme}

  def ids, do: for(number <- 1..24, do: :"counter_#{number}")

  @doc "Compiles the README's modules `Counter`, `Counters` and `Page` into the directory `ebin`."
  def compile(build) do
    Code.prepend_path(Cluster.ebin(build))
    File.mkdir!("ebin")

    blocks =
      for name <- ~w(Counters Page), do: Readme.block(build.checkout, "elixir", "defmodule #{name}")

    {:__block__, _, forms} = blocks |> Enum.join() |> Code.string_to_quoted!()

    for {:defmodule, _, _} = form <- forms,
        {module, code} <- Code.compile_quoted(form),
        do: File.write!("ebin/#{module}.beam", code)
  end

  def start(plan, member, mistake) do
    File.mkdir_p!("data/#{member}")
    options = if Member.beam?(member), do: beam(plan, mistake), else: c_node(plan, mistake)
    Cluster.start(plan, member, options)
  end

  defp beam(plan, {:release, flaw}) do
    workers = if flaw == :no_library, do: :none, else: {:workers, [plan.build.workers]}
    modules = if flaw == :no_module, do: without_shop_modules(), else: Cluster.modules()
    [env: ["CHAOS_CLASS=release_#{flaw}"]] ++ beam(plan, workers, modules)
  end

  defp beam(plan, mistake), do: beam(plan, mistake, Cluster.modules())

  defp beam(plan, mistake, modules) do
    [
      settings: apply_mistake(configuration(plan), mistake),
      children: [{Chaos.Discovery, "dns"} | Map.get(plan, :supervisors, [{Counters, ids()}])],
      paths: Cluster.code_paths(["ebin", Cluster.ebin(plan.build)], modules)
    ]
  end

  defp without_shop_modules do
    File.cp_r!(Cluster.modules(), "incomplete")
    for name <- ~w(Till Room), do: File.rm!("incomplete/Elixir.Chaos.Newcomers.#{name}.beam")
    "incomplete"
  end

  # The README's supervisor has the legacy API, which does not join by itself.
  defp configuration(%{configuration: :defaults}), do: [join: :connected]

  defp configuration(plan),
    do: [join: :connected, partitions: :quorum, cluster_size: length(plan.residents)]

  defp c_node(plan, {:class, class}), do: [env: ["CHAOS_CLASS=#{class}"]] ++ c_node(plan, :none)

  defp c_node(plan, mistake) do
    File.write!("wrong.cookie", "wrong")
    File.chmod!("wrong.cookie", 0o600)

    join = Member.node_name(Enum.find(plan.residents ++ Member.names(), &Cluster.running?/1))
    names = for name <- Map.get(plan, :c_supervisors, [Counters]), do: {:supervisor, inspect(name)}
    [settings: apply_mistake([join: join] ++ names, mistake)]
  end

  defp apply_mistake(settings, :none), do: settings
  defp apply_mistake(settings, {key, value}), do: Keyword.put(settings, key, value)
end
