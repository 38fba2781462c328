defmodule Chaos.Supervisor.Release do
  @moduledoc "The code that runs on a BEAM in the class `supervisor`, which may be a legacy node."
  alias Chaos.{Journal, Member}
  alias Chaos.Supervisor.{Cell, Pool}

  @doc "Loads the release's modules, and what a legacy node needs in order to boot."
  def load(plan, release) do
    :persistent_term.put(Pool, {plan, release})
    load_as(Pool, release.module)
    for cell <- Enum.uniq(for {_, {cell, _}} <- release.statics, do: cell), do: load_as(Cell, cell)

    # The stand-in has no file for the application.
    with {:error, _} <- :application.load(:supervisorring),
         do: :application.load({:application, :supervisorring, mod: {Legacy.Application, []}})

    Application.put_env(:nano_ring, :data_dir, "data/#{Member.of(node())}", persistent: true)
  end

  def start_link(release) do
    if release.legacy, do: :gen_event.add_handler(NanoRing.Events, __MODULE__.Verdicts, nil)
    :supervisorring.start_link({:local, Pool}, release.module, nil)
  end

  @doc "Stops a child by its pid, and tells whether the very next reply still names that pid."
  def names_dead_pid?({id, _, _, _, _, _} = spec, function) do
    {:ok, pid} = :supervisorring.ensure_started(Pool, spec)
    :ok = GenServer.stop(pid)

    case function do
      :ensure_started -> :supervisorring.ensure_started(Pool, spec) == {:ok, pid}
      :start_child -> :supervisorring.start_child(Pool, spec) == {:error, {:already_started, pid}}
      :which_children -> List.keymember?(:supervisorring.which_children(Pool), pid, 1)
      :whereis -> :supervisorring.whereis(Pool, id) == pid
    end
  end

  # A release has its modules only under its own names.
  defp load_as(module, name) do
    functions =
      for {function, arity} <- module.__info__(:functions) do
        arguments = for index <- 1..arity//1, do: {:var, 0, :"A#{index}"}
        call = {:call, 0, {:remote, 0, {:atom, 0, module}, {:atom, 0, function}}, arguments}
        {:function, 0, function, arity, [{:clause, 0, arguments, [], [call]}]}
      end

    {:ok, ^name, code} = :compile.forms([{:attribute, 0, :module, name} | functions], [:export_all])
    {:module, ^name} = :code.load_binary(name, ~c"", code)
  end

  defmodule Verdicts do
    @moduledoc "Records each member that a legacy node takes for down."
    @behaviour :gen_event

    def init(state), do: {:ok, state}
    def handle_call(_request, state), do: {:ok, :ok, state}

    def handle_event({:new_up_set, old, new}, state) do
      for node <- old, node not in new, do: Journal.record(:given_up, member: Member.of(node))
      {:ok, state}
    end

    def handle_event(_other, state), do: {:ok, state}
  end
end
