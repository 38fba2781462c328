// ServerLayer: what makes any C++ worker with save_state() a child on demand. It lives on the
// worker's strand. erl/calls/supervisorring_server.erl does the same for a module.
//
// Replies wait until the end of the turn. If the state has changed by then, it is saved together
// with the requests that have changed it, and no message is handled until the store has answered.
//
// Invariants:
//   - No reply leaves while the state differs from the last one that the store has acknowledged.
//   - A saved state has an entry for each request that it reflects, until that request can no
//     longer be repeated.
//   - An instance whose save has failed ends, so its successor starts from what the store has.
#pragma once

#include <chrono>
#include <optional>
#include <unordered_map>
#include <unordered_set>
#include <vector>

#include "supervisorring/gen_server.h"
#include "worker/native_process.h"
#include "worker/request_table.h"

namespace supervisorring {

class ServerLayer {
 public:
  ServerLayer(ChildStrand& strand, GenServer& worker, ServerOptions options)
      : strand_(strand), worker_(worker), options_(options) {}

  // These call the worker, and may throw what it throws.
  void begin();  // after init()
  void load(const Term& record);
  Term record();  // what is saved and handed off
  static Term state_in(const Term& record);
  // Saves if that is due, and otherwise sends the replies. REQUIRES: no handler is half done.
  void settle();
  // Between two handlers of a turn. A change is saved even if a later handler undoes it, since its
  // request must not run again.
  void note_change() { must_save_ = must_save_ || current_state() != saved_state_; }
  // Settles just before a handler that may be suspended, for the requests before it.
  void settle_earlier();

  // Returns the request for the worker, or nullopt if the call has been answered.
  std::optional<Term> admit(const Term& from, const Term& request);
  // False: the message is for the worker.
  bool take(const Term& message);
  void reply(const Term& from, Term value);
  void force_save() { must_save_ = true; }
  // The worker ends with this reason, once its state has been saved.
  void stop(Term reason) { stop_reason_ = std::move(reason); }
  // The caller whose request has crashed the worker must not repeat it.
  void blame_last_call(const Term& reason);
  void note_handler_done() { last_call_.reset(); }
  bool holds_messages() const { return is_saving_ || stop_reason_; }

 private:
  struct Reply {
    Term from, value;
    std::optional<Term> key;  // set for a request with an id, whose `value` is then its result
  };

  Term current_state();
  Term to_record(const Term& state);
  void saved(const std::vector<Reply>& replies, const Answer& answer);
  void send(const Reply& reply);
  void await_idleness(Duration time);

  ChildStrand& strand_;
  GenServer& worker_;
  const ServerOptions options_;
  RequestTable requests_;
  Term saved_state_;
  std::unordered_map<Term, Term> open_;  // keys, by From
  std::unordered_set<Term> unsaved_;     // keys
  std::vector<Reply> replies_;
  std::optional<Term> last_call_, stop_reason_;
  std::chrono::steady_clock::time_point used_at_;
  bool must_save_ = false, is_saving_ = false;
};

}  // namespace supervisorring
