// Scenario: a cluster's life from one seed: faults, an end of all faults, and then the checks.
//
// run() lives it. There are these classes of lives:
//
//   calm      members join, leave and start again, starts fail, and all members pause at once; no
//             counter may lose an answered increment
//   killed    the same, and members are killed, one at a time; counters answer after a checkpoint
//   wild      networks, members, children, clocks and ring files fail as well
//   stateful  networks fail and members pause; with checkpoints, members and children crash too. An
//             answered increment may be lost only where the rules of ownership allow it
//   parted    all members are up, and the network is split in two and healed, again and again
//   servers   the counters are servers on demand in a large store. Members are replaced, killed and
//             wiped while networks and disks fail; every answered call must count exactly once
//   deploys   the same under quorum, with new names for all new members and no operator
//   mixed     servers under quorum, where all C nodes die at once and the BEAMs have to go on
//   bank      servers that pay each other by saved messages, and keep their journals in rows too
//   durable   the bank under quorum, where each disk fails in its own way, all members stop or lose
//             power, and they return in any order. It has rows for even seeds
//   lasting   the same bank, where links and disks stay broken for minutes, and a quorum has to
//             serve meanwhile
//   disasters servers under quorum go through a recovery of the runbook, and then the old disks
//             come back. They may change nothing that the recovered ring has
//
// Counters are incremented in all but parted lives. Without legacy members, some are drained too,
// and users add and delete children that the members keep a list of. The first member keeps its
// ring file and always comes back, so there always is a ring. Of all this, lives of servers have
// only the increments.
#pragma once

#include <cstdint>
#include <map>
#include <memory>
#include <optional>
#include <set>
#include <string>
#include <vector>

#include "check_copies.h"
#include "check_health.h"
#include "check_self.h"
#include "check_service.h"
#include "ledger.h"
#include "orders.h"
#include "otp/util/shared_function.h"
#include "random.h"
#include "sim_cluster.h"

namespace supervisorring::sim {

// How long a cluster has to converge after the faults have ended.
inline constexpr Duration kConvergenceBound = std::chrono::seconds(60);
// How long a converged cluster must stay as it is.
inline constexpr Duration kRest = std::chrono::seconds(10);

struct ScenarioOptions {
  std::uint64_t seed = 1;
  int nodes = 5;
  int steps = 40;
  int legacy = 0;  // legacy members besides those; for wild lives only
  int beams = 0;   // so many of `nodes` are BEAM members; REQUIRES: no `legacy`, not `registered`
  // Most members are a ring when the life begins, as after months; for great clusters. How that
  // ring formed does not follow from the seed.
  bool formed = false;
  // A wild life may be split in two. In a formed one every member then notices every other one.
  bool split = true;
  bool calm = false;
  bool killed = false;  // a calm one with kills
  bool stateful = false;
  bool parted = false;
  bool servers = false;
  Bank bank = Bank::none;     // REQUIRES: `servers`
  bool has_rows = false;      // REQUIRES: `bank`
  bool clock_faults = false;  // REQUIRES: `bank`
  bool deploys = false;       // REQUIRES: `servers`
  bool mixed = false;        // REQUIRES: `servers`, and `beams` is more than half of `cluster_size`
  bool disk_faults = false;  // REQUIRES: `bank`, `quorum` and `states_on_disk`
  bool lasting = false;      // REQUIRES: `disk_faults`
  bool busy = false;  // The only fault is a load of large states. REQUIRES: `lasting`, no `beams`
  bool disasters = false;  // REQUIRES: `servers` and `quorum`
  int cluster_size = 0;    // of `servers`
  bool quorum = false;     // what a partition does
  bool is_unset = false;   // Members have no setting. REQUIRES: `servers`, `quorum` and `sync`
  // As in SimClusterOptions.
  bool saves = false, registered = true, stop_first = false, migrates = true;
  bool beams_have_classes = false;  // as in SimClusterOptions
  bool states_on_disk = false;
  std::optional<std::size_t> max_paused;
  std::optional<std::chrono::milliseconds> passivate_after;  // of `servers`
  // Writes are synced, every member comes back with its disk, and so no checkpoint may be lost.
  bool sync = false;
  std::string strategy = "one_for_one";
  SharedFunction<void(const std::string& line)> trace = {};  // empty: none
};

struct ScenarioResult {
  std::optional<std::string> failure;  // with its virtual time and checker
  std::string checker;                 // that found the failure
  std::optional<Duration> converged;   // after the faults ended
  std::uint64_t hash = 0;              // of every effect of every node with its time
  std::uint64_t writes = 0;            // SendBytes between the end of the faults and convergence
  Duration lived{};                    // virtual time in all
};

class Scenario {
 public:
  explicit Scenario(ScenarioOptions options);
  ScenarioResult run() {
    form();
    return live(options_.seed);
  }
  // The two halves of run(), for many lives of one great cluster (forked.h). form() makes the ring
  // of formed lives, which is the same for every seed. For other lives it does nothing.
  void form();
  ScenarioResult live(std::uint64_t seed);

 private:
  enum class Files { kept, lost, torn };

  // scenario.cpp: the course of a run
  void pass(Duration time);  // and does what the agenda holds
  void at(Duration after, SharedFunction<void()> what);
  void grow();
  void live_parted();
  void split_once();
  void end_faults();
  void converge();
  void check_at_rest();
  void note(const std::string& text);
  void observe(const std::string& node, const Effect& effect);
  void hear(const std::string& node, const LogLine& line);
  void hash(std::string_view bytes);
  void fail(const std::string& checker, const std::string& why);
  // Checks halts, errors, and whether members count themselves up.
  void watch();
  Faults faults() const { return options_.calm && !options_.killed ? Faults::no : Faults::yes; }
  void restart_spares();
  void additions();
  void add_child(const std::string& by);
  void delete_child(const std::string& by, const std::string& id);
  std::vector<std::string> must_run() const;
  // `what` ends members or empties their disks, and the ledger notes which answers nobody knows
  // then.
  void lose(const SharedFunction<void()>& what);
  std::optional<std::string> check_children();

  // scenario_updates.cpp
  void increments();
  void burst_of_increments();
  void increment(const std::string& by, const std::string& id);
  void read_count(const std::string& by, const std::string& id);
  void ask_epoch(const std::string& by, const std::string& id);
  void heard_of_loss(const LogLine& line);
  void check_drop(const LogLine& line);
  void remove_lost_voters();
  bool has_lost_quorum(const Term& voters) const;
  void memory_lost(const std::string& name);
  void note_replicas();

  // scenario_servers.cpp
  using Obstacle = SharedFunction<std::optional<std::string>()>;
  void live_servers();
  void import_states();
  void spend_voucher(const std::string& by, std::int64_t number);
  void await_empty_tables(const std::vector<std::string>& ids);
  void disturb_servers();
  void change_pause(const char* change);
  // These are in scenario_clocks.cpp.
  void disturb_clocks();
  void set_clocks(const std::vector<std::string>& names, Duration off);
  void check_wrong_clocks();
  void expect_service(const std::string& when);
  void operate();
  std::string new_name();
  void add_empty_member();
  void stop_gracefully(const std::vector<std::string>& names, bool forget);
  void replace_members(std::size_t count);
  void retire(std::vector<std::string> names);
  void replace_dead_member();
  void restart_member(const std::string& name, Files files);
  void await(const std::string& checker, const Obstacle& obstacle);
  void bootstrap();
  void await_ready();
  std::map<std::string, Term> statuses();

  // scenario_deploys.cpp
  void deploy();
  void scale_up(std::size_t count);
  void scale_down();
  void kill_member(const std::string& name);
  void stop_members(const std::vector<std::string>& names);
  void move_volumes(std::vector<std::string> names);
  void start_copy_of(const std::string& name);
  void meet_younger_cluster();
  std::optional<std::string> find_departed_names();

  // scenario_disks.cpp
  static std::vector<std::string> bank_accounts();
  void live_with_disk_faults();
  void call_for(Duration time, const std::vector<std::string>& ids);
  void break_disk(const std::string& name);
  void repair_disks();
  void end_all_on_bad_disks();
  void restore_old_disk();
  void change_view_beside_bad_disk();
  void switch_power_off();
  void return_in_turn(const std::vector<std::string>& order);
  std::vector<std::string> shuffled_names();
  std::vector<std::string> spare_voters();
  std::optional<std::string> find_pending_message();

  // scenario_lasting.cpp
  void outlast_fault();
  void outlast_broken_links();
  void outlast_bad_disk();
  void fail_reads_of_all_copies();
  void set_all_copies_aside();
  void restart_beside_busy_states();
  void keep_busy(const std::string& id, const std::shared_ptr<bool>& is_busy);
  void break_link_of(const std::string& name);
  void fail_syncs(const std::string& name);
  void fail_reads(const std::string& name, bool fail);
  std::string write_without_one_member();
  void operate_during_fault(Names& current, const std::string& bad_disk);
  Names expect_lasting_service(const Names& current, const std::string& bad_disk);
  void expect_all_ready(const std::string& checker, Duration within);
  Names ready_members();
  Voters latest_voters();

  // scenario_disasters.cpp
  using Group = std::vector<std::string>;
  void live_through_disaster();
  void recover_by_force();
  void recover_without_volumes();
  void recover_from_backup();
  void copy_for_staging();
  void force_obsolete_disk();
  Group lose_quorum();
  void force_out(const std::string& by, const Group& lost);
  Group some_of(Group);
  void start_among(const std::string& name, const Group& others);
  Group start_apart(Group disks);
  void let_serve(const Group& old);
  void meet(const Group& old);
  void add_member_beside(const Group& other);
  void expect_to_join(const Group& old);
  void change_state(const std::string& id);
  void change_and_delete();
  void check_states();

  // scenario_mixed.cpp
  bool can_lose_c_nodes() const;
  void kill_c_nodes();
  std::optional<std::string> find_wrong_voters();

  // faults.cpp
  void slow_disk();
  void wild_step();
  void calm_step();
  void stateful_step();
  void kill_one();
  void kill_program();
  void fail_starts();
  void cut_pair(bool both_ways);
  void partition();
  void cut(const std::string& from, const std::string& to, Duration time);
  void cut_way(const std::string& from, const std::string& to);
  void heal_way(const std::string& from, const std::string& to);
  void close_pair();
  void refuse_pair();
  void crash_one();
  void cut_power();
  void leave_one(bool forget);
  void stall_one();
  void stall_all();
  void pause_everything();
  void resume(const std::string& name);
  void order_one();
  void tell(const std::string& name, const std::string& function, std::vector<Term> arguments);
  void heard(const std::string& name, const std::string& function, const Term& answer);
  void heard_itself(const std::string& name, const LogLine& line);
  void jump_clock();
  void tell_impossible_time();
  void slow_one();
  void crash_children();
  void change_delays();
  void place_one_far();
  void start(const std::string& name, Files files);
  void start_new();
  void restart_later(const std::string& name, Files files, Duration least, Duration most);
  bool is_legacy(const std::string& name) const { return name.front() == 'l'; }
  static bool is_beam(const std::string& name) { return name.front() == 'b'; }
  void invite_legacy();
  std::vector<std::string> able() const;  // running, and neither stalled nor leaving
  std::vector<std::string> all_but(const std::string& name) const;
  std::vector<std::string> whom_to_join(const std::string& name);

  const ScenarioOptions options_;
  Random random_;
  std::shared_ptr<Ledger> ledger_ = std::make_shared<Ledger>();
  SimCluster cluster_;
  Orders orders_;
  CheckCopies check_copies_;
  CheckSelf check_self_;
  ScenarioResult result_;
  Instant stamped_at_{};
  std::string stamp_;  // of that instant, for its many effects

  std::map<std::pair<Instant, std::uint64_t>, SharedFunction<void()>> agenda_;
  std::uint64_t last_agenda_ = 0;
  std::vector<std::string> names_;     // all members that may ever be
  std::set<std::string> ever_;         // all that have been started
  std::map<std::string, Files> down_;  // will start again, with these files
  std::set<std::string> leaving_;
  std::map<std::string, Instant> started_, ended_;
  // When children of each member crashed last, so that no intensity is exceeded.
  std::map<std::string, Instant> crashed_children_;
  std::map<std::pair<std::string, std::string>, int> cuts_;  // from, to: how many faults hold it
  std::set<std::pair<std::string, std::string>> refused_;
  std::size_t logs_checked_ = 0;
  std::map<std::string, Instant> memory_lost_;  // the last time, by member
  Instant next_removal_{};
  bool is_disturbed_ = false, disturbances_paused_ = false;
  std::vector<std::string> replaced_;  // they still have their directories
  std::set<std::string> returned_;     // They have started on old disks after a disaster.
  std::map<std::string, std::vector<Term>> journals_;  // what that ring has acknowledged, by id
  std::int64_t last_change_ = 0;
  std::vector<std::string> called_ids_ = cluster_.ids();
  bool faults_ = true;
  Instant next_kill_{};
  std::optional<Instant> whole_since_;  // all members have been up and connected
};

}  // namespace supervisorring::sim
