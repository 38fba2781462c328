defmodule Chaos.Deploys do
  @moduledoc """
  Takes the README's release through many deploys under load, as a hidden node in the run's
  directory and namespaces. It stops at the first failure.
  """
  alias Chaos.{Archive, Database}
  alias Chaos.Deploys.{Growth, Platform, Pod, Traffic}

  # A ring may remember recent departures.
  @most_names 50

  @spec main() :: :ok
  def main do
    plan = "plan" |> File.read!() |> :erlang.binary_to_term()
    :rand.seed(:exsss, plan.seed)
    {:ok, _} = Application.ensure_all_started(:inets)
    {_, 0} = System.cmd("epmd", ["-daemon"])
    if plan.store == :postgres, do: Database.start()
    Traffic.create()
    kinds = [:cpp | List.duplicate(:beam, plan.size - 1)]
    pods = Platform.start(Enum.map(kinds, &Pod.new/1), plan)
    fill(plan, hd(pods))
    callers = Traffic.start(plan)
    {samples, pods} = Enum.map_reduce(schedule(plan), pods, &deploy(&1, &2, plan, callers))
    check(Traffic.outcomes(callers, :all), [:wrong, :failed])
    IO.puts("All #{plan.states} counters have their values.")
    check_growth(samples)
    check_names(pods)
  catch
    {:failed, text} ->
      IO.puts(text)
      Enum.each(Node.list(:connected), &save_status/1)
      System.halt(1)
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
    arguments = ~w(restore --name #{pod.node} --timeout 60s backup)

    case System.cmd("#{plan.checkout}/priv/ringnode", arguments, stderr_to_stdout: true) do
      {_output, 0} -> File.rm!("backup")
      {output, _} -> throw({:failed, "The servers could not be stored: #{output}"})
    end
  end

  defp deploy({kind, total}, pods, plan, callers) do
    [first | _] = before = Enum.shuffle(pods)
    single? = kind != :job and Platform.replacements(kind, plan.size) == 1
    label = if single?, do: "#{kind} #{first.kind}", else: "#{kind}"
    IO.write("#{Time.truncate(Time.utc_now(), :millisecond)} #{total} #{label}: ")

    {us, pods} =
      :timer.tc(fn -> kind |> Platform.deploy(before, plan) |> Platform.await_ready(plan) end)

    during = Traffic.outcomes(callers, :open)
    times = for {:ok, ms} <- during, do: ms

    IO.puts(
      "#{div(us, 1000)} ms, #{length(times)} of #{length(during)} calls answered, " <>
        "the slowest in #{Enum.max([0 | times])} ms"
    )

    check(during, if(Platform.graceful?(kind), do: [:wrong, :failed], else: [:wrong]))
    check(Traffic.outcomes(callers, :busy), [:wrong, :failed])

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

  defp check(outcomes, forbidden) do
    texts = for {verdict, text} <- outcomes, verdict in forbidden, do: text
    if texts != [], do: throw({:failed, texts |> Enum.take(10) |> Enum.join("\n")})
  end

  defp check_growth(samples) do
    for {what, first, last} <- Growth.compare(samples),
        do: IO.puts("#{what}: #{first} in the first quarter, #{last} in the last")

    case Growth.judge(samples) do
      :too_few -> IO.puts("The run is too short to judge the growth of time and memory.")
      [] -> :ok
      rows -> throw({:failed, "These have grown: #{Enum.map_join(rows, ", ", &elem(&1, 0))}."})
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
        do: throw({:failed, "The names of departed nodes pile up."})
    end

    :ok
  end

  defp save_status(node) do
    status = :rpc.call(node, :supervisorring, :status, [], 3000)
    File.write!("#{node}.status", inspect(status, pretty: true, limit: :infinity))
  end
end
