#include "placement/manager/who_runs_it.h"

#include <algorithm>
#include <iterator>

namespace supervisorring {

std::vector<Term> WhoRunsIt::who_may_run_it(const std::optional<Term>& owner_before) const {
  std::vector<Term> from;
  // One that is off the ring and still connected leaves or stands aside: it hands over what it
  // runs.
  const auto may_run_it = [this](const Term& node) {
    return node != members_.self() &&
           (members_.runs_it(node) ||
            (members_.kind_of(node) == PeerKind::unknown && members_.is_up(node)));
  };
  const auto add = [&](const Term& node) {
    if (std::ranges::find(from, node) == from.end()) from.push_back(node);
  };
  if (!owner_before) {
    std::ranges::copy_if(members_.up()->members(), std::back_inserter(from), may_run_it);
    return from;
  }
  if (may_run_it(*owner_before)) add(*owner_before);
  // One that leaves or is drained may have it still, from a time when the owner before had not
  // taken it yet.
  for (const Term& node : members_.owning_nothing())
    if (may_run_it(node)) add(node);
  // While members left or joined, others may have placed the child by another ring than ours.
  if (members_.views_differ())
    for (const Term& node : members_.up()->members())
      if (node != *owner_before && node != members_.self() && members_.runs_it(node)) add(node);
  return from;
}

bool WhoRunsIt::begin(const Term& id, const std::optional<Term>& owner_before, Instant now) {
  Ask ask;
  ask.from = who_may_run_it(owner_before);
  if (ask.from.empty()) return false;
  const bool off_the_ring =
      owner_before && (ask.from.front() != *owner_before || !members_.is_up(*owner_before));
  ask.again_at = now + (off_the_ring ? kWhoRunsItOffTheRing : kWhoRunsItTimeout);
  if (off_the_ring) ask.unanswered = kMaxUnansweredAsks;  // it may as well be dead: asked once
  ask.asked = ask.from;
  std::ranges::copy_if(ask.from, std::back_inserter(ask.leaving),
                       [this](const Term& node) { return members_.leaving().contains(node); });
  ask_them(id, asks_.try_emplace(id, std::move(ask)).first->second);
  return true;
}

void WhoRunsIt::ask_them(const Term& id, const Ask& ask) {
  for (const Term& node : ask.from) to_send_[node].push_back(id);
}

void WhoRunsIt::send() {
  for (auto& [node, ids] : to_send_) {
    for (std::size_t at = 0; at < ids.size(); at += kMaxIdsInAMessage) {
      const auto end = std::min(ids.size(), at + kMaxIdsInAMessage);
      effects_.add(MgrSend{node, PeerAsk{effects_.supervisor(),
                                         std::vector<Term>(ids.begin() + at, ids.begin() + end)}});
    }
  }
  to_send_.clear();
}

std::vector<Term> WhoRunsIt::answered(const Term& node, const PeerAnswer& answer, Instant now) {
  // It will be offered; asked again until then.
  for (const Term& id : answer.here) {
    const auto it = asks_.find(id);
    if (it == asks_.end()) continue;
    Ask& ask = it->second;
    ask.unanswered = 0;
    ask.again_at = std::min(ask.again_at, now + ask.pause);
    ask.pause = std::min(2 * ask.pause, kWhoRunsItTimeout);
  }
  std::vector<Term> free;
  for (const Term& id : answer.not_here) {
    const auto it = asks_.find(id);
    if (it == asks_.end()) continue;
    it->second.unanswered = 0;
    if (std::erase(it->second.from, node) > 0 && it->second.from.empty() && nobody_runs(id, now))
      free.push_back(id);
  }
  return free;
}

std::vector<Term> WhoRunsIt::lost(const Term& node, Instant now) {
  to_send_.erase(node);
  std::vector<Term> over;
  for (auto& [id, ask] : asks_) {
    if (std::erase(ask.from, node) == 0) continue;
    if (std::ranges::count(ask.leaving, node)) ask.one_has_left = true;
    if (ask.from.empty()) over.push_back(id);
  }
  std::erase_if(over, [&](const Term& id) { return !nobody_runs(id, now); });
  return over;
}

// Nobody of those that were asked has it. False: others are asked, or will be. While one member
// leaves and others come, the child can be with one that was not known here when the round began.
bool WhoRunsIt::nobody_runs(const Term& id, Instant now) {
  Ask& ask = asks_.at(id);
  if (ask.rounds < kMaxAskRounds && ask.one_has_left) {
    ++ask.rounds;
    ask.one_has_left = false;
    ask.asked.clear();
    ask.again_at = now + kOthersComeToLight;
    return false;
  }
  if (ask.rounds < kMaxAskRounds) ask_others(ask, now);
  if (!ask.from.empty()) {
    ++ask.rounds;
    ask_them(id, ask);
    return false;
  }
  asks_.erase(id);
  return true;
}

// All that run the supervisor and were not asked in this round.
void WhoRunsIt::ask_others(Ask& ask, Instant now) {
  for (const Term& node : members_.up()->members()) {
    if (node != members_.self() && members_.runs_it(node) &&
        std::ranges::count(ask.asked, node) == 0)
      ask.from.push_back(node);
  }
  ask.asked.insert(ask.asked.end(), ask.from.begin(), ask.from.end());
  ask.again_at = now + kWhoRunsItTimeout;
}

std::vector<Term> WhoRunsIt::timeout(Instant now) {
  std::vector<Term> free, silent;
  for (auto& [id, ask] : asks_) {
    if (ask.again_at > now) continue;
    if (ask.from.empty()) {
      free.push_back(id);  // unless the next round asks others
    } else if (++ask.unanswered > kMaxUnansweredAsks) {
      silent.push_back(id);
    } else {
      ask.again_at = now + kWhoRunsItTimeout;
      ask_them(id, ask);
    }
  }
  std::erase_if(free, [&](const Term& id) { return !nobody_runs(id, now); });
  for (const Term& id : silent) {
    effects_.report(SupReport::Level::notice, id,
                    " is started without its state: " + to_text(asks_.at(id).from.front()) +
                        " did not say whether it runs there");
    asks_.erase(id);
    free.push_back(id);
  }
  return free;
}

void WhoRunsIt::leaves(const Term& node) {
  for (auto& [id, ask] : asks_)
    if (std::ranges::count(ask.from, node)) ask.leaving.push_back(node);
}

void WhoRunsIt::back(const Term& node) {
  for (const auto& [id, ask] : asks_)
    if (std::ranges::count(ask.from, node)) to_send_[node].push_back(id);
}

std::string WhoRunsIt::doing(const Term& id) const {
  const auto ask = asks_.find(id);
  if (ask == asks_.end()) return "";
  if (ask->second.from.empty()) return "asking once more who runs it";
  std::string names;
  for (const Term& node : ask->second.from) names += (names.empty() ? "" : ", ") + to_text(node);
  return "asking who runs it: " + names;
}

}  // namespace supervisorring
