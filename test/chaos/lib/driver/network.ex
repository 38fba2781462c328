defmodule Chaos.Network do
  @moduledoc """
  Gives each member a network namespace with its own epmd. The driver's namespace routes between
  them, so it can cut the members apart and still reach them all.
  """
  import Chaos.Member, only: [address: 1, gateway: 1]

  # Where Linux can limit TCP's backoff, a connection resumes within a second of the heal.
  @rto_max "/proc/sys/net/ipv4/tcp_rto_max_ms"

  def create(members) do
    shell("mount -t tmpfs none /run; echo 1 >/proc/sys/net/ipv4/ip_forward")

    for member <- members do
      shell("""
      ip netns add #{member}
      ip link add to_#{member} up type veth peer name eth0 netns #{member}
      ip address add #{gateway(member)}/24 dev to_#{member}
      ip -n #{member} address add #{address(member)}/24 dev eth0
      ip -n #{member} link set lo up
      ip -n #{member} link set eth0 up
      ip -n #{member} route add default via #{gateway(member)}
      ip netns exec #{member} epmd -daemon
      ip netns exec #{member} sh -c '[ ! -e #{@rto_max} ] || echo 1000 >#{@rto_max}'
      """)
    end
  end

  @doc "Drops all packets between two sides. Their connections stay open."
  def cut(sides), do: rules("add", sides)
  def heal(sides), do: rules("del", sides)

  @doc "Closes the connections between two sides, at both ends."
  def reset([left, right]) do
    for {side, others} <- [{left, right}, {right, left}], member <- side do
      shell("ss -N #{member} -tK #{Enum.map_join(others, " or ", &"dst #{address(&1)}")}")
    end
  end

  @doc "Sends a signal to those processes of the members that run one of the programs."
  def signal(members, signal, programs \\ ["beam.smp", "ringnode"]) do
    pids =
      for member <- members,
          pid <- String.split(shell("ip netns pids #{member}")),
          {:ok, program} <- [File.read_link("/proc/#{pid}/exe")],
          Path.basename(program) in programs,
          do: pid

    # A process may exit by itself before the signal reaches it.
    shell("kill -#{signal} #{Enum.join(pids, " ")} || true")
  end

  defp rules(verb, [left, right]) do
    lines =
      for one <- left, other <- right, {from, to} <- [{one, other}, {other, one}] do
        "rule #{verb} from #{address(from)} to #{address(to)} blackhole\n"
      end

    shell("printf '#{lines}' | ip -batch -")
  end

  defp shell(script) do
    case System.cmd("sh", ["-ec", script], stderr_to_stdout: true) do
      {output, 0} -> output
      {output, _} -> raise "#{script} failed: #{output}"
    end
  end
end
