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

#include <functional>
#include <optional>
#include <utility>

#include "supervision/supervisor/local_parts.h"
#include "supervision/supervisor/open_calls.h"
#include "supervision/supervisor/sup_request.h"

namespace supervisorring {

class LocalRequests {
 public:
  LocalRequests(const LocalParts& parts, LocalSup& local, SupervisorState& sup)
      : parts_(parts), local_(local), sup_(sup) {}

  void handle_call(ProcessContext&, const Term& from, const Term& request);

  // Serves a request from within this member. A restarted port program knows by `tag` whether the
  // last one has begun it. `parsed` is as for Supervisor::call().
  using Answer = std::function<void(ProcessContext&, const Term& result)>;
  void request(ProcessContext&, const Term& tag, const Term& request, Answer then,
               const SharedSpec& parsed = {});

  // `then` gets the supervisor's reply, or the refusal of a minority.
  using Started = std::function<void(ProcessContext&, const SupReply&)>;
  void start_server(ProcessContext&, const SharedSpec&, Started then);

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
  bool is_in_minority() const;
  std::optional<Term> answered_at_once(const SupRequest&) const;
  void note_end_requested(ProcessContext&, const SupRequest&);

  // Returns false if the child is to start here.
  bool delegate(ProcessContext&, const Call&);
  void start_for_owner(ProcessContext&, const Call&);

  bool releases_faults(const SupRequest&) const;
  void release_first(ProcessContext&, const Call&);
  void take_up_failing(ProcessContext&, const SupRequest&);
  void terminate_here(ProcessContext&, const Term& id);

  const LocalParts& parts_;
  LocalSup& local_;
  SupervisorState& sup_;
};

}  // namespace supervisorring
