// The increments of a Scenario, and which of them the rules of ownership allow to be lost.
#include <algorithm>

#include "check_converged.h"
#include "describe.h"
#include "scenario.h"

namespace supervisorring::sim {

using std::chrono::milliseconds;
using std::chrono::seconds;

namespace {

// After so long without a fault, every member has all checkpoints.
constexpr Duration kAllHaveCaughtUp = seconds(5);

// Finds the counter as a user can who does not call it by its id, and calls it there.
void call_directly(ProcessContext& context, const Term& id, bool registered, const Term& request,
                   const CallContinuation& then) {
  const auto found = [=](ProcessContext& own, const CallResult& where) {
    if (!where.ok) return;
    if (where.value.is_pid()) own.call(where.value, request, {}, then);
    else if (registered && where.value.is_atom())
      own.call(tuple(id, where.value), request, {}, then);
  };
  if (registered)
    return context.call(atom("counters.ChildManager"), tuple(atom("get_node"), id), {}, found);
  context.erpc(context.node_name(), atom("supervisorring"), atom("whereis"), {atom("counters"), id},
               seconds(5), found);
}

}  // namespace

// A user on one member increments one counter, then the next.
void Scenario::increments() {
  at(random_.between(milliseconds(5), milliseconds(150)), [this] { increments(); });
  const std::vector<std::string> from = able();
  if (from.empty() || called_ids_.empty()) return;
  const std::string id = random_.one_of(called_ids_);
  if (options_.killed && random_.percent(20)) ask_epoch(random_.one_of(from), id);
  else increment(random_.one_of(from), id);
}

// A burst makes it likely that requests meet each phase of the handoffs that are about to begin.
void Scenario::burst_of_increments() {
  if (options_.legacy > 0 || options_.formed) return;
  for (int i = 0; i < 24; ++i)
    at(random_.between(milliseconds(0), milliseconds(80)), [this] {
      if (const auto from = able(); !from.empty() && !called_ids_.empty())
        increment(random_.one_of(from), random_.one_of(called_ids_));
    });
}

void Scenario::increment(const std::string& by, const std::string& id) {
  const std::int64_t number = std::ssize(ledger_->updates) + 1;
  ledger_->updates[number] = {id, cluster_.network().time().now};
  ++ledger_->counters[id].asked;
  if (options_.bank != Bank::none && !called_ids_.empty() && !is_plain_server(id))
    spend_voucher(by, number);
  const bool may_lose = options_.disasters || (options_.disk_faults && !options_.sync);
  if (options_.servers && options_.quorum && !may_lose) read_count(by, id);
  const Term request =
      options_.legacy > 0 ? atom("increment") : tuple(atom("increment"), integer(number));
  const auto answered = [this, id, number](ProcessContext&, const CallResult& result) {
    Update& update = ledger_->updates.at(number);
    if (result.ok && result.value.is_atom("not_written"))
      update.answer = Update::Answer::not_written;
    if (!result.ok || !result.value.is_int64()) return;
    update.answer = Update::Answer::acknowledged;
    update.answered = cluster_.network().time().now;
    update.count = result.value.to_int64();
    CounterLedger& counter = ledger_->counters[id];
    ++counter.answered;
    if (!counter.counts.insert(result.value.to_int64()).second)
      counter.twice.insert(result.value.to_int64());
  };
  // A merge on a BEAM cannot keep out the callers that hold a pid.
  const bool may_be_direct = !options_.servers && (options_.beams == 0 || !options_.stateful);
  const bool direct = options_.legacy > 0 || (may_be_direct && random_.percent(50));
  cluster_.network().run(by, [=, this](ProcessContext& context) {
    if (direct) call_directly(context, atom(id), options_.registered, request, answered);
    else SimCluster::call_by_id(context, id, request, answered);
    // So the faults also meet handoffs that wait for a deferred reply.
    if (options_.servers && options_.seed % 4 == 2 && number % 8 == 0)
      SimCluster::call_by_id(context, id, tuple(atom("reply_after"), integer(number * 997 % 4'000)),
                             [](ProcessContext&, const CallResult&) {});
  });
}

// A server answers no read with less than was acknowledged before.
void Scenario::read_count(const std::string& by, const std::string& id) {
  cluster_.network().run(by, [=, this](ProcessContext& context) {
    const std::set<std::int64_t>& counts = ledger_->counters[id].counts;
    const std::int64_t least = counts.empty() ? 0 : *counts.rbegin();
    SimCluster::call_by_id(
        context, id, atom("count"), [=, this](ProcessContext&, const CallResult& read) {
          if (read.ok && read.value.as_int64().value_or(least) < least)
            fail("reads", short_name(by) + " has read " + to_text(read.value) + " of " + id +
                              " after " + std::to_string(least) + " was acknowledged");
        });
  });
}

// Whoever asks later gets no smaller one.
void Scenario::ask_epoch(const std::string& by, const std::string& id) {
  const auto answered = [this, id, least = ledger_->counters[id].epoch](ProcessContext&,
                                                                        const CallResult& now) {
    if (!now.ok) return;
    CounterLedger& counter = ledger_->counters[id];
    counter.epoch = std::max(counter.epoch, now.value.to_int64());
    if (now.value.to_int64() < least) counter.epoch_went_back = true;
  };
  cluster_.network().run(by, [=](ProcessContext& context) {
    SimCluster::call_by_id(context, id, atom("epoch"), answered);
  });
}

// ---- losses that the rules allow ------------------------------------------------------------

// Under `quorum` these are the ones that a member has warned of.
void Scenario::heard_of_loss(const LogLine& line) {
  if (!options_.stateful || !options_.quorum || line.level != LogLevel::warning) return;
  const bool suspended =
      (!options_.sync && line.text.starts_with("a quorum of the voters has restarted")) ||
      line.text.find(" come from another ring") != std::string::npos ||
      line.text.find(" is no voter any more, by force") != std::string::npos;
  for (auto& [number, update] : ledger_->updates)
    if (suspended ||
        (!options_.saves && line.text.starts_with("state dropped: child " + update.id + " ")))
      update.may_be_lost = true;
}

// A child without migrate that changes its language before its first checkpoint cannot be told
// from one that never saves, so that handoff is reported. Without faults, no other one may be.
void Scenario::check_drop(const LogLine& line) {
  const auto has = [&](const std::string& part) {
    return line.text.find(part) != std::string::npos;
  };
  if (faults() == Faults::yes || !has("state dropped: ") || !has("no migrate has run")) return;
  const bool left_a_beam = has("the state of a BEAM process");
  const auto was_saved = [&](const auto& execution) {
    const Update& update = ledger_->updates.at(execution.first);
    return update.answer == Update::Answer::acknowledged && has(" child " + update.id + " ") &&
           is_beam(execution.second.front()) == left_a_beam;
  };
  if (options_.migrates || options_.servers ||
      std::ranges::any_of(cluster_.executions(), was_saved))
    fail("logs", "although nothing has failed: " + line.text);
}

// Tells whether half of the voters may lack the latest checkpoints, because they are gone for good
// or have restarted since the ring last served a call.
bool Scenario::has_lost_quorum(const Term& voters) const {
  Instant served{};
  for (const auto& [number, update] : ledger_->updates)
    if (update.answer == Update::Answer::acknowledged) served = update.asked;
  const auto lacking = std::ranges::count_if(voters.elements(), [&](const Term& voter) {
    const std::string name(voter.atom_name());
    return !cluster_.runs(name) || memory_lost_.at(name) + kAllHaveCaughtUp > served;
  });
  return 2 * lacking >= std::ssize(voters.elements());
}

// A voter that has left for good in a minority may have taken the latest checkpoints with it. The
// others rightly wait for it, until an operator removes it by force. Any other stall is a failure.
void Scenario::remove_lost_voters() {
  const Instant now = cluster_.network().time().now;
  if (!options_.quorum || options_.legacy > 0 || now < next_removal_) return;
  next_removal_ = now + seconds(10);
  for (const auto& [member, status] : statuses()) {
    const Term& voters = *status.find("voters");
    if (!cluster_.runs(member) || !has_lost_quorum(voters)) continue;
    for (const Term& voter : voters.elements()) {
      if (cluster_.runs(std::string(voter.atom_name()))) continue;
      note(short_name(member) + " is told to remove " + to_text(voter) + " by force");
      cluster_.order(member, "store", {tuple(atom("remove"), voter)},
                     [](ProcessContext&, const Term&) {});
    }
  }
}

// Under `keep_all` an increment is lost with the last member that is sure to have its checkpoint.
void Scenario::memory_lost(const std::string& name) {
  memory_lost_[name] = cluster_.network().time().now;
  whole_since_.reset();
  if (!options_.stateful || options_.quorum || !options_.saves || options_.sync) return;
  for (const auto& [number, members] : cluster_.executions()) {
    Update& update = ledger_->updates.at(number);
    if (!update.replicas) update.replicas = {members.front()};
    update.replicas->erase(name);
    update.may_be_lost = update.may_be_lost || update.replicas->empty();
  }
}

void Scenario::note_replicas() {
  at(milliseconds(250), [this] { note_replicas(); });
  const Instant now = cluster_.network().time().now;
  const std::vector<std::string> running = cluster_.running();
  if (!cuts_.empty() || able() != running || check_converged(cluster_)) return whole_since_.reset();
  if (!whole_since_) whole_since_ = now;
  for (auto& [number, update] : ledger_->updates)
    if (update.answer == Update::Answer::acknowledged &&
        now - std::max(update.asked, *whole_since_) > kAllHaveCaughtUp)
      update.replicas.emplace(running.begin(), running.end());
}

}  // namespace supervisorring::sim
