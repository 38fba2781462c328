// LegacyClosures: runs the functions that legacy members send to the owner of a child.
//
// The child manager calls run() with each {onnode, Id, {Pid, Ref}, Fun} for a child of this member.
// The original's start_child, terminate_child, delete_child and restart_child go to the local
// supervisor. Any other function runs on the BEAM beside this program. Without a BEAM it is
// answered {error, {no_beam, Node}}.
#pragma once

#include <cstdint>
#include <deque>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "otp/node/process.h"
#include "otp/util/shared_function.h"

namespace supervisorring {

// There are four for each build of the original in the cluster.
inline constexpr std::size_t kMaxKnownClosures = 64;
// Requests that wait for the answer of a sender. More are refused.
inline constexpr std::size_t kMaxWaitingClosures = 1'000;
inline constexpr Duration kFunInfoTimeout = std::chrono::seconds(5);
// After the answer the sender tells its dyn_child_handler of the change, within this time.
inline constexpr Duration kHandlerToldWithin = std::chrono::seconds(1);

// A closure of arity 0 as it came (NEW_FUN_EXT).
struct LegacyClosure {
  Term module;
  std::string uniq;  // 16 bytes
  std::uint32_t index;
  std::vector<Term> free;
  std::string key() const;  // equal for closures of one place in one build of a module
};
// nullopt: not a closure without arguments and with two free variables, as those four are.
std::optional<LegacyClosure> read_legacy_closure(const Term& fun);

class LegacyClosures {
 public:
  using Dispatch = SharedFunction<void(ProcessContext&, const Term& request)>;

  // `again` gets the requests that have waited, since the holder may have changed.
  LegacyClosures(Term sup, Dispatch again, bool on_beam = false)
      : sup_(std::move(sup)), again_(std::move(again)), on_beam_(on_beam) {}

  // REQUIRES: `request` is {onnode, Id, {Pid, Ref}, Fun}, and this member owns the child Id.
  void run(ProcessContext&, const Term& request);
  // For a function that an earlier port program had the BEAM run, whoever owns the child by now.
  void await_run(ProcessContext&, const Term& request);

 private:
  struct Waiting {
    std::string key;
    Term request;
  };

  void ask_beam(ProcessContext&, const char* function, std::vector<Term> arguments,
                const Term& request);
  // A closure names its module, but not its function: only the sender knows that.
  void ask_sender(ProcessContext&, const std::string& key, const Term& request);
  void sender_answered(ProcessContext&, const std::string& key, const Term& node,
                       const CallResult&);
  void carry_out(ProcessContext&, const Term& operation, const Term& argument, const Term& from);
  void read_handlers_soon(ProcessContext&);
  // The request to the supervisor; [] for another function; null: no sender has said it yet.
  const Term* known(const std::string& key) const;

  const Term sup_;
  const Dispatch again_;
  const bool on_beam_;
  std::deque<std::pair<std::string, Term>> known_;  // key, operation; the oldest goes first
  std::deque<Waiting> waiting_;
  Instant handlers_read_at_{};
};

}  // namespace supervisorring
