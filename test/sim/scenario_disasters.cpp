// A Scenario of the class `disasters`.
//
// The ring goes through one recovery of the runbook, or is copied for staging, and then changes and
// deletes states. Afterwards some of the old disks start, under their old names or new ones. They
// serve if they can, and only then meet the ring. Nothing that the ring has acknowledged or deleted
// may change, and it has to go on serving.
#include <algorithm>

#include "api/http/site.h"
#include "describe.h"
#include "scenario.h"

namespace supervisorring::sim {

using std::chrono::milliseconds;
using std::chrono::seconds;
using Volume = SimCluster::Volume;

namespace {

constexpr int kDisasterIds = 12;
// A member that was removed leaves after 5 s, and one that is superseded restarts before that.
constexpr int kSecondsOfMeeting = 12;

std::string disaster_id(std::uint64_t number) { return "p" + std::to_string(number); }
std::string shelf_of(const std::string& name) { return short_name(name) + "@shelf"; }

}  // namespace

void Scenario::live_through_disaster() {
  cluster_.network().set_delay(random_.between(std::chrono::microseconds(100), milliseconds(3)));
  called_ids_.clear();
  for (const std::string& name : names_) {
    start(name, Files::kept);
    pass(milliseconds(300));
  }
  await_ready();
  for (int i = 0; i < kDisasterIds; ++i) change_state(disaster_id(i));
  pass(seconds(2));
  if (result_.failure) return;

  const std::uint64_t what = options_.seed % 8;
  if (what < 3) recover_by_force();
  else if (what < 5) recover_without_volumes();
  else if (what == 5) recover_from_backup();
  else if (what == 6) copy_for_staging();
  else force_obsolete_disk();

  await_ready();
  check_states();
  watch();
  result_.converged = Duration();
  result_.lived = cluster_.network().time().now.time_since_epoch();
}

// ---- recoveries ------------------------------------------------------------------------------

void Scenario::recover_by_force() {
  const Group lost = lose_quorum();
  if (random_.percent(30)) add_empty_member();
  pass(random_.between(seconds(3), seconds(8)));
  force_out(names_.front(), lost);
  await_ready();

  if (random_.percent(50)) {
    pass(seconds(2));
    if (random_.percent(50)) move_volumes({names_.front()});
    else restart_member(names_.front(), Files::kept);
    await_ready();
  }
  if (random_.percent(70)) scale_up(static_cast<std::size_t>(options_.nodes) - names_.size());
  change_and_delete();

  const Group old = start_apart(some_of(lost));
  meet(old);
  expect_to_join(old);
}

// The machines boot without their volumes, and after the next stop of all members with them.
void Scenario::recover_without_volumes() {
  const Group lost = lose_quorum();
  for (const std::string& name : lost) {
    cluster_.copy_directory(name, shelf_of(name), Volume::moved);
    names_.push_back(name);
  }
  for (const std::string& name : lost) start(name, Files::lost);
  pass(seconds(10));
  force_out(names_.front(), lost);
  change_and_delete();
  stop_gracefully(names_, false);
  if (result_.failure) return;

  const Group old = some_of(lost);
  for (const std::string& name : old) {
    note(short_name(name) + " gets its volume back");
    cluster_.copy_directory(shelf_of(name), name, Volume::moved);
    start_among(name, old);
  }
  let_serve(old);
  for (const std::string& name : names_) start(name, Files::kept);
  // The disks on which the recovered ring has had these votes are gone too.
  pass(seconds(15));
  if (!why_not_ready(statuses().at(names_.front())).empty()) force_out(names_.front(), old);
  expect_to_join(old);
}

void Scenario::recover_from_backup() {
  const Group lost = names_;
  for (const std::string& name : lost) kill_member(name);
  while (names_.size() < lost.size()) names_.push_back(new_name());
  for (const std::string& name : names_) start_among(name, names_);
  await_ready();

  std::vector<Term> records;
  for (const auto& [id, journal] : journals_)
    records.push_back(tuple(atom("state"), tuple(atom(kSupervisor), atom(id)),
                            server_record(Term::list(journal))));
  for (const Term& request : {tuple(atom("restore"), atom("pause")),
                              tuple(atom("import"), Term::list(records), atom("false")),
                              tuple(atom("restore"), atom("resume"))})
    await("restore", [&]() -> std::optional<std::string> {
      const Term answer = cluster_.rpc(names_.front(), "store", {request});
      if (answer.is_atom("ok") || answer.is_tagged("ok", 2)) return std::nullopt;
      return to_text(answer, 200);
    });
  change_and_delete();

  const Group old = start_apart(some_of(lost));
  meet(old);
  add_member_beside(old);
}

// Staging has copies of all disks, or of one whose fellow voters it removes by force.
void Scenario::copy_for_staging() {
  Group sources = shuffled_names();
  const Group production = sources;
  if (random_.percent(40)) sources.resize(1);
  Group staging;
  for (const std::string& source : sources) {
    staging.push_back(new_name());
    note("the directory of " + short_name(source) + " is copied for " + short_name(staging.back()));
    cluster_.copy_directory(source, staging.back(), Volume::copied);
  }
  change_and_delete();

  for (const std::string& name : staging) start_among(name, staging);
  pass(seconds(8));
  if (sources.size() == 1) force_out(staging.front(), production);
  let_serve(staging);
  for (const auto& [name, status] : statuses())
    if (std::ranges::count(names_, name) > 0 && status.at("members").size() != names_.size())
      fail("staging", short_name(name) + " has the members " + to_text(status.at("members")));
  meet(staging);
  add_member_beside(staging);
}

// A member has long been replaced. Somebody starts it again, and takes the others for lost.
void Scenario::force_obsolete_disk() {
  const std::string obsolete = spare_voters().front();
  kill_member(obsolete);
  const Group others = names_;
  add_empty_member();
  change_and_delete();
  await("voters", [this] { return find_wrong_voters(); });
  // The ring has lived on only if a member that the old disk does not know has a vote.
  if (result_.failure || !latest_voters().includes(atom(names_.back()))) return;

  const Group old = start_apart({obsolete});
  force_out(old.front(), others);
  let_serve(old);
  meet(old);
}

// ---- their steps -----------------------------------------------------------------------------

// Kills most of the voters, and returns them. The first of those that remain is a voter.
Scenario::Group Scenario::lose_quorum() {
  await("voters", [this] { return find_wrong_voters(); });
  const Voters voters = latest_voters();
  Group lost = shuffled_names();
  std::erase_if(lost, [&](const std::string& name) { return !voters.includes(atom(name)); });
  const std::string survivor = lost.back();
  lost.resize(lost.size() / 2 + 1 + random_.below((lost.size() - 1) / 2));

  for (const std::string& name : lost) kill_member(name);
  std::iter_swap(names_.begin(), std::ranges::find(names_, survivor));
  return lost;
}

void Scenario::force_out(const std::string& by, const Group& lost) {
  for (const std::string& name : lost) {
    note(short_name(by) + " is told to remove " + short_name(name) + " by force");
    await("force", [&]() -> std::optional<std::string> {
      const Term answer = cluster_.rpc(by, "store", {tuple(atom("remove"), atom(name))});
      return answer.is_atom("ok") ? std::nullopt : std::optional(to_text(answer, 200));
    });
    pass(random_.between(milliseconds(1), seconds(2)));
  }
}

Scenario::Group Scenario::some_of(Group names) {
  if (random_.percent(30)) names.resize(1 + random_.below(names.size()));
  return names;
}

void Scenario::start_among(const std::string& name, const Group& others) {
  note("start " + short_name(name) + " among " + std::to_string(others.size()));
  if (is_beam(name)) cluster_.start_beam(name, others);
  else cluster_.start(name, others);
}

// Starts the disks where they do not reach the ring, and returns the names that they have now.
Scenario::Group Scenario::start_apart(Group disks) {
  if (result_.failure) return disks;
  const bool renames = random_.percent(50);
  for (std::string& name : disks) {
    if (renames) {
      const std::string old = std::exchange(name, new_name());
      cluster_.copy_directory(old, name, Volume::moved);
    }
    for (const std::string& member : names_) {
      cut_way(name, member);
      cut_way(member, name);
    }
  }
  for (const std::string& name : disks) start_among(name, disks);
  let_serve(disks);
  return disks;
}

// Those that get ready read some states and change others, in more views than the ring has had.
void Scenario::let_serve(const Group& old) {
  returned_.insert(old.begin(), old.end());
  for (std::uint64_t boots = 1 + random_.below(2); boots > 0 && !result_.failure; --boots) {
    pass(seconds(12));
    const auto all = statuses();
    if (!all.contains(old.front()) || !why_not_ready(all.at(old.front())).empty()) return;

    for (int i = 0; i < kDisasterIds; ++i)
      cluster_.ask(old.front(), disaster_id(i),
                   random_.percent(50) ? atom("get") : tuple(atom("increment"), integer(-1)));
    pass(seconds(2));
    if (boots == 1) return;
    for (const std::string& name : old) cluster_.crash(name);
    for (const std::string& name : old) start_among(name, old);
  }
}

void Scenario::meet(const Group& old) {
  if (result_.failure) return;
  note("the old disks meet the ring");
  for (const auto& [pair, count] : std::exchange(cuts_, {}))
    cluster_.network().heal_hosts(pair.first, pair.second);
  for (const std::string& name : old) cluster_.add_to_ring(name, names_.front());

  // The other half of the ids shows what happens to a state that the ring does not write again.
  for (int second = 0; second < kSecondsOfMeeting && !result_.failure; ++second) {
    change_state(disaster_id(2 * random_.below(kDisasterIds / 2)));
    pass(seconds(1));
  }
}

// A new member may ask either cluster first. It has to be in the ring once the other has stopped.
void Scenario::add_member_beside(const Group& other) {
  if (result_.failure) return;
  const std::string name = new_name();
  start_among(name, {random_.one_of(other), random_.one_of(names_)});
  for (int second = 0; second < kSecondsOfMeeting; ++second) {
    change_state(disaster_id(0));
    pass(seconds(1));
  }

  for (const std::string& each : other) {
    kill_member(each);
    pass(random_.between(milliseconds(1), seconds(2)));
  }
  names_.push_back(name);
  await("newcomer", [&]() -> std::optional<std::string> {
    const auto all = statuses();
    if (!all.contains(name) || !all.contains(names_.front())) return "no answer";
    if (all.at(name).at("cluster") == all.at(names_.front()).at("cluster")) return std::nullopt;
    return short_name(name) + " has not joined the cluster that is left";
  });
}

void Scenario::expect_to_join(const Group& old) {
  await("rejoin", [&]() -> std::optional<std::string> {
    const auto all = statuses();
    for (const std::string& name : old) {
      if (!cluster_.runs(name) && !down_.contains(name)) continue;  // It has been removed.
      if (!all.contains(name) || !all.contains(names_.front())) return "no answer";
      if (all.at(name).at("cluster") != all.at(names_.front()).at("cluster"))
        return short_name(name) + " is still in the old cluster";
      if (const std::string why = why_not_ready(all.at(name)); !why.empty())
        return short_name(name) + " is not ready: " + why;
    }
    return std::nullopt;
  });
}

// ---- the states ------------------------------------------------------------------------------

void Scenario::change_state(const std::string& id) {
  if (result_.failure) return;
  std::vector<Term>& journal = journals_[id];
  journal.push_back(integer(++last_change_));
  const std::string by = random_.one_of(names_);
  const auto answer = cluster_.ask(by, id, tuple(atom("increment"), journal.back()));
  if (answer != integer(std::ssize(journal)))
    fail("serves", short_name(by) + " answers " + to_text(answer.value_or(atom("nothing")), 200) +
                       " to increment " + std::to_string(journal.size()) + " of " + id);
}

void Scenario::change_and_delete() {
  await_ready();
  for (int i = 0; i < kDisasterIds && !result_.failure; ++i) {
    const std::string id = disaster_id(i);
    if (i % 3 == 0) change_state(id);
    if (i % 3 != 1) continue;

    for (const char* const step : {"terminate_child", "delete_child"})
      cluster_.rpc(names_.front(), step, {atom(kSupervisor), atom(id)});
    journals_[id].clear();
  }
  pass(seconds(2));
}

void Scenario::check_states() {
  pass(*options_.passivate_after + seconds(2));
  for (const auto& [id, journal] : journals_) {
    if (result_.failure) return;
    const Term state =
        cluster_.ask(random_.one_of(names_), id, atom("get_state")).value_or(atom("no answer"));
    if (state != Term::list(journal))
      fail("recovered",
           id + " has " + to_text(state, 200) + " instead of " + to_text(Term::list(journal), 200));
  }
}

}  // namespace supervisorring::sim
