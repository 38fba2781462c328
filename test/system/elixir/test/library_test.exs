# What Elixir's tools make of the application: doctest, IEx's help, @impl and start_supervised!.
defmodule LibraryTest do
  use ExUnit.Case
  import ExUnit.CaptureIO

  doctest Supervisorring
  doctest Supervisorring.Child
  doctest Supervisorring.Test
  doctest DistributedSupervisor
  doctest GenServerring
  doctest NanoRing

  defmodule Tally do
    use GenServer

    def start_link(_options), do: GenServer.start_link(__MODULE__, [])
    def init([]), do: {:ok, Supervisorring.restored(0)}

    def handle_call(:increment, _from, count) do
      case Supervisorring.checkpoint(count + 1) do
        :ok -> {:reply, count + 1, count + 1}
        error -> {:reply, error, count}
      end
    end
  end

  test "a child with checkpoints runs alone" do
    pid = start_supervised!({Supervisorring.Test, child: Tally, restore: 41})
    other = start_supervised!({Supervisorring.Test, child: {Tally, id: 2}})
    assert GenServer.call(pid, :increment) == 42
    assert Supervisorring.Test.saved(pid) == {:ok, 42}
    assert Supervisorring.Test.saved(other) == :error
  end

  test "its checkpoints can be made to fail" do
    refusal = {:error, :superseded}
    pid = start_supervised!({Supervisorring.Test, child: Tally, checkpoint: refusal})
    assert GenServer.call(pid, :increment) == refusal
    assert Supervisorring.Test.saved(pid) == :error
  end

  test "migrate and conflict can be marked with @impl" do
    code = """
    defmodule Marked do
      @behaviour Supervisorring.Child
      @impl true
      def migrate(_old, _new), do: :ok
      @impl Supervisorring.Child
      def conflict(_other, _kept), do: :ok
    end
    """

    assert capture_io(:stderr, fn -> Code.compile_string(code) end) == ""
  end

  test "IEx explains functions, types and callbacks" do
    {:ok, _} = Application.ensure_all_started(:iex)
    help = &capture_io(fn -> Code.eval_string("import IEx.Helpers; " <> &1) end)
    assert help.("h Supervisorring.start_child") =~ ~r/id: :door.*:already_present/s
    assert help.("t Supervisorring.on_start_child") =~ "The result of"
    assert help.("b Supervisorring.Child.migrate") =~ "Copies the state"
    assert help.("h Supervisorring.call/3") =~ ~r/def call\(sup, id, request\).*counts once/s
    assert help.("b Supervisorring.Server.upgrade") =~ "the new state itself"
  end
end
