defmodule Chaos.Cluster do
  @moduledoc "Starts, asks and stops the nodes of every class, and records their logs and exits."
  alias Chaos.{Database, Journal, Machine, Member, Report}

  @programs ["beam.smp", "ringnode"]

  # Starting

  @doc """
  Starts the member on its host. Only `settings` is required:

  - `settings` are those of a BEAM, or the flags of a C node. A nil removes a default.
  - `build` is a built checkout and its compiled C++ children, by default the plan's.
  - `env` has further variables, as `NAME=VALUE`.
  - `children` and `prepare` go to `Chaos.App` on a BEAM.
  - `flags` and `paths` go to `erl`.
  """
  def start(plan, member, options) do
    options = Enum.into(options, %{build: plan.build, env: []})
    defaults = [data_dir: "data/#{member}", store: Database.store(plan)]

    command =
      if Member.beam?(member),
        do: beam(member, defaults, options),
        else: c_node(member, defaults, options)

    environment = Machine.environment(member) ++ options.env
    launch(plan, member, ~w(ip netns exec #{member} env) ++ environment ++ command)
  end

  @doc "Runs any command as that member, which may also be a node name. It logs to `MEMBER.log`."
  def launch(plan, member, command) do
    Journal.record(:boot, member: member)
    Process.register(spawn_link(fn -> run(plan, member, command) end), member)
  end

  @doc "Returns what a BEAM needs to run the test's modules with the libraries in these folders."
  def code_paths(libraries, modules \\ modules()),
    do: libraries ++ ["#{:code.lib_dir(:elixir)}/ebin", modules]

  def ebin(build), do: "#{build.checkout}/_build/default/lib/supervisorring/ebin"
  def modules, do: Path.dirname(:code.which(__MODULE__))

  defp beam(member, defaults, options) do
    boot = {merge(defaults, options.settings), options[:children] || [], options[:prepare]}
    File.write!("data/#{member}.boot", :erlang.term_to_binary(boot))
    File.touch!("dns/#{Member.node_name(member)}")
    paths = options[:paths] || code_paths([ebin(options.build)])

    ~w(erl -noinput -name #{Member.node_name(member)} -start_epmd false +S 2 +SDio 2
       #{options[:flags]} -s #{Chaos.App} boot -pz) ++ paths
  end

  defp c_node(member, defaults, %{build: build, settings: flags}) do
    defaults = [name: Member.node_name(member), workers: build.workers] ++ defaults
    ["#{build.checkout}/priv/ringnode", "run" | OptionParser.to_argv(merge(defaults, flags))]
  end

  defp merge(defaults, settings),
    do: defaults |> Keyword.merge(settings) |> Keyword.reject(&match?({_key, nil}, &1))

  defp run(plan, member, command) do
    options = [:binary, :exit_status, :stderr_to_stdout, line: 8192, args: [mark(member) | command]]
    port = Port.open({:spawn_executable, System.find_executable("env")}, options)
    follow(plan, member, port, File.open!("#{member}.log", [:append, :raw]))
  end

  defp follow(plan, member, port, log) do
    receive do
      {^port, {:data, {_, line}}} ->
        :ok = :file.write(log, [Report.time(plan, Journal.now()), " ", line, "\n"])
        if line =~ "state dropped", do: Journal.record(:dropped, member: member, line: line)

        if line =~ "reached_max_restart_intensity",
          do: Journal.record(:intensity, member: member, line: line)

        follow(plan, member, port, log)

      {^port, {:exit_status, status}} ->
        File.rm("dns/#{Member.node_name(member)}")
        Journal.record(:halt, member: member, status: status)
    end
  end

  # Asking

  def running?(member), do: Process.whereis(member) != nil
  def logged?(member, pattern), do: File.read!("#{member}.log") =~ pattern
  # Scripts poll this, also on members that are paused.
  def status(member), do: call(member, :supervisorring, :status, [], 3000)
  def ready(plan, member), do: command(plan.build, member, ["ready"])
  def ready?(plan, member), do: ready(plan, member) == :ok

  def call(member, module, function, arguments, timeout \\ Chaos.Await.deadline_ms()) do
    :erpc.call(Member.node_name(member), module, function, arguments, timeout)
  catch
    _class, reason -> {:error, reason}
  end

  @doc "Runs a command of `ringnode` against the member. Returns `:ok`, or its output and status."
  def command(build, member, [command | arguments]) do
    arguments = [command, "--name", "#{Member.node_name(member)}" | arguments]
    program = "#{build.checkout}/priv/ringnode"
    with {_output, 0} <- System.cmd(program, arguments, stderr_to_stdout: true), do: :ok
  end

  @doc "Returns the first of the ids that the member owns, as the asker sees it."
  def owned(asker, supervisor, member, ids, count \\ 1) do
    node = Member.node_name(member)
    own = Stream.filter(ids, &(Supervisorring.find(supervisor, &1) == node))
    call(asker, Enum, :take, [own, count])
  end

  @doc "Runs a request through the member, and records whether it got an answer."
  def record_outcome(member, id, request, answered?) do
    began = Journal.now()
    result = request.()
    Journal.record(:outcome, member: member, id: id, began: began, ok?: answered?.(result))
    result
  end

  # Stopping

  @doc "Stops the members gracefully or kills them, and tells the checker to expect their exits."
  @spec stop([atom()], :stop | :kill) :: term()
  def stop(members, how) do
    Journal.record(:event, event: how, members: members)
    if how == :stop, do: terminate(members), else: signal(members, "KILL")
  end

  @doc "Sends SIGTERM to the main process of each member, which is its BEAM if it has one."
  def terminate(members) do
    main = &with([] <- processes([&1], ["beam.smp"]), do: processes([&1], ["ringnode"]))
    members |> Enum.flat_map(main) |> send_signal("TERM")
  end

  @doc "Sends a signal to those processes of the members that run one of the programs."
  def signal(members, signal, programs \\ @programs),
    do: members |> processes(programs) |> send_signal(signal)

  @doc "Returns their OS pids. The run has its own PID namespace, so /proc lists no others."
  def processes(members, programs \\ @programs) do
    marks = for member <- members, do: mark(member) <> "\0"

    for pid <- File.ls!("/proc"),
        {:ok, program} <- [File.read_link("/proc/#{pid}/exe")],
        Path.basename(program) in programs,
        {:ok, environment} <- [File.read("/proc/#{pid}/environ")],
        String.contains?(environment, marks),
        do: pid
  end

  # A process may exit by itself before the signal reaches it.
  defp send_signal(pids, signal),
    do: System.shell("kill -#{signal} #{Enum.join(pids, " ")}", stderr_to_stdout: true)

  # All processes of a member inherit this variable.
  defp mark(member), do: "CHAOS_MEMBER=#{member}"
end
