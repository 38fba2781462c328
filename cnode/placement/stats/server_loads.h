// ServerLoads: which servers of one supervisor on this member are slow, stuck or have a queue.
//
// Nothing polls the servers, so an idle one stays in hibernation. One that has a queue or a long
// callback reports each second, and the others send nothing. On a BEAM, one that only owes deferred
// replies reports less often. A report of crashes also has the last reason, and the number of
// requests that have succeeded since the previous such report. server_failures.h uses both.
//
// An Erlang front notices a long callback by the timeout of its `receive`. A C++ front hears of a
// suspended handler from its strand, and of a blocked thread from worker/child/stuck_callbacks.h,
// up to a second late. A server's load is
//
//   #{id => Text, state => ok | slow | backlog | stuck,
//     queued => Count,       the calls, casts and messages that wait for the handler
//     open_calls => Count,   the calls without a reply, including the running and deferred ones
//     running_ms => Ms,      how long the current callback has run
//     slowest_ms => Ms,      the longest callback of the last minute, or 0 if none was slow
//     late_ms => Ms}         how late saved messages arrive, as the members of their senders report
//
// It also has `harmless => true` if it is stuck or backlogged, but only with background work that
// still makes progress. Such a server does not count.
#pragma once

#include <cstdint>
#include <optional>
#include <unordered_map>
#include <unordered_set>
#include <vector>

#include "supervisorring/term.h"
#include "supervisorring/time.h"

namespace supervisorring {

class ServerLoads {
 public:
  struct Report {
    std::uint64_t open_calls = 0, queued = 0, running_ms = 0;
    std::uint64_t slowest_ms = 0, refusals = 0;  // since the previous report
    bool is_unawaited = false;                   // No call of the application is queued or running.
  };
  void reported(const Term& id, const Report&, Instant now);
  void arrived_late(const Term& id, std::uint64_t late_ms, Instant now);

  void forget(const Term& id) { loads_.erase(id); }
  void add_ids_to(std::unordered_set<Term>& ids) const {
    for (const auto& [id, load] : loads_) ids.insert(id);
  }

  Term load_of(const Term& id, Instant now) const;
  // Returns `open_calls`, the counts `stuck` and `backlogged`, and the worst loads as `slowest`.
  std::vector<Term::Pair> figures(Instant now) const;

 private:
  enum class State : std::uint8_t { ok, slow, backlog, stuck };
  struct Lateness {
    std::uint64_t ms = 0;
    Instant at;
    std::optional<Instant> behind_since;
  };
  struct Load {
    Report report;  // Its `slowest_ms` is that of `slowest_at`.
    Instant reported_at, slowest_at;
    std::optional<Instant> behind_since;
    Lateness late;

    Load without_expired(Instant now) const;
    State state() const;
    bool is_harmless() const;
    Term term(const Term& id) const;
  };

  void sweep(Instant now);

  std::unordered_map<Term, Load> loads_;  // by id
  Instant swept_at_{};
};

}  // namespace supervisorring
