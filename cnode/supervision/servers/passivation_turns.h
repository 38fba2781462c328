// PassivationTurns: limits how many idle servers of a supervisor are passivated at once.
//
// Thousands can become idle together, as when a service that their handlers have waited for comes
// back. Their passivations use the same queues as activations, for which callers are waiting.
#pragma once

#include <chrono>
#include <cstddef>
#include <optional>

#include "otp/util/ordered_table.h"
#include "supervisorring/term.h"
#include "supervisorring/time.h"

namespace supervisorring {

class PassivationTurns {
 public:
  static constexpr std::size_t kAtOnce = 32;
  // A server that takes longer to terminate is slow by itself, and must not hold up the others.
  static constexpr Duration kLongestTurn = std::chrono::milliseconds(100);

  struct Server {
    Term id, pid;
  };

  // Returns true if the server has a turn now. Otherwise next() returns it later.
  bool ask(const Server& server, Instant now) {
    if (waiting_.empty() && try_begin(server.id, now)) return true;
    waiting_[server.id] = server.pid;
    return false;
  }

  // Begins the turn of the server that has waited the longest, if there is room.
  std::optional<Server> next(Instant now) {
    if (waiting_.empty()) return std::nullopt;
    Server first{waiting_.begin()->first, waiting_.begin()->second};
    if (!try_begin(first.id, now)) return std::nullopt;
    waiting_.erase(first.id);
    return first;
  }

  // The server has terminated, or is no longer idle.
  void withdraw(const Term& id) {
    turns_.erase(id);
    waiting_.erase(id);
  }

  // Each activation frees a turn, so that the passivations keep up with any number of callers.
  void note_activation() {
    if (!turns_.empty()) turns_.erase(turns_.begin());
  }

  bool has_waiting() const { return !waiting_.empty(); }

 private:
  bool try_begin(const Term& id, Instant now) {
    while (!turns_.empty() && turns_.begin()->second <= now) turns_.erase(turns_.begin());
    if (turns_.size() == kAtOnce) return false;
    turns_.try_emplace(id, now + kLongestTurn);
    return true;
  }

  OrderedTable<Term, Instant> turns_;  // when each ends, by id
  OrderedTable<Term, Term> waiting_;   // pids, by id
};

}  // namespace supervisorring
