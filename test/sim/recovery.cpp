#include "recovery.h"

#include <algorithm>
#include <sstream>

#include "api/health/health.h"
#include "cluster/member/nano_ring.h"

namespace supervisorring::sim {
namespace {

using StepKind = RecoveryStep::Kind;

constexpr std::array kStepNames{"stop", "kill", "start",  "empty", "old",
                                "cut",  "heal", "remove", "force", "bootstrap"};
// A silent member is given up, or a repaired link is used again, within this time.
constexpr int kSecondsToSettle = 11;
constexpr const char* kJournalId = "journal";

char letter_of(std::size_t member) { return static_cast<char>('a' + member); }
bool has_two_members(StepKind kind) { return kind >= StepKind::cut && kind <= StepKind::force; }

SimClusterOptions without_settings() {
  return {.children = 0,
          .journals = true,
          .registered = false,
          .passivate_after = std::chrono::milliseconds(500),
          .longest_write = std::chrono::milliseconds(10),
          .bootstraps = false};
}

bool reports_unserved_writes(const Term& status) {
  return status.is_map() && std::ranges::any_of(assess_health(status).problems, [](const auto& it) {
           const std::string_view cause = it.cause;
           return cause == "other_cluster" || cause == "lost_writes" || cause == "superseded_data";
         });
}

}  // namespace

std::string to_text(const RecoverySteps& steps) {
  std::string text;
  for (const RecoveryStep& step : steps) {
    text += (text.empty() ? "" : ",") + std::string(kStepNames.at(std::size_t(step.kind))) + ":" +
            letter_of(step.member);
    if (has_two_members(step.kind)) text += letter_of(step.other);
  }
  return text;
}

std::optional<RecoverySteps> read_recovery_steps(const std::string& text) {
  std::map<std::string, RecoveryStep> known;
  for (std::size_t kind = 0; kind < kStepNames.size(); ++kind)
    for (std::uint8_t member = 0; member < kRecoveryMembers; ++member)
      for (std::uint8_t other = 0; other < kRecoveryMembers; ++other) {
        const RecoveryStep step{StepKind(kind), member, other};
        known.emplace(to_text({step}), step);
      }

  RecoverySteps steps;
  std::istringstream words(text);
  for (std::string word; std::getline(words, word, ',');) {
    if (!known.contains(word)) return std::nullopt;
    steps.push_back(known.at(word));
  }
  return steps;
}

Recovery::Recovery(Trace trace) : trace_(std::move(trace)), cluster_(without_settings()) {
  for (std::size_t i = 0; i < kRecoveryMembers; ++i) {
    members_[i].name = letter_of(i) + std::string("@h") + letter_of(i);
    members_[i].shelf_name = letter_of(i) + std::string("@shelf");
  }
  for (std::size_t i = 0; i < kRecoveryMembers; ++i) start(i);
  cluster_.advance(std::chrono::seconds(kSecondsToSettle));
  command(0, "cluster", atom("bootstrap"));
  settle();

  for (Member& member : members_) {
    cluster_.copy_directory(member.name, member.shelf_name, SimCluster::Volume::moved);
    member.shelf = member.disk;
  }
  settle();
  if (writes_.size() != 2) fail("founding", "the new cluster does not serve");
}

// ---- steps -----------------------------------------------------------------------------------

RecoverySteps Recovery::possible_steps() const {
  RecoverySteps steps;
  for (std::uint8_t one = 0; one < kRecoveryMembers; ++one) {
    const bool serves = members_[one].answer.has_value();
    if (runs(one)) steps.insert(steps.end(), {{StepKind::stop, one}, {StepKind::kill, one}});
    else
      for (const StepKind kind : {StepKind::start, StepKind::start_empty, StepKind::start_old})
        steps.push_back({kind, one});
    if (runs(one) && !serves) steps.push_back({StepKind::bootstrap, one});

    for (std::uint8_t other = 0; other < kRecoveryMembers; ++other) {
      if (one < other)
        steps.push_back(
            {cuts_.contains({one, other}) ? StepKind::heal : StepKind::cut, one, other});
      if (!runs(one) || members_[one].forces.contains(other)) continue;
      // With a quorum, force is an ordinary removal.
      steps.push_back({serves ? StepKind::remove : StepKind::force, one, other});
    }
  }
  return steps;
}

bool Recovery::take(RecoveryStep step) {
  ++step_;
  if (trace_) trace_("==== " + to_text({step}));
  if (!apply(step)) return false;
  settle();
  return true;
}

bool Recovery::apply(RecoveryStep step) {
  Member& member = members_[step.member];
  const std::string& other = members_[step.other].name;
  SimNetwork& network = cluster_.network();
  switch (step.kind) {
    case StepKind::stop:
      member.has_stopped = true;
      cluster_.leave(member.name);
      cluster_.run_until([&] { return !runs(step.member); }, std::chrono::minutes(1));
      [[fallthrough]];
    case StepKind::kill: cluster_.crash(member.name); return true;
    case StepKind::start_empty:
      swap_with_shelf(member);
      network.files(member.name).clear();
      cluster_.lose_list(member.name);
      member.disk = {};
      [[fallthrough]];
    case StepKind::start: start(step.member); return true;
    case StepKind::start_old:
      swap_with_shelf(member);
      member.disk.is_old = !std::ranges::includes(member.disk.writes, member.shelf.writes);
      start(step.member);
      return true;
    case StepKind::cut:
      network.cut(member.name, other);
      return cuts_.insert({step.member, step.other}).second;
    case StepKind::heal:
      network.heal(member.name, other);
      return cuts_.erase({step.member, step.other}) > 0;
    case StepKind::remove:
      if (std::ranges::count(cluster_.view(member.name).new_up, atom(other)) > 0) return false;
      network.run(member.name, [other](ProcessContext& context) {
        context.send(atom(kNanoRingName), del_node_message(atom(other)));
      });
      named_.insert(step.other);
      member.removals.insert(step.other);
      return true;
    case StepKind::force:
      if (!command(step.member, "store", tuple(atom("remove"), atom(other)))) return false;
      for (Members* const set : {&named_, &forced_, &member.forces}) set->insert(step.other);
      member.removals.insert(step.other);
      return true;
    case StepKind::bootstrap:
      if (!command(step.member, "cluster", atom("bootstrap"))) return false;
      // A member that has copied the store takes it along, so its cluster has a parent.
      if (cluster_of(step.member) != ClusterId::none) named_ = forced_ = {0, 1, 2};
      return true;
  }
  return false;
}

bool Recovery::command(std::size_t by, const char* function, const Term& request) {
  return cluster_.rpc(members_[by].name, function, {request}).is_atom("ok");
}

void Recovery::start(std::size_t member) {
  std::vector<std::string> all;
  for (const Member& each : members_) all.push_back(each.name);
  members_[member].forces.clear();
  members_[member].has_stopped = false;
  cluster_.start(members_[member].name, all);
}

void Recovery::swap_with_shelf(Member& member) {
  const std::string hand = "hand@shelf";
  for (const auto& [from, to] :
       {std::pair(member.name, hand), {member.shelf_name, member.name}, {hand, member.shelf_name}})
    cluster_.copy_directory(from, to, SimCluster::Volume::moved);
  std::swap(member.disk, member.shelf);
  member.set_aside.clear();
}

void Recovery::settle() {
  for (int second = 0; second < kSecondsToSettle; ++second) {
    std::array<bool, kRecoveryMembers> ran{};
    for (std::size_t i = 0; i < kRecoveryMembers; ++i) ran[i] = runs(i);
    if (second % 4 == 0) note_removals();
    cluster_.advance(std::chrono::seconds(1));
    for (std::size_t i = 0; i < kRecoveryMembers; ++i) {
      if (!ran[i] || runs(i)) continue;
      second = 0;
      if (record_of(members_[i].name).is_superseded()) restart_superseded(i);
      else if (cluster_of(i) != ClusterId::none && !removed_.contains({cluster_of(i), i}) &&
               !removed_.contains({record_of(members_[i].name).lineage.parent, i}))
        fail("apart", letter_of(i) + std::string(" has ended, and its cluster has not removed it"));
    }
  }
  read_all();
  for (std::size_t i = 0; i < kRecoveryMembers; ++i)
    if (members_[i].answer) check_answer(i);
  write_to_each_cluster();
}

// Its service manager would do that.
void Recovery::restart_superseded(std::size_t member) {
  const ViewRecord record = record_of(members_[member].name);
  const std::optional<int> since = clusters_[record.cluster].serves_since;
  const auto successor = clusters_.find(record.lineage.cluster);
  const int forced_at = successor != clusters_.end() ? successor->second.born_at : step_;
  if (!forced_.contains(member) && !members_[member].disk.writes.empty())
    fail("superseded", letter_of(member) + std::string(" is unnamed"));
  if (since && *since < forced_at && members_[member].answer)
    fail("superseded", letter_of(member) + std::string(" has served since before the force"));

  members_[member].set_aside.merge(std::exchange(members_[member].disk, {}).writes);
  start(member);
}

void Recovery::read_all() {
  for (Member& member : members_) {
    member.answer.reset();
    member.status = Term();
    if (!cluster_.runs(member.name)) continue;
    cluster_.order(member.name, "call",
                   {atom(kSupervisor), atom(kJournalId), atom("get_state"), integer(400)},
                   [&member](ProcessContext&, const Term& journal) {
                     if (!journal.is_proper_list()) return;
                     member.answer.emplace();
                     for (const Term& each : journal.elements())
                       member.answer->insert(each.to_int64());
                   });
    cluster_.order(member.name, "status", {},
                   [&member](ProcessContext&, const Term& status) { member.status = status; });
  }
  cluster_.advance(std::chrono::milliseconds(500));

  std::set<ClusterId> serving;
  for (std::size_t i = 0; i < kRecoveryMembers; ++i) {
    const ViewRecord record = record_of(members_[i].name);
    const auto [born, is_new] =
        clusters_.try_emplace(record.cluster, Cluster{record.lineage.parent, step_});
    for (std::size_t other = 0; is_new && other < kRecoveryMembers; ++other) {
      const auto parent = record.lineage.ancestors.find(record.lineage.parent);
      if (parent != record.lineage.ancestors.end() && !reaches(i, other) &&
          !parent->second.voters.contains(record_of(members_[other].name).replica))
        born->second.unknown.insert(other);
    }
    if (members_[i].answer) serving.insert(record.cluster);
  }
  for (auto& [id, cluster] : clusters_)
    cluster.serves_since =
        serving.contains(id) ? std::optional(cluster.serves_since.value_or(step_)) : std::nullopt;
  if (!trace_) return;

  const auto& logs = cluster_.network().logs();
  for (; logs_traced_ < logs.size(); ++logs_traced_)
    trace_(logs[logs_traced_].node + ": " + logs[logs_traced_].text);
  for (const Member& member : members_) {
    if (!member.status.is_map()) continue;
    std::string line = "> " + member.name + " of " + to_text(member.status.at("cluster")) + " has";
    for (const std::int64_t write : member.answer.value_or(Journal{}))
      line += " " + std::to_string(write);
    for (const HealthProblem& problem : assess_health(member.status).problems)
      line += "\n    " + problem.detail + " " + problem.command;
    trace_(line);
  }
}

void Recovery::write_to_each_cluster() {
  std::map<ClusterId, Members> serving;
  for (std::size_t i = 0; i < kRecoveryMembers; ++i)
    if (members_[i].answer && members_[i].status.at("unavailable").bytes().empty())
      serving[cluster_of(i)].insert(i);

  for (const auto& [cluster, holders] : serving) {
    const Member& first = members_[*holders.begin()];
    Journal journal = *first.answer;
    const Term request = tuple(atom("increment"), integer(++last_write_));
    if (cluster_.ask(first.name, kJournalId, request).value_or(Term()).is_int64()) {
      const auto is_old = [this](std::size_t holder) { return members_[holder].disk.is_old; };
      writes_.emplace(last_write_, Write{cluster, {}, step_, std::ranges::any_of(holders, is_old)});
      journal.insert(last_write_);
    }
    for (const std::size_t holder : holders) {
      members_[holder].disk = {journal};
      members_[holder].forces.clear();
      for (const std::int64_t write : journal)
        if (writes_.contains(write)) writes_.at(write).holders.insert(holder);
    }
  }
  // The members tell each other how far their disks have come.
  if (!serving.empty()) cluster_.advance(std::chrono::milliseconds(1'500));
}

// ---- the judge -------------------------------------------------------------------------------

void Recovery::check_answer(std::size_t member) {
  const ClusterId cluster = cluster_of(member);
  const Journal& answer = *members_[member].answer;
  for (const auto& [number, write] : writes_) {
    const std::string what = "write " + std::to_string(number) + " at " + letter_of(member);
    if (answer.contains(number)) {
      if (!is_inherited(write, cluster)) fail("apart", what + " is of another cluster");
      continue;
    }
    if (!is_excused(number, member)) fail("stale", what + " is missing");
    check_health(member, number);
  }
}

// A removal counts in each cluster in which the member that got the command has had company.
void Recovery::note_removals() {
  for (std::size_t one = 0; one < kRecoveryMembers; ++one)
    for (std::size_t other = 0; other < kRecoveryMembers; ++other)
      if (one != other && reaches(one, other) && cluster_of(one) == cluster_of(other))
        for (const std::size_t gone : members_[one].removals)
          removed_.emplace(cluster_of(one), gone);
}

void Recovery::check_health(std::size_t member, std::int64_t write) {
  const auto reports = [](const Member& each) { return reports_unserved_writes(each.status); };
  for (std::size_t other = 0; other < kRecoveryMembers; ++other) {
    const Member& holder = members_[other];
    if (!reaches(member, other) || std::ranges::any_of(members_, reports)) continue;
    if (holder.disk.writes.contains(write) || holder.set_aside.contains(write))
      fail("health", "write " + std::to_string(write) + " is not served by " + letter_of(member) +
                         ", and is on the disk of " + letter_of(other));
  }
}

bool Recovery::is_inherited(const Write& write, ClusterId by) const {
  if (write.cluster == by) return true;
  const auto heir = clusters_.find(by);
  return heir != clusters_.end() && heir->second.parent != ClusterId::none &&
         write.step < heir->second.born_at && is_inherited(write, heir->second.parent);
}

bool Recovery::is_excused(std::int64_t number, std::size_t member) {
  const Write& write = writes_.at(number);
  const ClusterId own = cluster_of(member);
  for (ClusterId id = own; clusters_.contains(id) && id != ClusterId::none;
       id = clusters_.at(id).parent)
    if (clusters_.at(id).given_up.contains(number)) return true;

  bool uses_old_copy = write.is_on_old_copy, is_in_reach = false, is_overruled = false;
  for (std::size_t other = 0; other < kRecoveryMembers; ++other) {
    if (!reaches(member, other) || cluster_of(other) != own) continue;
    uses_old_copy = uses_old_copy || members_[other].disk.is_old;
    is_in_reach = is_in_reach || members_[other].disk.writes.contains(number);
    is_overruled = is_overruled || (forced_.contains(other) && !is_inherited(write, own));
  }
  // A recovered cluster owes nothing to what the other acknowledges afterwards.
  is_overruled =
      is_overruled || (clusters_.at(own).parent != ClusterId::none && !is_inherited(write, own));
  Members given_up = named_;
  given_up.insert(clusters_.at(own).unknown.begin(), clusters_.at(own).unknown.end());
  if (root_of(write.cluster) == root_of(own) && !std::ranges::includes(given_up, write.holders) &&
      !is_overruled && (!uses_old_copy || is_in_reach))
    return false;

  clusters_.at(own).given_up.insert(number);
  return true;
}

ClusterId Recovery::root_of(ClusterId cluster) const {
  const auto found = clusters_.find(cluster);
  const bool has_parent = found != clusters_.end() && found->second.parent != ClusterId::none;
  return has_parent ? root_of(found->second.parent) : cluster;
}

void Recovery::fail(const std::string& rule, const std::string& why) {
  if (!failure_) failure_ = rule + ": " + why;
}

// ---- looking ---------------------------------------------------------------------------------

bool Recovery::reaches(std::size_t one, std::size_t other) const {
  return runs(one) && runs(other) && !cuts_.contains({one, other});
}

ViewRecord Recovery::record_of(const std::string& directory) {
  auto& files = cluster_.network().files(directory);
  if (!files.contains(kViewFileName)) return {};
  ViewRecord record = read_view_file(files.at(kViewFileName)).value();
  if (files.contains(kLineageFileName))
    record.lineage = read_lineage_file(files.at(kLineageFileName)).value();
  return record;
}

std::uint64_t Recovery::fingerprint() {
  std::array<std::size_t, kRecoveryMembers> order{0, 1, 2};
  std::string least = describe(order);
  while (std::ranges::next_permutation(order).found) least = std::min(least, describe(order));
  return std::hash<std::string>()(least);
}

// Clusters are numbered as they occur, and disks are ranked by their last write.
std::string Recovery::describe(const std::array<std::size_t, kRecoveryMembers>& order) {
  std::string text;
  const auto put = [&](auto... values) { ((text += static_cast<char>('0' + values)), ...); };
  std::map<ClusterId, std::size_t> numbers{{ClusterId::none, 0}};
  const auto number_of = [&](ClusterId id) {
    return numbers.emplace(id, numbers.size()).first->second;
  };
  const auto last_of = [](const Disk& disk) {
    return disk.writes.empty() ? 0 : *disk.writes.rbegin();
  };
  Journal lasts{0};
  for (const Member& member : members_) lasts.insert({last_of(member.disk), last_of(member.shelf)});

  const auto put_disk = [&](const std::string& directory, const Disk& disk) {
    const ViewRecord record = record_of(directory);
    const Voters& voters = record.voters;
    put(number_of(record.cluster), number_of(record.lineage.parent), disk.is_old,
        record.lineage.ancestors.size(), std::distance(lasts.begin(), lasts.find(last_of(disk))));
    const auto& files = cluster_.network().files(directory);
    const LwwSet ring =
        files.contains(kRingFileName) ? read_ring_file(files.at(kRingFileName))->nodes : LwwSet();
    for (const std::size_t other : order) {
      const Term name = atom(members_[other].name);
      put(voters.current.contains(name), voters.previous.contains(name), ring.is_member(name),
          voters.exist() && tie_holder(voters.current, voters.tie_breaker) == name,
          voters.name_of(record_of(members_[other].name).replica) == name);
    }
  };

  for (const std::size_t one : order) {
    const Member& member = members_[one];
    put(runs(one), member.has_stopped, member.answer.has_value(), member.set_aside.empty(),
        named_.contains(one), forced_.contains(one));
    put_disk(member.name, member.disk);
    put_disk(member.shelf_name, member.shelf);
    for (const std::size_t other : order) {
      const auto since = clusters_[cluster_of(one)].serves_since;
      put(cuts_.contains({one, other}), member.forces.contains(other),
          since && *since < clusters_[cluster_of(other)].born_at);
    }
  }
  return text;
}

}  // namespace supervisorring::sim
