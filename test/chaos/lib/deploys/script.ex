defmodule Chaos.Deploys.Script do
  @moduledoc "Takes the README's release through many deploys under load, up to the first stall."
  @behaviour Chaos.Driver
  alias Chaos.{Archive, Await, Cluster, Rescue}
  alias Chaos.Deploys.{Growth, Platform, Pod, Traffic}

  # A ring may remember recent departures.
  @most_names 50

  # All pods run on the driver's loopback.
  @impl true
  def hosts(_plan), do: []

  @impl true
  def play(plan) do
    {:ok, _} = Application.ensure_all_started(:inets)
    {_, 0} = System.cmd("epmd", ["-daemon"])
    Traffic.create()
    kinds = if plan.size == 1, do: [:beam], else: [:cpp | List.duplicate(:beam, plan.size - 1)]
    pods = Platform.found(Enum.map(kinds, &Pod.new/1), plan)
    fill(plan, hd(pods))

    deploys = fn -> Enum.map_reduce(schedule(plan), pods, &deploy(&1, &2, plan)) end
    result = Rescue.attempt(plan, deploys)
    check(Traffic.sweep(plan, :all))
    Rescue.stop_if_aborted()

    {samples, pods} = result
    IO.puts("All #{plan.states} counters have their values.")
    check_growth(samples)
    check_names(pods)
  end

  # Each pass has every kind once, so that all parts of a run are alike. Returns the kinds, each
  # with the number of replacements at its end.
  defp schedule(plan) do
    Stream.repeatedly(fn -> Enum.shuffle(plan.kinds) end)
    |> Stream.concat()
    |> Stream.transform(0, fn kind, done ->
      total = done + Platform.replacements(kind, plan.size)
      if done < plan.replacements, do: {[{kind, total}], total}, else: {:halt, done}
    end)
    |> Enum.to_list()
  end

  defp fill(plan, pod) do
    Archive.write_backup("backup", Pages, Stream.map(1..plan.states, &{&1, %{value: &1}}))

    case Cluster.command(plan.build, pod.node, ~w(restore --timeout 120s backup)) do
      :ok -> File.rm!("backup")
      failure -> Await.give_up("the servers are stored", failure)
    end
  end

  defp deploy({kind, total}, pods, plan) do
    [first | _] = before = Enum.shuffle(pods)
    single? = kind != :job and Platform.replacements(kind, plan.size) == 1
    label = if single?, do: "#{kind} #{first.kind}", else: "#{kind}"
    IO.write("#{Time.truncate(Time.utc_now(), :millisecond)} #{total} #{label}: ")

    deploy = fn -> kind |> Platform.deploy(before, plan) |> Platform.await_ready(plan) end
    {result, during} = Traffic.during(plan, fn -> Rescue.survive(fn -> :timer.tc(deploy) end) end)
    check(during)
    Rescue.stop_if_aborted()

    {us, pods} = result
    times = for {:ok, ms} <- during, do: ms

    IO.puts(
      "#{div(us, 1000)} ms, #{length(times)} of #{length(during)} calls answered, " <>
        "the slowest in #{Enum.max([0 | times])} ms"
    )

    for {:failed, text} <- during, Platform.graceful?(kind), do: Await.late("a call succeeds", text)
    check(Traffic.sweep(plan, :busy))

    memory =
      for pod <- pods,
          {program, kib} <- Pod.memory(pod),
          do: {"KiB of #{program} on a #{describe(pod, before)}", kib}

    File.write!("memory.tsv", for({what, kib} <- memory, do: "#{total}\t#{kib}\t#{what}\n"), [
      :append
    ])

    {%{kind: label, ms: div(us, 1000), memory: memory}, pods}
  end

  # A node that has copied the store keeps more memory than one that found it on its volume. A
  # median over both kinds would only tell which of them a quarter has more of.
  defp describe(pod, before) do
    age = if pod in before, do: "staying", else: "new"
    "#{age} #{pod.kind} node that started #{if pod.inherits?, do: "with data", else: "empty"}"
  end

  defp check(outcomes) do
    wrong = for {:wrong, text} <- outcomes, do: text
    Await.demand("each call gets the right reply", Enum.take(wrong, 10), &(&1 == []))
  end

  defp check_growth(samples) do
    for {what, first, last} <- Growth.compare(samples),
        do: IO.puts("#{what}: #{first} in the first quarter, #{last} in the last")

    case Growth.judge(samples) do
      :too_few -> IO.puts("The run is too short to judge the growth of time and memory.")
      [] -> :ok
      rows -> Await.give_up("time and memory stay level", rows)
    end
  end

  defp check_names(pods) do
    for pod <- pods do
      {200, status} = Pod.get(pod, "/status")

      files =
        for file <- ~w(ring views), {:ok, bytes} <- [File.read("#{pod.volume}/#{file}")], do: bytes

      [in_status, in_files] = Enum.map([status, Enum.join(files)], &length(Pod.names(&1)))
      IO.puts("#{pod.node} names #{in_status} nodes in its status and #{in_files} in its files.")

      if max(in_status, in_files) > @most_names,
        do: Await.give_up("the names of departed nodes go away", pod.node)
    end
  end
end
