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
//   - A state that may be too large is saved before the next message. If the store refuses it, only
//     the last message is undone, and no handler runs twice.
//   - After any other failed save the instance ends, and its successor starts from the store.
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
  void note_change();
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

  // How things stood before the last message.
  struct Savepoint {
    Term state;
    std::size_t replies = 0;
    bool must_save = false;
    std::optional<Term> from = {}, key = {};  // of that message, if it is a call
  };
  struct Save {
    std::vector<Reply> replies;
    Term replaced;
    std::optional<Savepoint> savepoint;
  };

  Term current_state();
  bool surely_fits(const Term& state);
  bool undo_last_message(const Save& refused, const Term& reason);
  Term to_record(const Term& state);
  void saved(const Save& save, const Answer& answer);
  void send(const Reply& reply);
  void await_idleness(Duration time);

  ChildStrand& strand_;
  GenServer& worker_;
  const ServerOptions options_;
  RequestTable requests_;
  Term saved_state_;
  std::optional<Savepoint> savepoint_;  // nullopt: the last message cannot be undone
  // At least the size of the id and of `requests_`, once it has been needed since the last save.
  std::optional<std::size_t> overhead_;
  std::unordered_map<Term, Term> open_;  // keys, by From
  std::unordered_set<Term> unsaved_;     // keys
  std::vector<Reply> replies_;
  std::optional<Term> last_call_, stop_reason_;
  std::chrono::steady_clock::time_point used_at_;
  bool must_save_ = false, is_saving_ = false;
};

}  // namespace supervisorring
