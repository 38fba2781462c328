defmodule Chaos.Deploys.Pod do
  @moduledoc "One node as a platform sees it: a command with a volume and a readiness probe."
  alias Chaos.{Cluster, Database, Readme}

  defstruct [:kind, :node, :volume, :probe, inherits?: false]

  @type kind :: :beam | :cpp
  @type t :: %__MODULE__{
          kind: kind(),
          node: node(),
          volume: Path.t(),
          probe: :inet.port_number(),
          inherits?: boolean()
        }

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
    environment = ["RELEASE_COOKIE=#{Node.get_cookie()}" | store]
    Cluster.launch(plan, pod.node, environment ++ command(pod, plan))
    pod
  end

  @doc "Returns `:ok`, or why the pod is not ready."
  @spec readiness(t()) :: :ok | {pos_integer() | :error, term()}
  def readiness(pod), do: with({200, _body} <- get(pod, "/health/ready"), do: :ok)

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
    for pid <- Cluster.processes([pod.node]),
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
    ["#{plan.build.checkout}/priv/ringnode", "run", "--data-dir", pod.volume] ++
      ["--http", "127.0.0.1:#{pod.probe}"] ++
      flags(Readme.arguments(plan.build.checkout, "ringnode run"), pod, plan)
  end

  defp flags(["--name", _ | rest], pod, plan),
    do: ["--name", "#{pod.node}" | flags(rest, pod, plan)]

  defp flags(["--join", _ | rest], pod, plan),
    do: Enum.flat_map(File.ls!("dns"), &["--join", &1]) ++ flags(rest, pod, plan)

  defp flags(["--workers", file | rest], pod, plan),
    do: ["--workers", Path.join(plan.release, file) | flags(rest, pod, plan)]

  defp flags([other | rest], pod, plan), do: [other | flags(rest, pod, plan)]
  defp flags([], _pod, _plan), do: []
end
