defmodule Chaos.Database do
  @moduledoc """
  The PostgreSQL server of a run. It is in the driver's network namespace, so every member reaches
  it on both sides of a cut. A run that promotes has a synchronous standby, and one that restarts
  the pooler has PgBouncer in front of each server.
  """
  alias Chaos.{Await, Cluster, Machine, Round}

  @compile {:no_warn_undefined, :netns}
  @ports [5432, 5433]
  @to_pooler 1000

  @doc "Returns the members' `store` setting, or nil for the embedded store."
  def store(%{store: :postgres} = plan) do
    offset = if has?(plan, :restart_pooler), do: @to_pooler, else: 0
    hosts = Enum.map_join(ports(plan), ",", &"#{:netns.hub_address()}:#{&1 + offset}")
    url(hosts) <> if(has?(plan, :promote), do: "?connect_timeout=2", else: "")
  end

  def store(_plan), do: nil

  def url(hosts \\ "127.0.0.1:5432"), do: "postgres://ring:sesame@#{hosts}/postgres"

  def all_ports, do: Enum.flat_map(@ports, &[&1, &1 + @to_pooler])

  def start(plan) do
    launch(primary(), [])

    if has?(plan, :promote) do
      start_standby()
      {_, 0} = psql("alter system set synchronous_standby_names = '*'")
      {_, 0} = psql("select pg_reload_conf()")
    end

    if has?(plan, :restart_pooler), do: recover(plan, :restart_pooler)
  end

  def fail(plan, :restart_pooler), do: Enum.each(ports(plan), &kill(&1 + @to_pooler))
  def fail(_plan, _type), do: kill(primary())

  def recover(_plan, :kill_database), do: launch(primary(), [])

  def recover(plan, :restart_pooler),
    do: Enum.each(ports(plan), &launch(&1 + @to_pooler, ["--pooler", "#{&1}"]))

  def recover(_plan, :promote) do
    Process.put({__MODULE__, :primary}, standby())
    {"t\n", 0} = psql("select pg_promote()")
    start_standby()
  end

  @doc "Starts the server and the poolers again, if a fault has left them dead."
  def revive(plan) do
    dead? = &(Process.get({__MODULE__, &1}) == nil)
    if dead?.(primary()), do: recover(plan, :kill_database)

    if has?(plan, :restart_pooler) and dead?.(primary() + @to_pooler),
      do: recover(plan, :restart_pooler)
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

  defp has?(plan, type), do: Enum.any?(plan.rounds, &(is_struct(&1) and Round.has?(&1, [type])))
  defp ports(plan), do: if(has?(plan, :promote), do: @ports, else: [hd(@ports)])
  defp primary, do: Process.get({__MODULE__, :primary}, hd(@ports))
  defp standby, do: hd(@ports -- [primary()])

  defp start_standby do
    File.rm_rf!("database#{standby()}")
    launch(standby(), ["--standby", "#{primary()}"])
  end

  defp launch(number, role) do
    command = ~s(exec env "$@" database#{number} #{number} 0.0.0.0 >>database.log 2>&1)
    server = [System.fetch_env!("CHAOS_POSTGRES") | role]
    args = ["-c", command, "sh"] ++ Machine.environment(:database) ++ server
    port = Port.open({:spawn_executable, "/bin/sh"}, [:exit_status, args: args])
    Process.put({__MODULE__, number}, port)

    Await.within(60_000, "the database starts", fn ->
      with {_, 0} <- client("pg_isready", number, []), do: :ok
    end)
  end

  defp kill(number) do
    port = Process.delete({__MODULE__, number})
    {:os_pid, pid} = Port.info(port, :os_pid)
    {_, 0} = System.cmd("sh", ["-c", "kill -KILL #{pid}"])

    receive do
      {^port, {:exit_status, _}} -> :ok
    end
  end

  defp psql(query), do: client("psql", primary(), ["-XAtc", query])

  defp client(program, number, args) do
    {bin, 0} = System.cmd(System.fetch_env!("CHAOS_POSTGRES"), ["--bin"])
    System.cmd(Path.join(String.trim(bin), program), ["-d", url("127.0.0.1:#{number}") | args])
  end
end
