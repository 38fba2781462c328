defmodule Chaos.Newcomers.Plan do
  @moduledoc """
  Draws a run of the class `newcomers`. Each four consecutive seeds have both configurations, with
  one resident and with three.

  In each round one newcomer makes one *mistake*, and meets one *fate*. A mistake changes a
  setting of a BEAM or a flag of a C node, or chooses a class of `counter.cpp`. Then come two
  canaries and a rolling deploy, in any order, and each release has one *flaw*.
  """

  @rounds 4
  @no_database "postgres://nobody@127.0.0.1:1/none"

  @settings [
    partitions: :keep_all,
    partitions: :quorum,
    partitions: nil,
    join: nil,
    join: [],
    join: [:"nobody@127.0.0.1"],
    cluster_size: nil,
    cluster_size: 1,
    cluster_size: 7,
    bootstrap: :manual,
    members: [:"nobody@127.0.0.1"],
    program: "missing",
    data_dir: nil,
    workers: ["missing.so"],
    store: :memory,
    store: @no_database,
    store_schema: "other",
    cluster_name: "other",
    sync: true,
    sync: false,
    list_copies: 9,
    weight: 16,
    http: "127.0.0.1:9000",
    log_level: :warning,
    max_concurrent_starts: 1,
    migrate_timeout_ms: 1000,
    leave_timeout_ms: 0,
    forget_names_after_days: "1s",
    lease_ms: 0
  ]

  @flags [
    partitions: "keep-all",
    partitions: "quorum",
    supervisor: nil,
    supervisor: "Countrs",
    workers: nil,
    join: "nobody@127.0.0.1",
    cookie_file: "wrong.cookie",
    data_dir: nil,
    listen: "127.0.0.1",
    allow: "nobody@",
    operators: "nobody@",
    threads: 1,
    migrate_timeout: "1s",
    leave_timeout: "0s",
    forget_names_after: "1s",
    max_concurrent_starts: 1,
    cluster_size: 1,
    cluster_size: 7,
    bootstrap: "manual",
    store: "memory",
    store: @no_database,
    store_schema: "other",
    cluster_name: "other",
    sync: true,
    no_sync: true,
    list_copies: 9,
    weight: 16,
    otp: 26,
    force: true,
    join_timeout: "1s",
    tick_time: 4,
    max_message: "64MiB",
    top_intensity: "0/1",
    published: true,
    epmd_port: 1,
    node_port: 9000
  ]

  @classes [:missing, :outdated, :refuses, :crashes]

  # With these, a node ends its own children.
  @lossy [class: :crashes, leave_timeout: "0s", leave_timeout_ms: 0, lease_ms: 0, tick_time: 4]

  @fates [:stop, :visit, :cut, :pause, :disconnect, :ran_alone]
  @deploy_flaws [:sound, :no_library, :no_module, :added_field]
  @canary_flaws [:saves_nothing, :lacks_field, :lacks_request, :setup_throws, :no_class, :full_disk]
  # That is more than one message between members can carry.
  @large_index 70_000_000

  def events, do: @fates ++ @deploy_flaws ++ @canary_flaws

  def draw(seed, events) do
    :rand.seed(:exsss, seed)

    draw = fn known, count ->
      choices = Enum.filter(events, &(&1 in known))
      for number <- 1..count, choices != [], do: {number, choices}
    end

    rounds = for {number, fates} <- draw.(@fates, @rounds), do: draw_round(number, fates)

    deploys =
      for {_, flaws} <- draw.(@deploy_flaws, 1),
          do: %{flaw: Enum.random(flaws), names: ~w(h i j k l m)a}

    canaries =
      for {number, flaws} <- draw.(@canary_flaws, 2),
          do: %{flaw: Enum.random(flaws), canary: Enum.at([:y, :z], number - 1)}

    %{
      seed: seed,
      configuration: Enum.at([:quorum, :defaults], rem(seed, 2)),
      residents: Enum.at([[:e, :f, :g], [:e]], rem(div(seed, 2), 2)),
      rounds: rounds,
      releases: Enum.shuffle(deploys ++ canaries),
      index_bytes: Enum.random([1000, 1000, @large_index])
    }
  end

  def title(plan) do
    rounds = Enum.map(plan.rounds, &"#{&1.member} #{inspect(&1.mistake)} #{&1.fate}")
    steps = Enum.join(rounds ++ Enum.map(plan.releases, & &1.flaw), ", ")
    ring = "#{plan.configuration}, #{length(plan.residents)}, #{plan.store}"
    "newcomers seed #{plan.seed} (#{ring}): #{steps}"
  end

  @doc "Tells whether the children that have moved to the newcomer may lose their states."
  def lossy?(round), do: round.fate not in [:stop, :disconnect] or round.mistake in @lossy

  # The names of the BEAMs sort before those of the residents. A C node is never alone, since it has
  # its supervisor from the ring.
  defp draw_round(number, fates) do
    fate = Enum.random(fates)
    beam = Enum.at([:a, :b, :c, :d], number - 1)
    c_node = Enum.at([:u, :v, :w, :x], number - 1)

    {member, mistake} =
      case :rand.uniform(if fate == :ran_alone, do: 3, else: 8) do
        1 -> {beam, :none}
        roll when roll in 2..3 -> {beam, Enum.random(@settings)}
        4 -> {c_node, :none}
        roll when roll in 5..6 -> {c_node, Enum.random(@flags)}
        _ -> {c_node, {:class, Enum.random(@classes)}}
      end

    %{member: member, mistake: mistake, fate: fate}
  end
end
