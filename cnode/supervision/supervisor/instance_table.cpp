#include "supervision/supervisor/instance_table.h"

#include <algorithm>
#include <ranges>

#include "otp/util/check.h"

namespace supervisorring {

InstanceTable::Entry& InstanceTable::add_start(StartToken token, const Term& id,
                                               std::unique_ptr<Candidacy> candidacy) {
  const auto [added, is_new] = entries_.try_emplace(token);
  detail::require(is_new, "a start has a new token");
  detail::require(!candidacy || candidates_.emplace(id, token).second, "a child has one candidate");

  Entry& entry = added->second;
  entry.token_ = token;
  entry.id_ = id;
  entry.candidacy_ = std::move(candidacy);
  return entry;
}

InstanceTable::Entry& InstanceTable::advance(Supervisor& supervisor, const Term& id,
                                             const Term& pid, Phase phase) {
  Entry* const known = find(pid);
  Entry& entry = known != nullptr ? *known : add_start(supervisor.reserve_token(), id);
  set_pid(entry, pid);
  advance(entry, phase);
  return entry;
}

void InstanceTable::advance(Entry& entry, Phase phase) {
  if (phase <= entry.phase_) return;
  if (halted(entry.id_) == &entry) halted_.erase(entry.id_);
  if (phase == Phase::halted) halted_.insert_or_assign(entry.id_, entry.token_);
  entry.phase_ = phase;
}

void InstanceTable::set_pid(Entry& entry, const Term& pid) {
  detail::require(entry.pid_.is_nil() || entry.pid_ == pid, "an instance keeps its pid");
  entry.pid_ = pid;
  by_pid_.insert_or_assign(pid, entry.token_);
}

bool InstanceTable::unpause(const Term& pid) {
  Entry* const entry = find(pid);
  if (entry == nullptr || entry->phase_ != Phase::paused) return false;
  entry->phase_ = Phase::serving;
  return true;
}

void InstanceTable::release(const Term& pid) {
  Entry* const entry = find(pid);
  if (entry == nullptr || entry->phase_ < Phase::serving) return;
  entry->transferred_by.reset();
  if (entry->phase_ < Phase::terminating) erase(entry);
}

void InstanceTable::erase(const Entry* entry) {
  if (entry == nullptr) return;
  if (halted(entry->id_) == entry) halted_.erase(entry->id_);
  if (entry->candidacy_) candidates_.erase(entry->id_);
  by_pid_.erase(entry->pid_);
  entries_.erase(StartToken{entry->token_});
}

InstanceTable::Entry* InstanceTable::find(StartToken token) {
  const auto found = entries_.find(token);
  return found == entries_.end() ? nullptr : &found->second;
}

InstanceTable::Entry* InstanceTable::find(StartToken token, Phase phase) {
  Entry* const entry = find(token);
  return entry != nullptr && entry->phase_ == phase ? entry : nullptr;
}

InstanceTable::Entry* InstanceTable::look_up(const Index& index, const Term& key) {
  const auto found = index.empty() ? index.end() : index.find(key);
  return found == index.end() ? nullptr : &entries_.at(found->second);
}

bool InstanceTable::has_any(Phase phase) const {
  return std::ranges::any_of(std::views::values(entries_),
                             [phase](const Entry& entry) { return entry.phase_ == phase; });
}

BrokenInvariant InstanceTable::check_invariants(const Supervisor& supervisor) const {
  std::size_t pids = 0, candidates = 0, starts = 0;
  for (const Entry& entry : std::views::values(entries_)) {
    const Phase phase = entry.phase_;
    const bool is_candidate = entry.candidacy_ != nullptr, has_pid = entry.pid_.is_pid();
    const bool has_started = phase > Phase::loading;
    const bool is_in_supervisor = has_pid && supervisor.id_of(entry.pid_);
    pids += has_pid ? 1 : 0;
    candidates += is_candidate ? 1 : 0;
    starts += !is_candidate && !has_started ? 1 : 0;

    if (has_started && is_candidate != (phase <= Phase::adopting))
      return "an instance that has started is in a phase of another role";
    if (phase >= Phase::loading ? !has_pid : has_pid && phase != Phase::in_init)
      return "an instance has a pid before its init, or none after it";
    if (is_in_supervisor && (phase < Phase::serving || phase == Phase::halted))
      return "the supervisor runs an instance that is a candidate, starts or is halted";
    if (!is_in_supervisor && (phase == Phase::terminating || phase == Phase::stopping))
      return "an instance is being stopped that the supervisor does not have";
    if (entry.transferred_by && phase < Phase::serving)
      return "a handoff reads the state of an instance that is no holder";
  }
  if (pids != by_pid_.size() || candidates != candidates_.size())
    return "an index of the instances is wrong";
  if (starts > supervisor.starting()) return "an instance starts that nobody has ordered";
  return std::nullopt;
}

}  // namespace supervisorring
