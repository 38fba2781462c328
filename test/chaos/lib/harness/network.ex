defmodule Chaos.Network do
  @moduledoc """
  Gives each member a host of `test/system/ct/support/netns.erl` with its own epmd, and breaks or
  delays the links. The driver's namespace is the hub, so it reaches all members during any cut.
  """
  import Chaos.Member, only: [address: 1, number: 1]

  @compile {:no_warn_undefined, :netns}
  @hub ~c"hub"
  # The routes in this table pass TCP's bare acknowledgements, and are too narrow for any message.
  @narrow 100
  @narrow_mtu 68
  @cut_priority 100
  # A cut comes first, and so also drops the packets that return from a delay.
  @delay_priority 200
  # The device must hold a whole TCP window while its program waits for a CPU.
  @delay_queue_packets 20_000

  def create(members) do
    shell("mount -t tmpfs none /run; ip netns attach #{@hub} $$")
    :netns.add_hosts(@hub, for(member <- members, do: {number(member), ~c"#{member}"}))
    # A sender that learnt of a narrow route would fragment its packets.
    shell("ip rule add iif lo ipproto 1 blackhole")

    for member <- members do
      shell("""
      ip route add #{address(member)} dev to_#{member} table #{@narrow} mtu lock #{@narrow_mtu}
      ip netns exec #{member} epmd -daemon
      """)
    end
  end

  @doc """
  Delays all packets between the member and the others for the rest of the run. If a link has two
  delays, the first holds.
  """
  def delay(member, others, one_way_ms) do
    device = "far_#{member}"
    # Each device has a routing table of its own.
    table = @delay_priority + number(member)
    start_delay_line(device, one_way_ms)

    # The packets return from another device than their sender's, which a strict filter refuses.
    shell("""
    for name in all #{device}; do echo 0 >/proc/sys/net/ipv4/conf/$name/rp_filter; done
    ip link set #{device} up txqueuelen #{@delay_queue_packets}
    ip route add default dev #{device} table #{table}
    """)

    for {from, to} <- pairs([member], others) ++ pairs(others, [member]) do
      shell(
        "ip rule add priority #{@delay_priority} iif to_#{from} to #{address(to)} table #{table}"
      )
    end
  end

  @doc "Drops all packets between two sides. Their connections stay open."
  def cut([left, right]), do: add_rules(pairs(left, right) ++ pairs(right, left), "blackhole")

  @doc """
  Drops the data that the first side sends to the second. Its acknowledgements pass, since TCP would
  otherwise stall in both directions.
  """
  def cut_one_way([from, to]), do: add_rules(pairs(from, to), "table #{@narrow}")

  @doc "Drops all packets from one member to another, as a wrong firewall rule does."
  def drop(from, to), do: add_rules([{from, to}], "blackhole")

  @doc "Closes the connection of two members, and lets each new attempt fail at once."
  def reject(a, b) do
    for {from, to} <- [{a, b}, {b, a}],
        do: shell("ip -n #{from} route replace prohibit #{address(to)}")

    reset([[a], [b]])
  end

  @doc "Drops what these ports of the driver's namespace send to the member."
  def cut_ports(member, ports) do
    for port <- ports do
      shell("ip rule add priority #{@cut_priority} to #{address(member)} sport #{port} blackhole")
    end

    # An open connection would go on by its cached route.
    shell("ip route flush cache")
  end

  def heal do
    shell("ip rule flush priority #{@cut_priority}")
    shell("for member in $(ls /run/netns); do ip -n $member route flush type prohibit; done")
  end

  @doc "Closes the connections between two sides, at both ends."
  def reset([left, right]) do
    for {side, others} <- [{left, right}, {right, left}], member <- side do
      shell("ss -N #{member} -tK #{Enum.map_join(others, " or ", &"dst #{address(&1)}")}")
    end
  end

  defp start_delay_line(device, one_way_ms) do
    program = System.fetch_env!("CHAOS_DELAY_LINE")
    options = [:exit_status, line: 80, args: [device, "#{one_way_ms}"]]
    port = Port.open({:spawn_executable, program}, options)

    receive do
      {^port, {:data, {:eol, ~c"ready"}}} -> :ok
      {^port, {:exit_status, status}} -> raise "#{program} exited with #{status}"
    end
  end

  defp pairs(senders, receivers), do: for(from <- senders, to <- receivers, do: {from, to})

  defp add_rules(pairs, action) do
    numbers = for {from, to} <- pairs, do: {number(from), number(to)}
    :netns.rules(@hub, numbers, ~c"add priority #{@cut_priority} #{action}")
  end

  defp shell(script) do
    {output, status} = System.cmd("sh", ["-ec", script], stderr_to_stdout: true)
    if status != 0, do: raise("#{script} failed: #{output}")
  end
end
