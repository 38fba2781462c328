# BEAMs that run the application as members of one ring, each with the program beside it.
defmodule Member do
  def start(name, dir, options \\ []) do
    node_name = Ringnode.node_name(name)
    [short, host] = String.split("#{node_name}", "@")
    paths = Enum.flat_map(:code.get_path(), &[~c"-pa", &1])
    args = Keyword.get(options, :args, [])
    quiet = [~c"-kernel", ~c"logger_level", ~c"warning"]

    {:ok, peer, ^node_name} =
      :peer.start(%{
        name: String.to_charlist(short),
        host: String.to_charlist(host),
        longnames: true,
        wait_boot: 120_000,
        args: [~c"-setcookie", ~c"#{Node.get_cookie()}"] ++ quiet ++ paths ++ args
      })

    System.at_exit(fn _status -> stop(peer) end)
    call(node_name, Application, :ensure_all_started, [:elixir])

    for {app, key, value} <- [
          {:supervisorring, :program, true},
          {:supervisorring, :join, Keyword.get(options, :join, [])},
          {:supervisorring, :workers, Keyword.get(options, :workers, [])},
          {:nano_ring, :data_dir, Path.join(dir, name)},
          {:user_app, :rooms, true},
          {:user_app, :shared_dir, dir}
        ],
        do: call(node_name, Application, :put_env, [app, key, value, [persistent: true]])

    app = Keyword.get(options, :app, :user_app)
    {:ok, _started} = call(node_name, Application, :ensure_all_started, [app])
    %{peer: peer, node: node_name, name: name}
  end

  # As a machine that loses its power.
  def stop(peer) do
    :peer.stop(peer)
  catch
    # The peer of a node that a test has killed ends by itself, before or during this call.
    :exit, :noproc -> :ok
    :exit, {ended, {:sys, :terminate, _}} when ended in [:normal, :noproc] -> :ok
  end

  def call(node, module, function, args), do: :erpc.call(node, module, function, args, 15_000)
end
