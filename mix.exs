# For projects that depend on this one by Mix. It builds what rebar.config builds: the C++ program,
# the Erlang modules of erl/, and their documentation.
defmodule Mix.Tasks.Compile.Ringnode do
  @moduledoc false
  use Mix.Task.Compiler

  @unset [nil, "", []]

  # What config.exs says stands for variables: `prebuilt: [ringnode: file, ringnode_sha256: sum]`.
  @impl true
  def run(_args) do
    prebuilt = Application.get_env(:supervisorring, :prebuilt, [])
    environment = for {key, value} <- prebuilt, do: {String.upcase("supervisorring_#{key}"), value}
    device = if Mix.shell() == Mix.Shell.Quiet, do: :stderr, else: :stdio
    options = [into: IO.stream(device, :line), stderr_to_stdout: true, env: environment]
    {_, status} = System.cmd("sh", ["scripts/program" | workers_files()], options)
    if status != 0, do: Mix.raise("supervisorring: there is no C++ program; see above")
    Mix.Project.build_structure()
  end

  # Returns the configuration files of the dependent project that ask for C++ workers.
  defp workers_files do
    runtime = Path.expand("../config/runtime.exs", Mix.Project.deps_path())

    cond do
      Application.get_env(:supervisorring, :workers) not in @unset -> ["config/config.exs"]
      sets_workers?(runtime) -> ["config/runtime.exs"]
      true -> []
    end
  end

  # The file is only parsed, since running it may need the secrets of production.
  defp sets_workers?(file) do
    with {:ok, text} <- File.read(file), {:ok, code} <- Code.string_to_quoted(text) do
      Enum.any?(Macro.prewalker(code), &(workers(&1) not in @unset))
    else
      {:error, _reason} -> false
    end
  end

  defp workers({:config, _, [:supervisorring, :workers, value]}), do: value
  defp workers({:config, _, [:supervisorring, keys]}) when is_list(keys), do: keys[:workers]
  defp workers(_code), do: nil
end

defmodule Mix.Tasks.Compile.Chunks do
  @moduledoc false
  use Mix.Task.Compiler

  # What `h` shows in IEx.
  @impl true
  def run(_args) do
    environment = [{"REBAR_BARE_COMPILER_OUTPUT_DIR", Mix.Project.app_path()}]
    # These are meant for the user's node, whose name is taken.
    environment = environment ++ for(name <- ~w(ERL_FLAGS ERL_AFLAGS ERL_ZFLAGS), do: {name, nil})

    if escript = System.find_executable("escript"),
      do: System.cmd(escript, ["scripts/docs.escript"], into: IO.stream(), env: environment)

    :ok
  end
end

defmodule Mix.Tasks.Compile.KeptWorkers do
  @moduledoc false
  use Mix.Task.Compiler

  @compile {:no_warn_undefined, :supervisorring_mix}

  # This serves the projects that do not list our compiler, since Mix always compiles a path.
  @impl true
  def run(_args) do
    Code.prepend_path(Mix.Project.compile_path())
    :supervisorring_mix.restore_dependencies()
    :noop
  end
end

defmodule Supervisorring.MixProject do
  use Mix.Project

  {:ok, [{:application, :supervisorring, application}]} =
    :file.consult("erl/supervisorring.app.src")

  @application application

  def project do
    [
      app: :supervisorring,
      version: "#{@application[:vsn]}",
      description: "#{@application[:description]}",
      language: :erlang,
      erlc_paths: ["erl"],
      erlc_include_path: "erl",
      compilers: [:ringnode, :erlang, :app, :chunks, :kept_workers],
      elixir: "~> 1.14",
      package: package(),
      docs: &docs/0,
      # Mix would take an ExDoc that is no dependency off the code path.
      prune_code_paths: false
    ]
  end

  # ExDoc is no dependency, so that the build needs no network. CONTRIBUTING.md says how to run it.
  defp docs, do: elem(Code.eval_file("docs/html/ex_doc.exs"), 0)

  # The files are the sources, the manual, and the static binary that scripts/package adds. Hex
  # would store its hard link priv/ringnode as a second copy, so the first build makes that file.
  # Its size limit leaves no room for priv/ringnode-glibc.
  defp package do
    [
      licenses: Enum.map(@application[:licenses], &to_string/1),
      links: %{},
      build_tools: ~w(mix rebar3 make cmake),
      files:
        ~w(CMakeLists.txt CMakePresets.json Makefile cnode erl mix.exs rebar.config) ++
          ~w(scripts prebuilt) ++
          ~w(priv/README.md priv/monitoring priv/rebar-hook priv/LICENSE.txt priv/NOTICES.txt) ++
          ~w(guides docs examples CHANGELOG.md CONTRIBUTING.md LICENSE README.md SECURITY.md)
    ]
  end

  def application do
    [extra_applications: [:crypto]] ++ Keyword.take(@application, [:mod, :registered, :env])
  end
end
