// A Scenario of the class `durable`.
//
// It is a sequence of episodes, each of which begins with ready members on sound disks. Calls come
// in short spells, which keeps a seed cheap. They go either to the bank or to plain servers, since
// without sync only the latter are acknowledged from memory.
#include <algorithm>
#include <span>

#include "api/http/site.h"
#include "check_converged.h"
#include "check_servers.h"
#include "describe.h"
#include "scenario.h"
#include "worker/server/message_rows.h"

namespace supervisorring::sim {

using std::chrono::milliseconds;
using std::chrono::seconds;

namespace {

constexpr int kStepsPerEpisode = 14, kStepsPerLastingFault = 40;
// By then the sound disks have every write, and each member has stored the marks of the others.
constexpr Duration kDisksSettle = milliseconds(1'500);
constexpr const char* kOldCopy = "copy@shelf";

const std::vector<std::string> kPlainServers{"p0", "p1", "p2", "p3"};

}  // namespace

std::vector<std::string> Scenario::bank_accounts() {
  std::vector<std::string> ids;
  ids.reserve(kCalledServers);
  for (int i = 0; i < kCalledServers; ++i) ids.push_back(payee_of(i));
  return ids;
}

void Scenario::live_with_disk_faults() {
  SimNetwork& network = cluster_.network();
  network.set_delay(random_.between(std::chrono::microseconds(100), milliseconds(2)));
  place_one_far();
  for (const std::string& id : bank_accounts()) ledger_->counters.try_emplace(id);
  for (const std::string& name : names_) {
    start(name, Files::kept);
    pass(milliseconds(300));
  }
  bootstrap();
  increments();
  if (options_.clock_faults) disturb_clocks();
  const int steps_per_episode = options_.lasting ? kStepsPerLastingFault : kStepsPerEpisode;
  for (int step = 0; step < options_.steps; step += steps_per_episode) {
    await_ready();
    pass(kDisksSettle);
    if (result_.failure) return;
    const std::uint64_t what = random_.below(100);
    if (options_.lasting) outlast_fault();
    else if (what < 60) end_all_on_bad_disks();
    else if (what < 80) restore_old_disk();
    else change_view_beside_bad_disk();
  }
  if (result_.failure) return;
  end_faults();
  if (options_.clock_faults) set_clocks(names_, {});
  const Instant healed = network.time().now;
  await("converged", [this] { return check_converged(cluster_); });
  await_ready();
  result_.converged = network.time().now - healed;
  // Calls are under way, and servers may take a minute to recover from a wrong clock.
  pass(seconds(options_.clock_faults ? 60 : 6));
  await("bank", [this] { return find_pending_message(); });
  if (result_.failure) return;
  if (const auto wrong = check_servers(cluster_, *ledger_, options_.bank)) fail("servers", *wrong);
  watch();
  result_.lived = network.time().now.time_since_epoch();
}

std::optional<std::string> Scenario::find_pending_message() {
  std::vector<std::string> ids = bank_accounts();
  for (const std::int64_t number : ledger_->vouchers) ids.push_back("v" + std::to_string(number));
  for (const std::string& id : ids) {
    const Term read =
        cluster_.rpc(names_.front(), "store", {tuple(atom("read"), atom(kSupervisor), atom(id))});
    if (!read.is_tagged("ok", 2)) return id + " cannot be read: " + to_text(read, 200);
    if (read[1].is_nil()) continue;
    for (const Term& row : read[1][1].elements())
      if (kind_of_row(row[0].bytes()).value_or(RowKind::receipt) != RowKind::receipt)
        return id + " still has timers or messages";
  }
  return std::nullopt;
}

// ---- episodes --------------------------------------------------------------------------------

// The members with the bad disks tend to return first.
void Scenario::end_all_on_bad_disks() {
  const std::vector<std::string> order = shuffled_names();
  const std::vector<std::string> ids = random_.percent(50) ? kPlainServers : bank_accounts();
  const NodeSet voting = read_nodes(cluster_.rpc(names_.front(), "status", {}).at("voters"));
  call_for(random_.between(milliseconds(100), milliseconds(600)), ids);
  const Instant broken = cluster_.network().time().now;
  const std::size_t bad = random_.percent(60) ? order.size() - 1 : random_.below(order.size() + 1);
  for (std::size_t i = 0; i < bad; ++i) break_disk(order[i]);
  burst_of_increments();
  call_for(random_.between(milliseconds(50), seconds(2)), ids);
  // If no voter's disk works, even a graceful stop loses what is only in memory.
  const bool has_disk = std::ranges::any_of(
      std::span(order).subspan(bad), [&](const auto& name) { return voting.contains(atom(name)); });
  if (random_.percent(35) && (options_.sync || has_disk)) {
    stop_gracefully(names_, false);
  } else {
    switch_power_off();
    for (auto& [number, update] : ledger_->updates)
      if (update.answered >= broken - store::kMaxUnsyncedTime) update.may_be_lost = true;
  }
  repair_disks();
  return_in_turn(random_.percent(70) ? order : shuffled_names());
}

// One member misses the last writes, and another one loses them to a copy of its running disk.
void Scenario::restore_old_disk() {
  const std::vector<std::string> spare = spare_voters();
  if (spare.empty()) return end_all_on_bad_disks();
  const std::string &away = spare[0], &restored = spare[1];
  note("the disk of " + short_name(restored) + " is copied");
  cluster_.copy_directory(restored, kOldCopy, SimCluster::Volume::moved);
  call_for(milliseconds(500), kPlainServers);
  pass(kDisksSettle);
  if (random_.percent(50)) stop_gracefully({away}, false);
  else {
    note("kill " + short_name(away));
    cluster_.crash(away);
  }
  pass(seconds(2));
  call_for(seconds(1), random_.percent(50) ? kPlainServers : bank_accounts());
  pass(kDisksSettle);
  switch_power_off();
  const bool is_whole = random_.percent(60);
  note(short_name(restored) + " gets its old " + (is_whole ? "disk" : "states.db") + " back");
  if (is_whole) cluster_.copy_directory(kOldCopy, restored, SimCluster::Volume::moved);
  else cluster_.copy_checkpoints(kOldCopy, restored);
  std::vector<std::string> order = shuffled_names();
  if (random_.percent(70))
    std::ranges::stable_partition(
        order, [&](const auto& name) { return name == away || name == restored; });
  return_in_turn(order);
}

// No call may fail while a member joins, or restarts if the others are a quorum of sound disks.
void Scenario::change_view_beside_bad_disk() {
  const std::vector<std::string> spare = spare_voters();
  if (spare.empty()) return end_all_on_bad_disks();
  break_disk(spare[0]);
  const auto earlier = std::ssize(ledger_->updates);
  call_for(milliseconds(300), bank_accounts());
  if (spare.size() < 5) {
    add_empty_member();
  } else {
    pass(seconds(1));
    stop_gracefully({spare[1]}, false);
    start(spare[1], Files::kept);
  }
  call_for(seconds(2), kPlainServers);
  pass(seconds(6));
  // A clock that steps makes calls expire, and its member unready.
  if (options_.clock_faults) return repair_disks();
  for (const auto& [number, update] : ledger_->updates)
    if (number > earlier && update.answer != Update::Answer::acknowledged)
      fail("one disk", "increment " + std::to_string(number) + " of " + update.id + ", sent at " +
                           stamp(update.asked) + ", has failed");
  for (const auto& [name, status] : statuses())
    if (const std::string why = why_not_ready(status); name != spare[0] && !why.empty())
      fail("one disk", short_name(name) + " is not ready: " + why);
  repair_disks();
}

// ---- their steps -----------------------------------------------------------------------------

void Scenario::call_for(Duration time, const std::vector<std::string>& ids) {
  called_ids_ = ids;
  pass(time);
  called_ids_.clear();
}

void Scenario::break_disk(const std::string& name) {
  const auto [fault, text] = random_.one_of(
      std::vector<std::pair<DiskFault, const char*>>{{DiskFault::none, "lags"},
                                                     {DiskFault::hangs, "hangs"},
                                                     {DiskFault::nearly_full, "is nearly full"},
                                                     {DiskFault::full, "is full"}});
  note("the disk of " + short_name(name) + " " + text);
  cluster_.set_disk_fault(name, fault);
  if (fault == DiskFault::none)
    cluster_.slow_disk(name, random_.between(milliseconds(20), seconds(3)));
}

void Scenario::repair_disks() {
  note("all disks are sound");
  for (const std::string& name : names_) {
    cluster_.slow_disk(name, {});
    cluster_.set_disk_fault(name, DiskFault::none);
  }
}

// A bad disk may not have synced the file `behind` either.
void Scenario::switch_power_off() {
  const Instant now = cluster_.network().time().now;
  note("the power of all members is cut");
  if (!options_.sync) ledger_->power_cuts[now] = cluster_.running().size();
  for (auto& [number, update] : ledger_->updates)
    if (update.answered >= now - store::kMaxUnsyncedTime) update.may_be_lost = true;
  for (const std::string& name : cluster_.running()) {
    cluster_.crash(name);
    if (random_.percent(70)) cluster_.network().files(name).erase(kBehindFileName);
  }
}

// The calls in a gap reach only some servers, so the others can still get a late member's writes.
void Scenario::return_in_turn(const std::vector<std::string>& order) {
  std::vector<std::string> ids = bank_accounts();
  ids.insert(ids.end(), kPlainServers.begin(), kPlainServers.end());
  for (std::size_t i = 0; i < order.size() && !result_.failure; ++i) {
    start(order[i], Files::kept);
    pass(random_.between(milliseconds(1), milliseconds(500)));
    if (i + 1 == order.size() || random_.percent(2 * (i + 1) > order.size() ? 20 : 80)) continue;
    pass(random_.between(seconds(1), seconds(random_.percent(10) ? 40 : 6)));
    for (const std::string& id : ids)
      if (random_.percent(40)) increment(random_.one_of(able()), id);
    pass(random_.between(milliseconds(10), seconds(2)));
  }
}

std::vector<std::string> Scenario::shuffled_names() {
  std::vector<std::string> names = names_;
  for (std::size_t left = names.size(); left > 1; --left)
    std::swap(names[left - 1], names[random_.below(left)]);
  return names;
}

// Returns the voters in a random order, or none if they cannot do without one of them.
std::vector<std::string> Scenario::spare_voters() {
  const NodeSet voters = read_nodes(cluster_.rpc(names_.front(), "status", {}).at("voters"));
  std::vector<std::string> names = shuffled_names();
  std::erase_if(names, [&](const std::string& name) {
    return voters.size() < kDefaultLeastVoters || !voters.contains(atom(name));
  });
  return names;
}

}  // namespace supervisorring::sim
