defmodule Chaos.CLI do
  @moduledoc "Runs seeds in parallel and reports on them. README.md lists the options."
  alias Chaos.{Checker, Child, Coverage, History, Journal, Operation, Report, Schedule, Upgrade}
  alias Chaos.Deploys.{Platform, Release}
  alias Chaos.{PlantedLoss, Scenarios}

  # Each wait has a deadline of its own, so this only ends a driver that hangs.
  @limit_s 1500
  # A seed has the same schedule only with the same values of these.
  @options ~w(CLASS STORE POLICY MEMBERS EVENTS KINDS OPERATIONS STATES BANK FAR SYNC REPLACEMENTS
              TIMED FACTOR)

  # These classes draw their plans and play them by modules of their own.
  @classes %{
    "supervisor" => {Chaos.Supervisor.Plan, Chaos.Supervisor.Script},
    "newcomers" => {Chaos.Newcomers.Plan, Chaos.Newcomers.Script},
    "crashes" => {Chaos.Crashes.Plan, Chaos.Crashes.Script},
    "overload" => {Chaos.Overload.Plan, Chaos.Overload.Script}
  }

  def main(["chaos", checkout, workers]) do
    build = %{checkout: checkout, workers: workers}
    choices = choices()
    far? = option("FAR") && hd(choose("FAR", [0, 1])) == 1
    plans = for seed <- seeds(), do: seed |> plan(choices) |> Chaos.Distance.add(far?)
    results = run_all(plans, build, build)
    coverage = results |> Enum.map(& &1.coverage) |> Enum.reduce(&Coverage.merge/2)
    path = Path.join(option("CHAOS_OUT"), "combinations.tsv")
    File.write!(path, Coverage.table(coverage))
    IO.write(["\n", Coverage.summary(coverage, choices.policies, choices.events)])
    IO.puts("#{map_size(coverage)} combinations ran; #{path} lists them.")
    finish(results)
  end

  def main([class, checkout, workers]) when is_map_key(@classes, class) do
    build = %{checkout: checkout, workers: workers}
    stores = if class == "newcomers", do: [:embedded, :postgres], else: [:embedded]
    [store | _] = choose("STORE", stores)
    {plans, script} = @classes[class]
    events = choose("EVENTS", plans.events())
    common = %{test: :chaos, class: String.to_atom(class), script: script, store: store}

    seeds()
    |> Enum.map(&Map.merge(plans.draw(&1, events), common))
    |> Enum.map(&Map.put(&1, :title, plans.title(&1)))
    |> run_all(build, build)
    |> finish()
  end

  def main(["upgrade", checkout, workers, earlier, earlier_workers]) do
    choices = choices()

    seeds(1, length(choices.policies))
    |> Enum.map(&Upgrade.plan(&1, choices))
    |> then(&(&1 ++ Enum.flat_map(&1, fn plan -> Upgrade.with_new_names(plan) end)))
    |> run_all(%{checkout: earlier, workers: earlier_workers}, %{
      checkout: checkout,
      workers: workers
    })
    |> finish()
  end

  def main(["deploys", checkout]) do
    plan = %{
      class: :deploys,
      script: Chaos.Deploys.Script,
      build: %{checkout: checkout},
      rounds: [],
      release: Path.join(option("CHAOS_OUT"), "shop-#{:erlang.phash2(checkout)}"),
      seed: number("SEED", :rand.uniform(1_000_000)),
      store: hd(choose("STORE", [:embedded, :postgres])),
      kinds: choose("EVENTS", Platform.kinds(number("MEMBERS", 3))),
      replacements: number("REPLACEMENTS", 365),
      states: number("STATES", 100_000),
      size: number("MEMBERS", 3)
    }

    title = "deploys seed #{plan.seed} (#{plan.store}, #{plan.size} nodes, #{plan.states} servers)"
    IO.puts("Running #{title} through #{plan.replacements} replacements.")
    Release.build(checkout, plan.release)
    finish([run(Map.put(plan, :title, title), @limit_s + 60 * plan.replacements, IO.stream())])
  end

  def main(["planted", checkout, workers]) do
    build = %{checkout: checkout, workers: workers}
    choices = %{choices() | policies: [:quorum], members: 3, states: 0, kinds: [:server_on_demand]}
    plan = Map.put(plan(1, choices), :far, [])
    results = run_all(Enum.map([:stall, :crash], &PlantedLoss.plant(plan, &1)), build, build)

    unless Enum.all?(results, &PlantedLoss.found?(&1.failures)),
      do: refuse("FAILED: A loss is hidden.")

    for result <- results, do: File.rm_rf!(result.directory)
    IO.puts("The planted loss was reported after a stall, and after a crash of the driver.")
  end

  def main(["show", directory]), do: finish([judge(directory)])

  def main(["show", directory, id]),
    do:
      directory |> Journal.read() |> History.new() |> Report.child(String.to_atom(id)) |> IO.write()

  defp plan(seed, %{class: :general} = choices),
    do: Map.put(Schedule.plan(seed, choices), :bank, !!option("BANK"))

  defp plan(seed, choices), do: Scenarios.plan(seed, choices)

  defp run_all(plans, initial_build, build) do
    defaults = %{script: Chaos.General.Script, initial_build: initial_build, build: build}
    jobs = if option("TIMED"), do: 1, else: number("JOBS", 2)

    plans
    |> Enum.map(&Map.merge(defaults, &1))
    |> Task.async_stream(&run(&1, @limit_s, ""), max_concurrency: jobs, timeout: :infinity)
    |> Enum.map(fn {:ok, result} -> result end)
  end

  # The driver's output goes `into` a string, or into a stream that shows it at once.
  defp run(plan, limit_s, into) do
    directory = prepare(Map.merge(plan, %{timed?: !!option("TIMED"), repeat: repeat(plan)}))
    options = [cd: directory, stderr_to_stdout: true, into: into]
    arguments = [Chaos.Cluster.modules(), "#{limit_s}"]
    {output, status} = System.cmd(option("CHAOS_ISOLATE"), arguments, options)

    # What the members have recorded until then is judged like any other history.
    if status != 0 do
      text = "It exited with #{status}. #{if is_binary(output), do: output}"
      Journal.record_in(directory, :driver_crash, text: text)
    end

    result = judge(directory)
    if result.failures == [] and !option("KEEP"), do: File.rm_rf!(directory)
    result
  end

  defp repeat(plan) do
    target = Map.get(%{nil => "deploys", :chaos => "chaos"}, plan[:test], "test-upgrade")
    options = for name <- @options, value = option(name), do: " #{name}='#{value}'"
    "make #{target} SEED=#{plan.seed} SEEDS=1#{options}"
  end

  defp prepare(plan) do
    run = "#{plan[:class] || plan.test}-#{plan.seed}-#{plan[:policy] || plan.store}"

    File.mkdir_p!(Path.join(option("CHAOS_OUT"), "runs"))

    # A seed may pass when it is repeated, so the evidence of its failure must stay.
    directory =
      Stream.iterate(1, &(&1 + 1))
      |> Stream.map(&Path.join(option("CHAOS_OUT"), "runs/#{run}.#{&1}"))
      |> Enum.find(&(File.mkdir(&1) != {:error, :eexist}))

    for name <- ["journal", "data", "dns"], do: File.mkdir_p!(Path.join(directory, name))
    File.write!(Path.join(directory, "plan"), :erlang.term_to_binary(plan))
    Journal.record_in(directory, :plan, plan: Map.put(plan, :began, Journal.now()))
    directory
  end

  defp judge(directory) do
    %{plan: plan} = history = directory |> Journal.read() |> History.new()
    violations = Checker.check(history)
    {failures, delays} = Enum.split_with(violations, &(plan.timed? or &1.kind != :promptness))
    title = title(history)
    IO.write([if(failures == [], do: "ok ", else: "not ok "), title])

    if delays != [],
      do: IO.write(["These would fail a run with TIMED=1:\n", Report.causes(history, delays)])

    if failures != [] do
      report = Report.violations(history, violations, length(violations))
      File.write!("#{directory}/report.txt", [title, report])
      IO.write(Report.violations(history, failures, 1))
    end

    %{
      directory: directory,
      failures: failures,
      summary: if(failures == [], do: [], else: summary(history, directory, failures)),
      coverage: Coverage.of(history)
    }
  end

  defp title(%{plan: plan} = history) do
    seconds = div(List.last(history.all).at - plan.began, 1_000_000)

    counts =
      for {type, noun} <- [
            operation: "operations",
            upset: "steps excused",
            measured_stall: "stalls"
          ],
          [_ | _] = records <- [History.all(history, type)],
          do: "#{length(records)} #{noun}, "

    figures = for %{text: text} <- History.all(history, :figures), do: "  #{text}\n"
    "#{Report.title(plan)}; #{counts}#{seconds} s\n#{figures}"
  end

  defp summary(%{plan: plan} = history, directory, failures) do
    [
      ["FAILED: ", title(history)],
      Report.causes(history, failures),
      Report.warnings(plan, directory, hd(failures).at),
      "  The logs and the full report are in #{directory}.\n",
      "  repeat: #{plan.repeat}\n"
    ]
  end

  defp finish(results) do
    IO.write(Enum.map(results, & &1.summary))
    passed = Enum.count(results, &(&1.failures == []))
    IO.puts("#{passed} of #{length(results)} seeds passed.")
    if passed < length(results), do: System.halt(1)
  end

  defp choices do
    [store | _] = choose("STORE", [:embedded, :postgres])
    [class | _] = choose("CLASS", [:general, :durable, :isolation, :lasting])
    general? = class == :general
    if general? and option("SYNC"), do: refuse("SYNC needs a CLASS other than general.")

    %{
      class: class,
      sync: option("SYNC") && hd(choose("SYNC", [:default, true, false])),
      store: store,
      states: option("STATES") && number("STATES", nil, 0),
      members: option("MEMBERS") && hd(choose("MEMBERS", 1..5)),
      policies: choose("POLICY", if(general?, do: [:quorum, :keep_all], else: [:quorum])),
      events:
        choose(
          "EVENTS",
          if(general?, do: Schedule.events(store), else: Scenarios.names(class, store))
        ),
      kinds: choose("KINDS", Enum.map(Child.kinds(), & &1.kind)),
      operations: choose("OPERATIONS", [:lifecycle | Operation.all()])
    }
  end

  defp choose(variable, known) do
    for pattern <- String.split(option(variable) || "*", [",", " "], trim: true),
        regex = ~r/^#{pattern |> Regex.escape() |> String.replace("\\*", ".*")}$/,
        name <-
          with(
            [] <- Enum.filter(known, &("#{&1}" =~ regex)),
            do: refuse("#{variable}: #{pattern} matches none of #{Enum.join(known, ", ")}.")
          ),
        uniq: true,
        do: name
  end

  defp seeds, do: if(option("SEED"), do: seeds(nil, 1), else: seeds(:rand.uniform(1_000_000), 10))

  defp seeds(default_first, default_count) do
    first = number("SEED", default_first)
    first..(first + number("SEEDS", default_count) - 1)
  end

  defp number(variable, default, least \\ 1) do
    case Integer.parse(option(variable) || "#{default}") do
      {number, ""} when number >= least -> number
      _ -> refuse("#{variable} must be an integer of at least #{least}.")
    end
  end

  defp option(variable), do: with("" <- System.get_env(variable), do: nil)

  defp refuse(text) do
    IO.puts(:stderr, text)
    System.halt(2)
  end
end
