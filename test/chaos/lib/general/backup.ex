defmodule Chaos.Backup do
  @moduledoc """
  Takes a backup amid payments. After the run it is restored into an empty node, whose supervisors
  are running, and the bank is audited there. So it is after a second, exact restore.
  """
  alias Chaos.{Archive, Await, Bank, Cluster, Disk, Journal, Member, Round}
  alias Chaos.General.Setup

  @path "bank.backup"
  @payers 4

  @doc "Stores idle servers between the accounts, so that those are on different pages."
  @spec prepare(map(), atom()) :: term()
  def prepare(plan, member) do
    if Enum.any?(plan.rounds, &Round.has?(&1, [:backup])) do
      [supervisor] = Bank.supervisors(plan)
      Archive.write_backup("padding", supervisor, Enum.map(Bank.unused_ids(), &{&1, %{}}))
      command(plan, member, ~w(restore padding))
    end
  end

  @spec take(map(), atom()) :: :ok
  def take(plan, member) do
    payers = for _ <- 1..@payers, do: Node.spawn(Member.node_name(:a), __MODULE__, :pay, [plan])
    Process.sleep(200)
    for line <- [~w(backup #{@path}), ~w(pause), ~w(resume)], do: command(plan, member, line)
    Enum.each(payers, &Process.exit(&1, :kill))
  end

  @spec pay(map()) :: :ok
  def pay(plan), do: Enum.each(Stream.interval(10), fn _ -> Bank.pay(plan) end)

  @spec audit(map(), [atom()]) :: term()
  def audit(plan, [member | _] = members) do
    if File.exists?(@path) do
      Cluster.signal(members, "KILL")
      Await.exited(members)
      Disk.wipe(member)
      alone = %{settings: [bootstrap: :auto], store: :embedded}
      Setup.start(Map.merge(plan, alone), member, plan.build, [])

      Await.until("the empty node runs", fn ->
        Cluster.call(member, Chaos.Load, :enable, [false])
      end)

      Await.ready(plan, [member])
      command(plan, member, ~w(restore #{@path}))
      Journal.record(:restored, accounts: Bank.read(plan, member))
      command(plan, member, ~w(restore --exact --paused #{@path}))
      command(plan, member, ~w(resume))
      Journal.record(:restored, accounts: Bank.read(plan, member))
    end
  end

  defp command(plan, member, [name | arguments]) do
    line = [name, "--timeout", "#{Await.deadline_ms()}ms" | arguments]

    with {_output, _status} = failure <- Cluster.command(plan.build, member, line),
         do: Await.give_up("a #{name} succeeds", failure)
  end
end
