defmodule Chaos.Database do
  @moduledoc """
  The PostgreSQL server of a run. It is in the driver's network namespace, so every member reaches
  it on both sides of a cut.
  """
  alias Chaos.{Await, Cluster, Member}

  @doc "Returns the member's `store` setting."
  def store(%{store: :postgres}, member), do: url(Member.gateway(member))
  def store(_plan, _member), do: "embedded"

  def url(host \\ "127.0.0.1"), do: "postgres://ring:sesame@#{host}:5432/postgres"

  def start do
    script = System.fetch_env!("CHAOS_POSTGRES")
    command = ~s(exec "$0" database 5432 0.0.0.0 >>database.log 2>&1)
    port = Port.open({:spawn_executable, "/bin/sh"}, [:exit_status, args: ["-c", command, script]])
    Process.put(__MODULE__, port)
    Await.until("the database starts", fn -> with {_, 0} <- ask_server(), do: :ok end)
  end

  def kill do
    port = Process.delete(__MODULE__)
    {:os_pid, pid} = Port.info(port, :os_pid)
    {_, 0} = System.cmd("sh", ["-c", "kill -KILL #{pid}"])

    receive do
      {^port, {:exit_status, _}} -> :ok
    end
  end

  @doc """
  Waits until the members have reconnected and checked their claims, which they do within half a
  second. Only then does a holder know of an epoch that a failed handoff took.
  """
  def await_members(members) do
    for member <- members do
      Await.until("#{member} reconnects to the database", fn ->
        with %{unwritten: []} <- Cluster.status(member), do: :ok
      end)
    end

    Process.sleep(700)
  end

  defp ask_server do
    {bin, 0} = System.cmd(System.fetch_env!("CHAOS_POSTGRES"), ["--bin"])
    System.cmd(Path.join(String.trim(bin), "pg_isready"), ["-d", url()])
  end
end
