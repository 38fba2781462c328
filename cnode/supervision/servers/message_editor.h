// MessageEditor: makes an operator's change to the timers and messages of a server, whatever state
// that server is in. It runs in the process of the local supervisor that holds or owns it.
//
// An instance that answers in time makes the change itself. Any other is killed, and the change is
// written in place of the server's next start. That has the claim, and runs no code of the user.
#pragma once

#include <cstdint>
#include <memory>
#include <unordered_map>

#include "otp/util/shared_function.h"
#include "placement/owners/supervisors.h"
#include "storage/interface/store.h"
#include "worker/server/table_request.h"

namespace supervisorring {

class Dispatcher;

class MessageEditor {
 public:
  MessageEditor(SupervisorState& sup, Store& store, Dispatcher& dispatcher)
      : sup_(sup), store_(store), dispatcher_(dispatcher) {}

  // `change` is a TableChange without a job. The reply is the table's, {failed, Reason}, or
  // {error, Reason} if it is worth trying again.
  void edit(ProcessContext&, const Term& from, const Term& id, const Term& change);
  // Returns false if the message is not for it.
  bool handle_message(ProcessContext&, const Term& message);

  bool awaits_start(const Term& id) const;
  // Writes the change while `is_starting` holds, and then calls `then`. It follows awaits_start().
  void write(ProcessContext&, const Term& id, SharedFunction<bool()> is_starting, ProcessWork then);

 private:
  struct Edit {
    enum class Phase : std::uint8_t { gathering, asking, awaiting_start, writing, over };
    Term from, id;
    TableChange change;
    Instant began, quiet_since;
    Phase phase = Phase::gathering;
  };
  using EditPtr = std::shared_ptr<Edit>;

  void go_on(ProcessContext&, const EditPtr&);
  void ask(ProcessContext&, const EditPtr&, const Term& pid);
  void replace_instance(ProcessContext&, const EditPtr&);
  void finish(ProcessContext&, const EditPtr&, const Term& reply);

  SupervisorState& sup_;
  Store& store_;
  Dispatcher& dispatcher_;
  std::unordered_map<Term, EditPtr> edits_;  // by id
};

}  // namespace supervisorring
