// RequestTable: the requests that a child on demand has served, so that a repeat gets the same
// reply. It is saved with the state. docs/internals/protocol.md has the formats, and
// erl/calls/supervisorring_requests.erl is the same table on a BEAM.
//
// Invariant: a request whose entry has been pruned expires at or before the horizon, so it is
// refused, whatever the clock of this member says.
#pragma once

#include <algorithm>
#include <cstdint>
#include <optional>
#include <unordered_map>

#include "supervisorring/term.h"

namespace supervisorring {

// Milliseconds since 1970.
enum class WallMs : std::int64_t {};

class RequestTable {
 public:
  static constexpr std::size_t kMaxRequests = 4'096;

  RequestTable() = default;
  // Throws BadTerm unless the terms are those of horizon() and to_term().
  RequestTable(const Term& horizon, const Term& entries) : horizon_{horizon.to_int64()} {
    for (const auto& [key, entry] : entries.pairs())
      entries_.emplace(key, Entry{WallMs{entry[0].to_int64()}, entry[1]});
  }

  // Returns the result of a request that must not run: its earlier one, or a refusal.
  std::optional<Term> check(const Term& key, WallMs expires, WallMs now) {
    const auto known = entries_.find(key);
    if (known != entries_.end() && known->second.until > now) return known->second.result;
    if (expires <= std::max(now, horizon_)) return failed("expired");
    if (entries_.size() >= kMaxRequests) prune(now);
    if (entries_.size() >= kMaxRequests) return failed("too_many_requests");
    return std::nullopt;
  }
  // Until it has been answered, a repeat learns only that it has run.
  void begin(const Term& key, WallMs until) {
    entries_.insert_or_assign(key, Entry{until, failed("reply_lost")});
  }
  void answer(const Term& key, const Term& result) {
    if (const auto entry = entries_.find(key); entry != entries_.end())
      entry->second.result = result;
  }
  void forget(const Term& key) { entries_.erase(key); }
  WallMs until(const Term& key) const { return entries_.at(key).until; }
  bool has(const Term& key) const { return entries_.contains(key); }

  void prune(WallMs now) {
    std::erase_if(entries_, [&](const auto& each) {
      if (each.second.until <= now) horizon_ = std::max(horizon_, each.second.until);
      return each.second.until <= now;
    });
  }
  Term horizon() const { return integer(static_cast<std::int64_t>(horizon_)); }
  Term to_term() const {
    std::vector<Term::Pair> pairs;
    for (const auto& [key, entry] : entries_)
      pairs.emplace_back(key, tuple(integer(static_cast<std::int64_t>(entry.until)), entry.result));
    return Term::map(std::move(pairs));
  }

 private:
  struct Entry {
    WallMs until;
    Term result;  // {ok, Reply} or {failed, Reason}
  };
  static Term failed(const char* why) { return tuple(atom("failed"), atom(why)); }

  WallMs horizon_{};
  std::unordered_map<Term, Entry> entries_;
};

}  // namespace supervisorring
