defmodule Chaos.Cluster do
  @moduledoc "Starts and asks the members, and records their logs and exits."
  alias Chaos.{Archive, Bank, Database, Journal, Machine, Member, Pulses, Readme, Report}

  @doc """
  Starts the member from a build, which is a built checkout and its compiled C++ child. A BEAM node
  takes the plan's `settings` if it has any, and makes calls from the start if the plan is `busy`.
  """
  def start(plan, member, build, join) do
    join = Enum.map(join -- [member], &Member.node_name/1)

    command =
      if Member.beam?(member),
        do: general_beam(plan, member, build, join),
        else: general_c_node(plan, member, build, join)

    Machine.set(member, is_volatile: if(plan[:scenarios], do: 1, else: 0))
    launch(plan, member, command)
  end

  @doc "Runs the command as the member, in its network namespace."
  def launch(plan, member, command) do
    Journal.record(:boot, member: member)
    Process.register(spawn_link(fn -> run(plan, member, command) end), member)
  end

  def running?(member), do: Process.whereis(member) != nil

  def call(member, module, function, arguments, timeout \\ 3000) do
    :erpc.call(Member.node_name(member), module, function, arguments, timeout)
  catch
    _class, reason -> {:error, reason}
  end

  @doc "Runs a request through the member, and records whether it got an answer."
  def record_outcome(member, id, request, answered?) do
    began = Journal.now()
    result = request.()
    Journal.record(:outcome, member: member, id: id, began: began, ok?: answered?.(result))
    result
  end

  def status(member), do: call(member, :supervisorring, :status, [])

  @doc "Runs a command of `ringnode` against the member. Returns `:ok`, or its output and status."
  def command(build, member, [command | arguments]) do
    arguments = [command, "--name", "#{Member.node_name(member)}" | arguments]
    program = "#{build.checkout}/priv/ringnode"
    with {_output, 0} <- System.cmd(program, arguments, stderr_to_stdout: true), do: :ok
  end

  @doc "Returns what a BEAM needs to run the test's modules with the libraries in these folders."
  def code_paths(libraries, modules \\ Path.dirname(:code.which(__MODULE__))),
    do: libraries ++ ["#{:code.lib_dir(:elixir)}/ebin", modules]

  def ebin(build), do: "#{build.checkout}/_build/default/lib/supervisorring/ebin"

  @doc "Returns the command of a BEAM that calls `app.boot/0`, which finds `boot` in a file."
  def beam(member, app, boot, paths, flags \\ "") do
    File.write!("data/#{member}.boot", :erlang.term_to_binary(boot))
    File.touch!("dns/#{Member.node_name(member)}")

    ~w(erl -noinput -name #{Member.node_name(member)} -start_epmd false +S 2 +SDio 2
       #{flags} -s #{app} boot -pz) ++ paths
  end

  @doc "Returns the command of a C node with the policy, which the flags of its class follow."
  def c_node(member, build, policy) do
    ["#{build.checkout}/priv/ringnode", "run", "--workers", build.workers] ++
      ~w(--name #{Member.node_name(member)} --data-dir data/#{member}
         --partitions #{String.replace("#{policy}", "_", "-")})
  end

  defp general_beam(plan, member, build, join) do
    settings =
      if plan.connected,
        do: Readme.settings(build.checkout),
        else: [join: join, partitions: plan.policy]

    # By default OTP's global answers a cut by also disconnecting the members of one side.
    kernel = if plan.otp_defaults, do: "", else: "-kernel prevent_overlapping_partitions false"
    beam(member, Chaos.App, {plan, plan[:settings] || settings}, code_paths([ebin(build)]), kernel)
  end

  defp general_c_node(plan, member, build, join) do
    supervisors =
      for child <- plan.children,
          Chaos.Child.runs_on?(child, member),
          do: child.supervisor

    supervisors =
      Enum.uniq(supervisors ++ Archive.supervisors(plan)) ++
        Bank.supervisors(plan) ++ Pulses.supervisors(plan)

    ["CHAOS_CALLER=#{Enum.min(join)}" | c_node(member, build, plan.policy)] ++
      if(plan.store == :postgres, do: ["--store", Database.store(plan, member)], else: []) ++
      sync_flags(plan.sync) ++
      Enum.flat_map(join, &["--join", "#{&1}"]) ++
      Enum.flat_map(supervisors, &["--supervisor", inspect(&1)])
  end

  defp sync_flags(:default), do: []
  defp sync_flags(true), do: ["--sync"]
  defp sync_flags(false), do: ["--no-sync"]

  defp run(plan, member, command) do
    options = [
      :binary,
      :exit_status,
      :stderr_to_stdout,
      line: 8192,
      args: ["netns", "exec", "#{member}", "env"] ++ Machine.environment(member) ++ command
    ]

    port = Port.open({:spawn_executable, System.find_executable("ip")}, options)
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
end
