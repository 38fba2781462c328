// RecentPids: the instances that recent lookups have given. Any of them may have ended since. For a
// child that only its BEAM may call, that node takes the place of the pid.
//
// Only busy children gain from a cached pid, so the cache is small and is often emptied.
#pragma once

#include <cstddef>
#include <optional>
#include <unordered_map>

#include "supervisorring/term.h"
#include "supervisorring/time.h"

namespace supervisorring {

class RecentPids {
 public:
  std::optional<Term> find(const Term& server, Instant now) const {
    const auto found = pids_.find(server);
    if (found == pids_.end() || now >= valid_until_) return std::nullopt;
    return found->second;
  }

  void add(const Term& server, const Term& pid, Instant now) {
    if (now >= valid_until_ || pids_.size() == kMost) {
      clear();
      valid_until_ = now + kLasts;
    }
    pids_.insert_or_assign(server, pid);
  }
  void erase(const Term& server) { pids_.erase(server); }
  void clear() { pids_ = decltype(pids_)(); }

 private:
  static constexpr Duration kLasts = std::chrono::seconds(10);
  static constexpr std::size_t kMost = 4'096;

  std::unordered_map<Term, Term> pids_;
  Instant valid_until_{};
};

}  // namespace supervisorring
