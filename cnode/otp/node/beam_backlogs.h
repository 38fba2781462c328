// BeamBacklogs: what a port program has sent to each other node, and its BEAM has not passed on.
//
// The BEAM reads all commands at once, and queues the messages for a congested connection. So the
// program asks for a confirmation after every few megabytes, and treats the node as congested while
// two are open.
#pragma once

#include <cstddef>
#include <optional>
#include <unordered_map>

#include "otp/node/effect.h"
#include "otp/node/limits.h"
#include "supervisorring/term.h"

namespace supervisorring {

class BeamBacklogs {
 public:
  struct Verdict {
    bool asks = false;  // for a confirmation of all messages so far
    std::optional<ConnectionId> congested = {};
  };
  Verdict add(const Term& node, std::size_t bytes) {
    const auto [entry, is_new] = backlogs_.try_emplace(node);
    Backlog& backlog = entry->second;
    if (is_new) backlog.connection = ++last_connection_;

    Verdict verdict;
    backlog.unasked_bytes += bytes;
    if (backlog.unasked_bytes >= kBusyBacklog / kOpenWhenCongested) {
      backlog.unasked_bytes = 0;
      ++backlog.open;
      verdict.asks = true;
    }
    if (backlog.open >= kOpenWhenCongested) verdict.congested = backlog.connection;
    return verdict;
  }

  // These return the connection if it is not congested any more.
  std::optional<ConnectionId> confirm(const Term& node) {
    const auto found = backlogs_.find(node);
    // It may answer an earlier connection, or an earlier program.
    if (found == backlogs_.end() || found->second.open == 0) return std::nullopt;
    if (--found->second.open >= kOpenWhenCongested) return std::nullopt;
    return found->second.connection;
  }
  std::optional<ConnectionId> forget(const Term& node) {
    const auto entry = backlogs_.extract(node);
    return entry ? std::optional(entry.mapped().connection) : std::nullopt;
  }

 private:
  // With one, a sender would stop for each confirmation.
  static constexpr std::size_t kOpenWhenCongested = 2;

  struct Backlog {
    ConnectionId connection = kPortConnection;  // It stands for the BEAM's, in Congestion.
    std::size_t unasked_bytes = 0, open = 0;
  };
  std::unordered_map<Term, Backlog> backlogs_;
  ConnectionId last_connection_ = kPortConnection;
};

}  // namespace supervisorring
