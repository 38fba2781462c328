#include "scenario.h"

#include <algorithm>
#include <cstring>

#include "check_added.h"
#include "check_converged.h"
#include "check_counters.h"
#include "check_dead.h"
#include "check_health.h"
#include "check_lists.h"
#include "check_owners.h"
#include "check_parted.h"
#include "check_sets.h"
#include "check_updates.h"
#include "describe.h"
#include "sim_state_disk.h"
#include "supervisorring/exit_status.h"

namespace supervisorring::sim {

using std::chrono::milliseconds;
using std::chrono::seconds;

namespace {

constexpr std::uint64_t kFormingSeed = 1;  // of all formed lives, while they form

bool has_spare(const ScenarioOptions& options) {
  return options.seed % 5 == 2 && options.legacy == 0 && !options.formed;
}

SimClusterOptions cluster_options(const ScenarioOptions& life) {
  SimClusterOptions options;
  options.seed = kFormingSeed;
  if (!life.is_unset)
    options.partitions = life.quorum ? PartitionPolicy::quorum : PartitionPolicy::keep_all;
  options.bootstraps = false;
  options.strategy = life.strategy;
  // A C node calls the module's migrate/3 only if it has read its definition from a BEAM.
  if (life.beams > 0) options.definition_after = [] { return milliseconds(2); };
  options.keeps_list = life.legacy == 0;
  options.saves = life.saves;
  options.states_on_disk = life.states_on_disk;
  options.has_files = life.states_on_disk;
  if (life.disk_faults) options.longest_write = milliseconds(10);
  options.sync = life.sync;
  options.journals = life.legacy == 0;
  options.registered = life.registered;
  options.stop_first = life.stop_first;
  options.migrates = life.migrates;
  options.max_paused = life.max_paused;
  if (life.servers) {
    options.children = 0;
    options.beams_have_classes = life.beams_have_classes;
    options.bank = life.bank;
    options.has_rows = life.has_rows;
    options.has_large_states = options.journals;
    options.fetches_whole = life.busy;
    options.passivate_after = life.passivate_after;
    // In these runs, two active servers bring a member to its memory's mark.
    if (life.seed % 7 == 6) options.memory_for_servers = 2;
    options.cluster_size = life.is_unset ? 0 : static_cast<std::size_t>(life.cluster_size);
  }
  options.has_spare = has_spare(life);
  options.trace = life.trace;
  return options;
}

}  // namespace

Scenario::Scenario(ScenarioOptions options)
    : options_(std::move(options)), random_(0), cluster_(cluster_options(options_)) {
  const char* const c_node = options_.mixed && options_.seed % 4 != 0 ? "a" : "n";
  for (int i = 1; i <= options_.nodes; ++i)
    names_.push_back(c_node + std::to_string(i) + "@h" + std::to_string(i));
  // Every other one is a BEAM member first, so that both kinds take part from the beginning.
  for (int made = 0, i = static_cast<int>(options_.seed / 8 % 2); made < options_.beams; ++made) {
    names_[static_cast<std::size_t>(i)].front() = 'b';
    i = i + 2 < options_.nodes ? i + 2 : 1 - i % 2;
  }
  for (int i = 1; i <= options_.legacy; ++i)
    names_.insert(names_.begin() + i, "l" + std::to_string(i) + "@g" + std::to_string(i));
  cluster_.network().on_effect(
      [this](const std::string& node, const Effect& effect) { observe(node, effect); });
}

ScenarioResult Scenario::live(std::uint64_t seed) {
  random_ = Random(seed * 2 + (options_.calm ? 1 : 0));
  cluster_.network().reseed(random_.next());
  if (has_spare(options_)) restart_spares();
  if (options_.parted || options_.servers) {
    if (options_.parted) live_parted();
    else if (options_.disasters) live_through_disaster();
    else if (options_.disk_faults) live_with_disk_faults();
    else live_servers();
    cluster_.network().on_effect({});
    return result_;
  }
  if (!options_.formed) grow();
  at(milliseconds(1), [this] { increments(); });
  if (options_.legacy > 0) at(milliseconds(1), [this] { invite_legacy(); });
  else at(milliseconds(1), [this] { additions(); });
  if (options_.stateful) note_replicas();
  for (int step = 0; step < options_.steps && !result_.failure; ++step) {
    if (options_.calm) calm_step();
    else if (options_.stateful) stateful_step();
    else wild_step();
    pass(
        random_.between(milliseconds(50), options_.calm ? milliseconds(2500) : milliseconds(2000)));
  }
  end_faults();
  converge();
  if (!result_.failure) check_at_rest();
  result_.lived = cluster_.network().time().now.time_since_epoch();
  cluster_.network().on_effect({});
  return result_;
}

// ---- time -----------------------------------------------------------------------------------

void Scenario::at(Duration after, SharedFunction<void()> what) {
  agenda_.emplace(std::pair{cluster_.network().time().now + after, ++last_agenda_},
                  std::move(what));
}

void Scenario::pass(Duration time) {
  const Instant end = cluster_.network().time().now + time;
  while (!result_.failure) {
    const Instant now = cluster_.network().time().now;
    const bool due = !agenda_.empty() && agenda_.begin()->first.first <= end;
    cluster_.advance((due ? std::max(agenda_.begin()->first.first, now) : end) - now);
    watch();
    if (!due) return;
    const auto what = std::move(agenda_.begin()->second);
    agenda_.erase(agenda_.begin());
    what();
  }
}

// Nine of ten members know each other and are up, but not connected. The others may come later.
void Scenario::form() {
  if (!options_.formed) return;
  MembershipConfig::Sets sets;
  const std::size_t up = names_.size() - names_.size() / 10;
  for (std::size_t i = 0; i < up; ++i) {
    for (LwwSet* set : {&sets.nodes, &sets.up})
      set->put(atom(names_[i]), cluster_.network().time().wall);
  }
  note(std::to_string(up) + " members are up");
  for (std::size_t i = 0; i < up; ++i) {
    ever_.insert(names_[i]);
    cluster_.start(names_[i], std::vector<std::string>(), {.resume = sets});
  }
  pass(seconds(5));
}

// Starts the first member alone, then some of the others, close to each other.
void Scenario::grow() {
  if (options_.calm) {
    cluster_.network().set_delay(random_.between(std::chrono::microseconds(100), milliseconds(5)));
    cluster_.network().set_jitter(random_.between(std::chrono::microseconds(1), milliseconds(3)));
  }
  start(names_.front(), Files::kept);
  pass(random_.between(milliseconds(1), seconds(2)));
  const std::size_t first = 2 + random_.below(names_.size() - 1);
  for (std::size_t i = 1; i < first; ++i) {
    at(random_.between(milliseconds(0), seconds(3)),
       [this, name = names_[i]] { start(name, Files::kept); });
  }
  pass(seconds(3));
}

// All members join first. Then come the splits, and each is healed.
void Scenario::live_parted() {
  for (const std::string& name : names_) {
    if (!result_.failure && !cluster_.runs(name)) start(name, Files::kept);
    pass(milliseconds(500));
  }
  for (int split = 0; split <= options_.steps / 10 && !result_.failure; ++split) {
    converge();
    if (!result_.failure && split < options_.steps / 10) split_once();
  }
  if (!result_.failure) check_at_rest();
  result_.lived = cluster_.network().time().now.time_since_epoch();
}

void Scenario::split_once() {
  std::vector<std::string> sides[2];
  while (sides[0].empty() || sides[1].empty()) {
    for (auto& side : sides) side.clear();
    for (const std::string& name : names_) sides[random_.below(2)].push_back(name);
  }
  Voters voters;
  if (options_.quorum) {
    await("voters", [this] { return find_wrong_voters(); });
    if (result_.failure) return;
    voters = latest_voters();
  }
  const bool silent = random_.percent(50);
  std::string text =
      std::string("the network splits") + (silent ? ", silently:" : ", and connections close:");
  for (const std::string& name : sides[0]) text += " " + short_name(name);
  note(text + " against the others");
  for (const std::string& a : sides[0]) {
    for (const std::string& b : sides[1]) {
      cut_way(a, b);
      cut_way(b, a);
      if (!silent) cluster_.network().close_connections(a, b);
    }
  }
  pass(kPartedBound);
  additions();
  for (int look = 0; look < 5 && !result_.failure; ++look) {
    if (const auto wrong = check_parted(cluster_, sides, voters)) return fail("parted", *wrong);
    pass(random_.between(milliseconds(1), seconds(3)));
  }
  note("the network is whole again");
  agenda_.clear();
  for (const auto& [pair, count] : std::exchange(cuts_, {}))
    cluster_.network().heal_hosts(pair.first, pair.second);
}

void Scenario::end_faults() {
  note("all faults end" + (orders_.text().empty() ? "" : ": " + orders_.text()));
  faults_ = false;
  agenda_.clear();
  SimNetwork& network = cluster_.network();
  network.set_jitter(std::chrono::microseconds(100));
  network.forget_delays();
  network.set_delay(milliseconds(1));
  network.refuse_nobody();
  network.set_bandwidth(0);
  for (const std::string& name : names_) cluster_.slow_disk(name, {});
  for (const auto& [pair, count] : std::exchange(cuts_, {}))
    network.heal_hosts(pair.first, pair.second);
  for (const std::string& name : cluster_.running())
    resume(name), cluster_.fail_starts(name, false);
  for (const auto& [name, files] : std::exchange(down_, {})) start(name, files);
  if (options_.legacy > 0) invite_legacy();
}

void Scenario::converge() {
  const Instant begin = cluster_.network().time().now;
  const std::uint64_t written = result_.writes;
  while (!result_.failure) {
    pass(milliseconds(20));
    const Duration passed = cluster_.network().time().now - begin;
    auto missing = check_converged(cluster_);
    if (!missing) missing = check_children();
    if (!missing) {
      result_.converged = passed;
      result_.writes -= written;
      return note("converged");
    }
    if (passed > kConvergenceBound / 3) remove_lost_voters();
    if (passed > kConvergenceBound)
      return fail("converged", "not " + std::to_string(passed / seconds(1)) +
                                   " s after the last fault: " + *missing);
    for (auto& [name, at] : ended_) at = std::max(at, begin);
    if (const auto wrong =
            check_dead(cluster_, ended_, cluster_.network().time().now, kConvergenceBound / 2))
      return fail("dead", *wrong);
  }
}

void Scenario::check_at_rest() {
  const std::uint64_t to_converge = result_.writes;
  pass(seconds(6));  // for calls that are under way
  // A request that came late may have started a child that nobody waits for. It ends soon.
  if (check_children()) pass(seconds(20));
  result_.writes = 0;
  pass(kRest);
  const auto verdict = [&](const char* who, const std::optional<std::string>& wrong) {
    if (wrong) fail(who, *wrong);
  };
  verdict("rest",
          check_rest(std::exchange(result_.writes, to_converge), cluster_.running().size(), kRest));
  verdict("stayed converged", check_converged(cluster_));
  if (result_.failure) return;
  verdict("stayed converged", check_children());
  verdict("owners", check_owners(cluster_, orders_));
  verdict("sets", check_sets(cluster_, {names_.begin(), names_.end()}));
  verdict("at most once", check_at_most_once(cluster_, *ledger_));
  if ((options_.calm || options_.stateful) && !result_.failure)
    verdict("updates", check_updates(cluster_, *ledger_));
  if (options_.calm && !result_.failure) verdict("counters", check_counters(cluster_, *ledger_));
  const std::uint64_t writes = result_.writes;
  watch();
  result_.writes = writes;
}

std::optional<std::string> Scenario::check_children() {
  auto wrong = check_copies_(cluster_, must_run(), orders_);
  if (!wrong) wrong = check_added(cluster_, *ledger_);
  if (!wrong && options_.legacy == 0) wrong = check_lists(cluster_);
  return wrong;
}

// ---- watching -------------------------------------------------------------------------------

void Scenario::note(const std::string& text) {
  hash(text);
  if (options_.trace) options_.trace(stamp(cluster_.network().time().now) + " ** " + text);
}

void Scenario::fail(const std::string& checker, const std::string& why) {
  if (result_.failure) return;
  result_.checker = checker;
  result_.failure = stamp(cluster_.network().time().now) + " s: " + checker + ": " + why;
  note("failed: " + checker + ": " + why);
}

// FNV-1a, eight bytes at a time.
void Scenario::hash(std::string_view bytes) {
  for (std::size_t at = 0; at < bytes.size(); at += 8) {
    std::uint64_t word = bytes.size();
    std::memcpy(&word, bytes.data() + at, std::min<std::size_t>(8, bytes.size() - at));
    result_.hash = (result_.hash ^ word) * 0x100000001B3ull;
    result_.hash ^= result_.hash >> 29;
  }
}

void Scenario::observe(const std::string& node, const Effect& effect) {
  const Instant now = cluster_.network().time().now;
  if (now != stamped_at_ || stamp_.empty()) stamped_at_ = now, stamp_ = stamp(now);
  hash(stamp_ + node + static_cast<char>('0' + effect.index()));
  if (const auto* send = std::get_if<SendBytes>(&effect)) ++result_.writes, hash(send->bytes);
  if (const auto* line = std::get_if<LogLine>(&effect)) hear(node, *line);
  if (const auto* file = std::get_if<PersistFile>(&effect)) hash(file->content);
  if (const auto* halt = std::get_if<HaltNode>(&effect)) {
    const bool is_condemned = options_.lasting && cluster_.states_of(node).is_condemned();
    // The classes without servers may lose a quorum of disks, or remove voters by force.
    const bool is_superseded =
        (returned_.contains(node) || !options_.servers) && halt->why.starts_with(kSuperseded);
    const bool is_removed = returned_.contains(node) && halt->status == to_int(ExitStatus::removed);
    const auto wrong = check_halt(node, *halt, leaving_.contains(node), faults());
    if (wrong && !is_condemned && !is_superseded && !is_removed) fail("halt", *wrong);
    if (is_superseded) restart_later(node, Files::kept, milliseconds(100), seconds(2));
    memory_lost(node);
  }
  if (!options_.trace) return;
  for (const std::string& line : describe(cluster_.network(), node, effect))
    options_.trace(stamp(now) + " " + short_name(node) + " " + line);
}

void Scenario::hear(const std::string& node, const LogLine& line) {
  hash(line.text);
  heard_itself(node, line);
  heard_of_loss(line);
  check_drop(line);
}

void Scenario::watch() {
  if (const auto wrong = check_logs(cluster_.network(), logs_checked_, faults()))
    fail("logs", *wrong);
  if (const auto wrong = check_self_(cluster_)) fail("self", *wrong);
  for (const std::string& name : std::set<std::string>(leaving_)) {
    if (cluster_.runs(name)) continue;
    leaving_.erase(name);
    ended_[name] = cluster_.network().time().now;
    note(short_name(name) + " has left");
    if (options_.servers) continue;  // whoever has asked for it decides what follows
    // A voter that stays away would cost the others their quorum.
    const bool votes = options_.sync ||
                       (options_.quorum && cluster_.network().files(name).contains(kRingFileName));
    if (votes && !faults_) start(name, Files::kept);
    else if (faults_ && (votes || name == names_.front() || random_.percent(75)))
      restart_later(name, Files::kept, milliseconds(0), seconds(8));
    else lose([&] { cluster_.lose_list(name); });
  }
}

// The pause keeps the restarts within the intensity of the global supervisor.
void Scenario::restart_spares() {
  at(random_.between(seconds(2), seconds(3)), [this] { restart_spares(); });
  for (const std::string& name : able())
    if (!is_beam(name) && random_.percent(50)) cluster_.restart_spare(name);
}

// Legacy members do not ask to join. An operator adds those that another member does not know.
void Scenario::invite_legacy() {
  at(seconds(3), [this] { invite_legacy(); });
  for (const std::string& name : names_) {
    if (!is_legacy(name) || !cluster_.runs(name)) continue;
    for (const std::string& by : able()) {
      const auto& nodes = cluster_.view(by).new_nodes;
      if (is_legacy(by) || std::find(nodes.begin(), nodes.end(), atom(name)) != nodes.end())
        continue;
      cluster_.add_to_ring(name, by);
      break;
    }
  }
}

// ---- added children -------------------------------------------------------------------------

// Now and then a user on one member adds a child, or deletes one.
void Scenario::additions() {
  at(random_.between(milliseconds(100), milliseconds(1500)), [this] { additions(); });
  const std::vector<std::string> from = able();
  if (from.empty()) return;
  std::vector<std::string> added;
  for (const auto& [id, child] : ledger_->added)
    if (child.state == AddedChild::State::added) added.push_back(id);
  const std::string by = random_.one_of(from);
  if (added.empty() || random_.percent(60)) add_child(by);
  else delete_child(by, random_.one_of(added));
}

void Scenario::add_child(const std::string& by) {
  std::string id = "a" + std::to_string(ledger_->added.size() + 1);
  for (const auto& [old, child] : ledger_->added)
    if (options_.calm && child.state == AddedChild::State::deleted && random_.percent(10)) id = old;
  ledger_->added[id] = {};
  note(short_name(by) + " is asked to add " + id);
  cluster_.order(by, "start_child",
                 {atom("counters"), SimCluster::spec_of(id, options_.registered)},
                 [this, id](ProcessContext&, const Term& answer) {
                   note("the answer to adding " + id + ": " + to_text(answer));
                   if (answer.is_tagged("ok", 2))
                     ledger_->added[id].state = AddedChild::State::added;
                 });
}

void Scenario::delete_child(const std::string& by, const std::string& id) {
  ledger_->added[id].state = AddedChild::State::asked;
  note(short_name(by) + " is asked to delete " + id);
  cluster_.order(by, "terminate_child", {atom("counters"), atom(id)},
                 [this, id](ProcessContext& context, const Term& ended) {
                   if (!ended.is_atom("ok"))
                     return note("terminating " + id + ": " + to_text(ended));
                   context.erpc(
                       context.node_name(), atom("supervisorring"), atom("delete_child"),
                       {atom("counters"), atom(id)}, seconds(20),
                       [this, id](ProcessContext&, const CallResult& answer) {
                         note("the answer to deleting " + id + ": " + to_text(answer.value));
                         if (answer.ok && answer.value.is_atom("ok"))
                           ledger_->added[id].state = AddedChild::State::deleted;
                       });
                 });
}

std::vector<std::string> Scenario::must_run() const {
  std::vector<std::string> ids = cluster_.ids();
  for (const auto& [id, child] : ledger_->added)
    if (child.state == AddedChild::State::added && !child.lost) ids.push_back(id);
  return ids;
}

void Scenario::lose(const SharedFunction<void()>& what) {
  std::set<std::string> known;
  const auto is_known = [this](const std::string& id, AddedChild::State state) {
    return cluster_.anybody_knows(
        id, state == AddedChild::State::added ? SimDisk::Knows::child : SimDisk::Knows::deletion);
  };
  for (const auto& [id, child] : ledger_->added)
    if (child.state != AddedChild::State::asked && is_known(id, child.state)) known.insert(id);
  what();
  for (const std::string& id : known) {
    AddedChild& child = ledger_->added[id];
    if (is_known(id, child.state)) continue;
    child.lost = true;
    note("nobody knows any more what became of " + id);
  }
}

}  // namespace supervisorring::sim
