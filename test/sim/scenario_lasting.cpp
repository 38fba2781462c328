// The episodes of a Scenario of the class `lasting`, which is otherwise one of `durable`.
//
// A fault stays for minutes while members join, stop and are replaced, and service is checked
// before it ends.
#include <algorithm>

#include "api/http/site.h"
#include "check_service.h"
#include "describe.h"
#include "scenario.h"
#include "sim_state_disk.h"

namespace supervisorring::sim {

using std::chrono::milliseconds;
using std::chrono::seconds;

void Scenario::outlast_fault() {
  const std::uint64_t what = random_.below(100);
  if (options_.busy) restart_beside_busy_states();
  else if (what < 65) outlast_broken_links();
  else if (what < 78) outlast_bad_disk();
  else if (what < 90) fail_reads_of_all_copies();
  else set_all_copies_aside();
}

// ---- episodes --------------------------------------------------------------------------------

// Sometimes a disk is bad as well, which the choice of the members has to respect.
void Scenario::outlast_broken_links() {
  Names current(names_.begin(), names_.end());
  const std::string bad_disk = random_.percent(15) ? random_.one_of(names_) : "";
  call_for(milliseconds(300), bank_accounts());
  if (!bad_disk.empty()) fail_syncs(bad_disk);
  for (std::uint64_t left = 1 + random_.below(names_.size() - 1); left > 0; --left)
    break_link_of(random_.one_of(names_));
  for (std::uint64_t left = 1 + random_.below(3); !result_.failure; --left) {
    current = expect_lasting_service(current, bad_disk);
    if (left == 0) break;
    if (random_.percent(15)) break_link_of(random_.one_of(names_));
    else operate_during_fault(current, bad_disk);
  }
  note("all links work again");
  cluster_.network().refuse_nobody();
  for (const auto& [way, count] : std::exchange(cuts_, {}))
    cluster_.network().heal_hosts(way.first, way.second);
  refused_.clear();
  repair_disks();
  for (const std::string& name : names_) start(name, Files::kept);
  expect_all_ready("return", kReturnsWithin);
}

void Scenario::outlast_bad_disk() {
  const std::string name = random_.one_of(names_);
  call_for(milliseconds(500), bank_accounts());
  if (random_.percent(50)) fail_syncs(name);
  else fail_reads(name, true);
  Names current(names_.begin(), names_.end());
  current = expect_lasting_service(current, name);
  operate_during_fault(current, name);
  expect_lasting_service(current, name);
  fail_reads(name, false);
  repair_disks();
  for (const std::string& each : names_) start(each, Files::kept);
}

// The errors end by themselves, so no operator may be needed.
void Scenario::fail_reads_of_all_copies() {
  const std::string away = write_without_one_member();
  for (const std::string& name : all_but(away)) fail_reads(name, true);
  call_for(seconds(1), bank_accounts());
  const bool all_doubt = std::ranges::all_of(statuses(), [](const auto& each) {
    return each.second.at("saved").at("damage") == binary(kReadFails);
  });
  pass(seconds(random_.percent(30) ? 0 : 12));
  for (const std::string& name : all_but(away))
    if (all_doubt && !cluster_.runs(name))
      fail("copies", short_name(name) + " has given up its copy for one that is in doubt too");
  for (const std::string& name : all_but(away)) fail_reads(name, false);
  pass(seconds(5));
  for (const std::string& name : names_) start(name, Files::kept);
  expect_all_ready("copies", kServesWithin);
}

// The files only seemed corrupt, and the operator puts them back.
void Scenario::set_all_copies_aside() {
  const std::string away = write_without_one_member();
  const std::vector<std::string> hit = all_but(away);
  for (const std::string& name : hit) {
    note("states.db of " + short_name(name) + " is corrupt at its next start");
    cluster_.crash(name);
    cluster_.states_of(name).condemn();
  }
  for (const std::string& name : names_) start(name, Files::kept);
  pass(kServesWithin);
  for (const auto& [name, status] : statuses()) {
    const std::string why = why_not_ready(status);
    if (why.empty()) fail("copies", short_name(name) + " is ready without the newest writes");
    if (name != away && why.find(kStatesSetAside) == std::string::npos)
      fail("copies", short_name(name) + " does not name its file: " + why);
  }
  for (const std::string& name : hit) cluster_.crash(name);
  for (const std::string& name : hit) {
    cluster_.states_of(name).put_back();
    start(name, Files::kept);
  }
}

// Each state changes faster than the network carries all of them, though its splices are small.
void Scenario::restart_beside_busy_states() {
  constexpr int kServers = 60;
  const auto is_busy = std::make_shared<bool>(true);
  for (int i = 0; i < kServers; ++i)
    at(milliseconds(20 * i), [=, this] { keep_busy(kHeavyServer + std::to_string(i), is_busy); });
  pass(seconds(4));
  cluster_.network().set_bandwidth(12'000'000);
  const std::string name = random_.one_of(all_but(names_.front()));
  cluster_.crash(name);
  pass(seconds(3));
  const bool has_files = random_.percent(50);
  start(name, has_files ? Files::kept : Files::lost);
  // A first copy pauses between its pages.
  expect_all_ready("catch-up", has_files ? kReturnsWithin : kServesWithin);
  *is_busy = false;
  cluster_.network().set_bandwidth(0);
}

// ---- their steps -----------------------------------------------------------------------------

void Scenario::keep_busy(const std::string& id, const std::shared_ptr<bool>& is_busy) {
  if (!*is_busy) return;
  increment(names_.front(), id);
  at(milliseconds(1'200), [=, this] { keep_busy(id, is_busy); });
}

// A firewall drops the packets of one direction or of both, or it rejects them.
void Scenario::break_link_of(const std::string& a) {
  const std::string b = random_.one_of(all_but(a));
  const std::uint64_t how = random_.below(5);
  note(short_name(a) + " and " + short_name(b) + " lose their link, in way " + std::to_string(how));
  if (how == 0) {
    for (const auto& [from, to] : {std::pair(a, b), std::pair(b, a)}) {
      cluster_.network().refuse(from, to);
      refused_.emplace(from, to);
    }
    return cluster_.network().close_connections(a, b);
  }
  if (how <= 3) cut_way(a, b);
  if (how >= 2) cut_way(b, a);
}

void Scenario::fail_syncs(const std::string& name) {
  note("each sync of " + short_name(name) + " fails");
  cluster_.set_disk_fault(name, DiskFault::full);
}

void Scenario::fail_reads(const std::string& name, bool fail) {
  note("the reads of " + short_name(name) + (fail ? " fail" : " work"));
  cluster_.states_of(name).fail_reads(fail);
}

// Returns that member, which has no quorum by itself.
std::string Scenario::write_without_one_member() {
  const Voters voters = latest_voters();
  const std::vector<std::string> names = shuffled_names();
  std::string away = *std::ranges::find_if(
      names, [&](const std::string& name) { return !voters.has_quorum({atom(name)}); });
  stop_gracefully({away}, false);
  call_for(seconds(2), bank_accounts());
  pass(seconds(6));
  return away;
}

// A member that stops may stay away until the fault ends. With a join before, that is a deploy.
void Scenario::operate_during_fault(Names& current, const std::string& bad_disk) {
  if (result_.failure) return;
  if (random_.percent(40)) {
    add_empty_member();
    if (random_.percent(40)) break_link_of(names_.back());
    if (random_.percent(50)) return;
    pass(seconds(5));
  }
  const std::string name = random_.one_of(all_but(bad_disk));
  if (!cluster_.runs(name)) return start(name, Files::kept);
  current.erase(name);
  if (options_.sync && random_.percent(40)) {
    note("kill " + short_name(name));
    cluster_.crash(name);
  } else {
    stop_gracefully({name}, false);
  }
  if (random_.percent(30)) return;
  pass(random_.between(milliseconds(100), seconds(8)));
  start(name, Files::kept);
}

// ---- their demands ---------------------------------------------------------------------------

// Returns the members that were ready.
Names Scenario::expect_lasting_service(const Names& current, const std::string& bad_disk) {
  call_for(seconds(1), bank_accounts());
  pass(kServesWithin - seconds(1));
  const auto are_linked = [this](const std::string& a, const std::string& b) {
    return !cuts_.contains({host_of(a), host_of(b)}) && !refused_.contains({a, b});
  };
  LastingFault fault{latest_voters(), cluster_.running(), current, !bad_disk.empty(), are_linked};
  std::erase(fault.sound, bad_disk);
  // Without a quorum of disks, only a write shows a member that it cannot serve.
  if (fault.has_bad_disk && !check_service(fault, {})) return {};
  Names ready = ready_members();
  if (const auto wrong = check_service(fault, ready)) fail("service", *wrong);
  const auto earlier = std::ssize(ledger_->updates);
  for (int look = 0; look < 5 && !result_.failure; ++look) {
    for (const std::string& name : ready) increment(name, random_.one_of(bank_accounts()));
    pass(random_.between(seconds(1), seconds(6)));
    if (!std::ranges::includes(ready_members(), ready))
      fail("service", "a member does not stay ready");
  }
  pass(seconds(5));
  for (const auto& [number, update] : ledger_->updates)
    if (number > earlier && update.answer != Update::Answer::acknowledged)
      fail("service", "increment " + std::to_string(number) + " of " + update.id +
                          ", sent through a ready member at " + stamp(update.asked) + ", failed");
  return ready;
}

void Scenario::expect_all_ready(const std::string& checker, Duration within) {
  const Instant until = cluster_.network().time().now + within;
  while (!result_.failure && cluster_.network().time().now < until) {
    if (ready_members().size() == names_.size()) return;
    pass(milliseconds(500));
  }
  for (const auto& [name, status] : statuses())
    if (const std::string why = why_not_ready(status); !why.empty())
      fail(checker, short_name(name) + " is not ready: " + why);
}

Names Scenario::ready_members() {
  Names ready;
  for (const auto& [name, status] : statuses()) {
    const std::string why = why_not_ready(status);
    if (why.empty()) ready.insert(name);
    else note(short_name(name) + " is not ready: " + why);
  }
  return ready;
}

Voters Scenario::latest_voters() {
  Voters latest;
  for (const std::string& name : names_) {
    const auto& files = cluster_.network().files(name);
    if (!files.contains(kViewFileName)) continue;
    const Voters voters = read_view_file(files.at(kViewFileName))->voters;
    if (voters.stamp > latest.stamp) latest = voters;
  }
  return latest;
}

}  // namespace supervisorring::sim
