#include "cluster/gossip/candidates.h"

#include <algorithm>
#include <utility>

#include "cluster/gossip/member_state.h"

namespace supervisorring {

void Candidates::begin(const std::vector<Term>& members, const std::vector<Term>& targets,
                       const Term& lost, Duration join_timeout, Instant now,
                       std::mt19937_64& random) {
  candidates_.clear();
  const std::size_t count = members.size(), bursts = count / kMaxBurst;
  const std::size_t first = count > kMaxBurst ? random() % count : 0;
  const Duration pause = bursts == 0
                             ? Duration()
                             : std::min(kAskingPause, join_timeout / 2 / static_cast<int>(bursts));
  for (std::size_t i = 0; i < count; ++i) {
    Candidate& candidate = candidates_[members[(first + i) % count]];
    candidate.in_file = true;
    candidate.ask_at = now + pause * static_cast<int>(i / kMaxBurst);
  }
  for (const Term& target : targets) candidates_[target].ask_at = now;
  if (const auto found = candidates_.find(lost); found != candidates_.end())
    found->second.ask_at = now + kFirstBackOff;
  until_.reset();
  look_at_ = now + std::chrono::seconds(1);
  if (!waits_) until_ = now + join_timeout;
}

std::vector<Term> Candidates::due(Instant now) {
  std::vector<Term> due;
  look_at_ = now + std::chrono::seconds(1);
  for (auto& [node, candidate] : candidates_) {
    if (candidate.answers_due > 0 || candidate.ask_at > now) continue;
    candidate.answers_due = 2;
    candidate.has_nodes = candidate.has_up = false;
    due.push_back(node);
  }
  return due;
}

void Candidates::answered(const Term& node, RingSet set, LwwSet answer) {
  Candidate& candidate = candidates_.at(node);
  const bool nodes = set == RingSet::nodes;
  (nodes ? candidate.ring.nodes : candidate.ring.up) = std::move(answer);
  (nodes ? candidate.has_nodes : candidate.has_up) = true;
  if (candidate.has_nodes && candidate.has_up && !candidate.ring.up.is_member(node))
    candidate.state = Candidate::State::waiting;
}

const RingSets* Candidates::ring_of(const Term& node) const {
  const Candidate& candidate = candidates_.at(node);
  const bool known = candidate.has_nodes && candidate.has_up;
  return known && candidate.ring.up.is_member(node) ? &candidate.ring : nullptr;
}

bool Candidates::question_over(const Term& node, Instant now) {
  Candidate& candidate = candidates_.at(node);
  if (candidate.answers_due > 0 && --candidate.answers_due > 0) return false;
  candidate.ask_at = now + candidate.back_off;
  // A candidate that is starting too will have made up its mind soon.
  if (candidate.state != Candidate::State::waiting)
    candidate.back_off = std::min(2 * candidate.back_off, kLongestBackOff);
  return true;
}

void Candidates::disconnected(const Term& node) {
  if (const auto found = candidates_.find(node); found != candidates_.end())
    found->second.state = Candidate::State::down;
}

bool Candidates::connected(const Term& node, Instant now) {
  const auto found = candidates_.find(node);
  if (found == candidates_.end() || found->second.answers_due > 0) return false;
  found->second.ask_at = now;
  return true;
}

bool Candidates::all_wait() const {
  return std::ranges::all_of(
      candidates_, [](const auto& each) { return each.second.state == Candidate::State::waiting; });
}

bool Candidates::nobody_answers(const Term& self, Instant now) const {
  if (waits_) return false;
  return time_is_over(now) || std::ranges::none_of(candidates_, [&](const auto& each) {
           const auto& [node, candidate] = each;
           // A --join target too: the file may be old.
           if (candidate.state == Candidate::State::silent) return true;
           return candidate.in_file && candidate.state == Candidate::State::waiting &&
                  compare(node, self) < 0;
         });
}

std::optional<Instant> Candidates::next_timeout() const {
  std::optional<Instant> next = until_;
  if (next) next = std::min(*next, look_at_);
  for (const auto& [node, candidate] : candidates_)
    if (candidate.answers_due == 0)
      next = std::min(next.value_or(candidate.ask_at), candidate.ask_at);
  return next;
}

}  // namespace supervisorring
