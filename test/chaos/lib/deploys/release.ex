defmodule Chaos.Deploys.Release do
  @moduledoc """
  Builds the README's server as a Mix release, and its C++ counterpart as a shared library. The
  configuration gains only what a platform provides: a volume, a probe's port and a database.
  """
  alias Chaos.Readme

  @platform """
  config :supervisorring,
    data_dir: System.fetch_env!("VOLUME"),
    http: System.fetch_env!("PROBE"),
    store: System.get_env("SUPERVISORRING_STORE")
  """

  @doc "Builds what has changed in the directory."
  @spec build(Path.t(), Path.t()) :: :ok
  def build(checkout, directory) do
    for {name, text} <- sources(checkout),
        path = Path.join(directory, name),
        File.read(path) != {:ok, text} do
      File.mkdir_p!(Path.dirname(path))
      File.write!(path, text)
    end

    environment = [{"MIX_ENV", "prod"}, {"SUPERVISORRING_NO_BUILD", "1"}, {"MAKEFLAGS", nil}]

    case System.cmd("make", ["-j2"], cd: directory, env: environment, stderr_to_stdout: true) do
      {_output, 0} -> :ok
      {output, _} -> raise "The README's examples do not build in #{directory}:\n#{output}"
    end
  end

  defp sources(checkout) do
    example = Readme.block(checkout, "elixir", "defmodule Page")
    [server] = Regex.run(~r/^defmodule .*?^end$/ms, example)
    [children] = Regex.run(~r/^children = .*?\]$/ms, example)

    %{
      "Makefile" => makefile(checkout),
      "mix.exs" => project(checkout),
      "config/runtime.exs" => Readme.config(checkout) <> @platform,
      "page.cpp" => Readme.block(checkout, "cpp", "add<Page>"),
      "lib/page.ex" => server,
      "lib/discovery.ex" => File.read!(Path.join(__DIR__, "../harness/discovery.ex")),
      "lib/shop.ex" => application(children)
    }
  end

  defp makefile(checkout) do
    """
    all: release libpage.so
    release:
    \tmix release --overwrite
    libpage.so: page.cpp $(wildcard #{checkout}/cnode/include/supervisorring/*.h)
    \tg++ -I#{checkout}/cnode/include #{Enum.join(Readme.arguments(checkout, "g++"), " ")}
    """
  end

  defp project(checkout) do
    """
    defmodule Shop.MixProject do
      use Mix.Project
      def project, do: [app: :shop, version: "1.0.0", deps: deps()]
      def application, do: [mod: {Shop, []}, extra_applications: [:logger]]
      defp deps, do: [{:supervisorring, path: #{inspect(checkout)}}]
    end
    """
  end

  defp application(children) do
    """
    defmodule Shop do
      use Application

      def start(_type, _arguments) do
        #{children}
        discovery = {Chaos.Discovery, System.fetch_env!("DNS")}
        Supervisor.start_link([discovery | children], strategy: :one_for_one)
      end
    end
    """
  end
end
