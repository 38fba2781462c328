defmodule Chaos.Deploys.Pod do
  @moduledoc """
  One node as a platform sees it: a process with a volume, which takes signals and has a readiness
  probe. Only the process that has started a pod can wait for it.
  """
  alias Chaos.{Database, Readme}

  defstruct [:kind, :node, :volume, :probe, :port, inherits?: false]

  @type kind :: :beam | :cpp
  @type t :: %__MODULE__{
          kind: kind(),
          node: node(),
          volume: Path.t(),
          probe: :inet.port_number(),
          port: port() | nil,
          inherits?: boolean()
        }

  # This is longer than the default leave timeout.
  @grace_period_ms 45_000

  @doc "Returns a pod with an empty volume and a new name, which may sort anywhere."
  @spec new(kind()) :: t()
  def new(kind) do
    number = Process.get(__MODULE__, 1)
    Process.put(__MODULE__, number + 1)
    name = "#{<<Enum.random(?a..?z), Enum.random(?a..?z)>>}-#{kind}-#{number}"
    volume = Path.absname("data/#{name}")
    %__MODULE__{kind: kind, node: :"#{name}@127.0.0.1", volume: volume, probe: 10_000 + number}
  end

  @doc "Returns the names of pods that occur in the bytes."
  @spec names(binary()) :: [String.t()]
  def names(bytes),
    do: ~r/..-(?:beam|cpp)-\d+@/ |> Regex.scan(bytes) |> Enum.concat() |> Enum.uniq()

  @spec start(t(), map()) :: t()
  def start(pod, plan) do
    if pod.kind == :beam, do: File.touch!("dns/#{pod.node}")
    store = if plan.store == :postgres, do: ["SUPERVISORRING_STORE=#{Database.url()}"], else: []
    command = ["POD=#{pod.node}", "RELEASE_COOKIE=#{Node.get_cookie()}" | command(pod, plan)]
    arguments = ["-c", ~s(exec env "$@" >>"$0" 2>&1), "#{pod.node}.log"] ++ store ++ command
    %{pod | port: Port.open({:spawn_executable, "/bin/sh"}, [:exit_status, args: arguments])}
  end

  @doc "SIGTERM goes to the main process of each pod, and SIGKILL to all of its processes."
  @spec signal([t()], :TERM | :KILL) :: :ok
  def signal(pods, signal) do
    Enum.each(pods, &check_running/1)
    others = if signal == :KILL, do: Enum.flat_map(pods, &processes/1), else: []
    pids = Enum.uniq(Enum.map(pods, &main_process/1) ++ others)
    System.cmd("sh", ["-c", "kill -#{signal} #{Enum.join(pids, " ")}"], stderr_to_stdout: true)
    Enum.each(pods, &File.rm("dns/#{&1.node}"))
  end

  @doc "Returns the exit status."
  @spec await_exit(t()) :: non_neg_integer()
  def await_exit(%{port: port} = pod) do
    receive do
      {^port, {:exit_status, status}} -> status
    after
      @grace_period_ms -> throw({:failed, "#{pod.node} did not exit within its grace period."})
    end
  end

  @doc "Returns `:ok`, or why the pod is not ready."
  @spec readiness(t()) :: :ok | {:error, term()}
  def readiness(pod) do
    check_running(pod)

    case get(pod, "/health/ready") do
      {200, _body} -> :ok
      {_status, why} -> {:error, why}
    end
  end

  @spec get(t(), String.t()) :: {pos_integer(), binary()} | {:error, term()}
  def get(pod, path) do
    request = {~c"http://127.0.0.1:#{pod.probe}#{path}", [{~c"connection", ~c"close"}]}

    with {:ok, {{_, status, _}, _headers, body}} <-
           :httpc.request(:get, request, [timeout: 5000], body_format: :binary),
         do: {status, body}
  end

  @doc "Returns the resident memory in KiB of the pod's BEAM and `ringnode`, by program."
  @spec memory(t()) :: [{String.t(), non_neg_integer()}]
  def memory(pod) do
    for pid <- processes(pod),
        {:ok, status} <- [File.read("/proc/#{pid}/status")],
        [_, name, kib] <- [Regex.run(~r/^Name:\s+(beam.smp|ringnode).*RssAnon:\s+(\d+)/s, status)],
        do: {name, String.to_integer(kib)}
  end

  # Loading modules on demand and starting fewer schedulers make a boot cheaper.
  defp command(%{kind: :beam} = pod, plan) do
    [
      "RELEASE_DISTRIBUTION=name",
      "RELEASE_NODE=#{pod.node}",
      "RELEASE_MODE=interactive",
      "ELIXIR_ERL_OPTIONS=+S 2 +SDio 2",
      "VOLUME=#{pod.volume}",
      "PROBE=127.0.0.1:#{pod.probe}",
      "DNS=#{Path.absname("dns")}",
      "#{plan.release}/_build/prod/rel/shop/bin/shop",
      "start"
    ]
  end

  defp command(%{kind: :cpp} = pod, plan) do
    ["#{plan.checkout}/priv/ringnode", "run", "--data-dir", pod.volume] ++
      ["--http", "127.0.0.1:#{pod.probe}"] ++
      flags(Readme.arguments(plan.checkout, "ringnode run"), pod, plan)
  end

  defp flags(["--name", _ | rest], pod, plan),
    do: ["--name", "#{pod.node}" | flags(rest, pod, plan)]

  defp flags(["--join", _ | rest], pod, plan),
    do: Enum.flat_map(File.ls!("dns"), &["--join", &1]) ++ flags(rest, pod, plan)

  defp flags(["--workers", file | rest], pod, plan),
    do: ["--workers", Path.join(plan.release, file) | flags(rest, pod, plan)]

  defp flags([other | rest], pod, plan), do: [other | flags(rest, pod, plan)]
  defp flags([], _pod, _plan), do: []

  defp check_running(%{port: port} = pod) do
    receive do
      {^port, {:exit_status, status}} ->
        throw({:failed, "#{pod.node} exited by itself, with status #{status}."})
    after
      0 -> :ok
    end
  end

  defp main_process(pod), do: "#{elem(Port.info(pod.port, :os_pid), 1)}"

  # The run has its own PID namespace, so /proc lists only its processes.
  defp processes(pod) do
    for pid <- File.ls!("/proc"),
        pid =~ ~r/^\d+$/,
        {:ok, environment} <- [File.read("/proc/#{pid}/environ")],
        String.contains?(environment, "POD=#{pod.node}\0"),
        do: pid
  end
end
