// LocalRequests: answers the requests to the process `<Sup>` (sup_request.h), in that process.
//
// They are OTP's supervisor calls and ours, from here and from other members. A request for a child
// that another member holds goes there (router.h).
//
// Invariants:
//   - A minority starts nothing, and deletes nothing that the majority may run.
//   - The child manager knows why a child is gone before it sees that in the supervisor's table.
//   - A deletion is answered only when the child's saved state is gone too.
#pragma once

#include <optional>
#include <utility>

#include "supervision/servers/activator.h"
#include "supervision/servers/message_editor.h"

namespace supervisorring {

class LocalRequests {
 public:
  LocalRequests(const SupParts& parts, Delegation& delegation, Activator& activator,
                MessageEditor& editor)
      : parts_(parts), delegation_(delegation), activator_(activator), editor_(editor) {}

  void handle_call(ProcessContext&, const Term& from, const Term& request);

 private:
  using Kind = SupRequest::Kind;
  struct Call {
    SupRequest request;
    SupCaller caller;
    bool has_read_record = false;  // of the server that it deletes
  };

  // A call passes through these in order, unless one of them answers it.
  void accept(ProcessContext&, Call);
  void route(ProcessContext&, const Call&, Need);
  void dispatch(ProcessContext&, Call);
  void carry_out(ProcessContext&, Call);

  void start_new_child(ProcessContext&, const Term& from, const SupRequest&);
  void delete_child(ProcessContext&, const Call&);
  void add_child(ProcessContext&, const Term& from, const Term& spec);
  std::pair<Term, SharedSpec> to_keep(const Term& spec, const SharedSpec& parsed) const;
  std::optional<Term> answered_at_once(const SupRequest&) const;
  void note_end_requested(ProcessContext&, const SupRequest&);

  // Returns false if the child is to start here.
  bool delegate(ProcessContext&, const Call&);
  void start_for_owner(ProcessContext&, const Call&);

  bool releases_faults(const SupRequest&) const;
  void release_first(ProcessContext&, const Call&);
  void take_up_failing(ProcessContext&, const SupRequest&);
  void terminate_here(ProcessContext&, const Term& id);

  const SupParts& parts_;
  SupervisorState& sup_ = parts_.sup;
  OpenCalls& calls_ = parts_.calls;
  Delegation& delegation_;
  Activator& activator_;
  MessageEditor& editor_;
};

}  // namespace supervisorring
