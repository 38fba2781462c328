// Activator: activates, evicts and deletes the servers on demand of one local supervisor.
//
// It runs in that supervisor's process. An idle instance sends {passivate, Id, Pid}. One that has
// deleted itself, and is evicted before it can erase its record, sends {activate_after, Id, Ms}.
// One whose class lacks a later field sends {outdated, Id, Pid}
// (supervision/supervisor/delegation.h).
#pragma once

#include <functional>
#include <unordered_map>
#include <unordered_set>

#include "otp/util/ordered_table.h"
#include "supervision/servers/evictions.h"
#include "supervision/servers/passivation_turns.h"
#include "supervision/servers/process_budget.h"
#include "supervision/supervisor/delegation.h"

namespace supervisorring {

class Activator {
 public:
  using Answer = TermAnswer;

  Activator(const SupParts& parts, Delegation& delegation)
      : parts_(parts), delegation_(delegation) {}

  // Replies with {ok, Pid}, with {failed, Reason}, or with anything else if the caller should try
  // again. No server starts for a caller that has given up, which it does at `until`.
  void activate(ProcessContext&, const Term& from, const Term& id, Instant until);
  // Serves {activate_for, Id, Owner, View}, which an owner sends if it cannot start the server.
  // The reply is that of activate(), or `declined`.
  void activate_for(ProcessContext&, const Term& from, const Term& request);
  // Returns false if the message is not about servers.
  bool handle_message(ProcessContext&, const Term& message);

  // Asks the instance to terminate, and kills it if it is idle and does not.
  void passivate(ProcessContext&, const Term& id, const Term& pid);
  // It is called before the supervisor's table is told of the exit.
  void server_exited(const Term& id, const Term& reason);
  // Removes a terminated server from the table. Its saved state stays, unless it has deleted
  // itself.
  void forget_passivated(ProcessContext&, const Term& id);
  // Tells whether the server is known to be inactive.
  bool is_passive(const Term& id) const;

  // Deletes a server that does not run. What it has sent to others must still arrive, so its record
  // is read first, and it is not activated meanwhile. If the record has messages, the server is
  // asked to delete itself, which keeps them. Otherwise `delete_child` runs instead of `then`.
  void delete_server(ProcessContext&, const Term& id, const ProcessWork& delete_child,
                     const Answer& then);

 private:
  struct Caller {
    Term from;
    Instant until;
  };
  struct Activation {
    Instant until;
    std::vector<Caller> callers = {};
  };

  void start_server(ProcessContext&, const Term& id, Answer then);
  void request_start(ProcessContext&, const Term& id, Answer then);
  // Deletes the entry that terminate_child has left of a server. Returns false if there is none.
  bool forget_if_terminated(ProcessContext&, const Term& id);
  void answer_caller(ProcessContext&, const Term& from, const Term& id, const Term& answer);
  void note_failed_activation(ProcessContext&, const Term& id, const Term& reason);
  // These return how many more servers may start.
  std::uint64_t room_under_max_active() const;
  std::uint64_t room() const;
  void await_room(ProcessContext&, const Term& id, const Caller&);
  void make_room(ProcessContext&);
  void free_places(ProcessContext&, std::uint64_t wanted);
  void evict(ProcessContext&, std::size_t count);
  void shed(ProcessContext&);
  void begin_passivation(ProcessContext&, const PassivationTurns::Server&);
  void passivate_waiting(ProcessContext&);
  void check_late_passivation(ProcessContext&, const Term& pid);

  const SupParts& parts_;
  SupervisorState& sup_ = parts_.sup;
  Delegation& delegation_;
  // All callers of one id need only one place, so they must not each evict a server.
  OrderedTable<Term, Activation> awaiting_room_;
  // For each start under way, the activations that have come since.
  std::unordered_map<Term, std::vector<Answer>> behind_start_;
  bool room_timer_is_set_ = false;
  Evictions evictions_;
  std::size_t to_shed_ = 0;  // So many more servers are asked to give up their memory.
  PassivationTurns turns_;
  bool turn_timer_is_set_ = false;
  std::unordered_set<Term> erased_;  // servers that have deleted themselves, and have just ended
  bool is_reading_failed_id_ = false;
  std::unordered_multiset<Term> deleting_;  // servers whose records delete_server() is reading
};

}  // namespace supervisorring
