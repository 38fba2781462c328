// LocalStarts: carries out the starts that a local Supervisor orders, in its process.
//
// Each start waits until the store admits it. The ChildHost then starts a BEAM child. A C++ child
// is started here, and goes through those of the other phases that apply to it.
//
// Invariants:
//   - The Supervisor gets one result for each start: started() or start_failed().
//   - A C++ instance handles no message before it has what its child has saved.
//   - It does not start while the code of the child's last instance is still running.
#pragma once

#include <cstdint>
#include <functional>
#include <optional>
#include <unordered_map>

#include "supervision/supervisor/local_parts.h"

namespace supervisorring {

class LocalStarts {
 public:
  explicit LocalStarts(const LocalParts& parts, LocalSup& local, SupervisorState& sup)
      : parts_(parts), local_(local), sup_(sup) {}

  void start(ProcessContext&, const SupStart&);
  void abandon(ProcessContext&, const SupAbandon&);
  // Returns true if that exit has failed a start.
  bool exited(ProcessContext&, const Term& pid, const Term& reason);
  // Returns the child whose C++ instance is starting under that pid.
  std::optional<Term> id_of(const Term& pid) const;

  // The ChildHost calls these, also for the candidates of handoffs, which are in no phase here.
  void start_here(ProcessContext&, StartToken, NativeStart);
  void start_answered(ProcessContext&, StartToken, const NativeStartResult&);

  // `then` gets what a C++ instance is to begin with.
  using Release = child_event::Release;
  using Restored = std::function<void(ProcessContext&, Result<Release>)>;
  void restore(ProcessContext&, const Term& id, Role, Restored then);

 private:
  enum class Phase : std::uint8_t {
    unadmitted,     // It waits for the store, an edit of messages, or the worker process.
    awaiting_code,  // The last instance has yet to return from a callback.
    in_init,
    loading,  // Its init has returned, and it is held until it has its saved state.
  };
  struct Start {
    Phase phase = Phase::unadmitted;
    Term id = {};
    bool restores = false;
    Term pid = {};  // from the beginning of init
  };

  bool is_in(Phase, StartToken) const;
  // Returns false if the start has been abandoned meanwhile.
  bool end_wait(StartToken);
  void start_admitted(ProcessContext&, const SupStart&);
  void edit_messages(ProcessContext&, const SupStart&);
  bool awaits_worker_process(ProcessContext&, const SupStart&);
  void refuse(ProcessContext&, const SupStart&, const std::string& why);
  void start_native(ProcessContext&, const SupStart&, Worker);
  bool is_first_start(const SupStart&) const;
  void restore_nothing(ProcessContext&, const Term& id, const Restored& then);
  void load(ProcessContext&, StartToken, const Term& id, const Term& pid);
  void succeed(ProcessContext&, StartToken, const Term& pid);
  void fail(ProcessContext&, StartToken, const Term& reason);
  void erase(StartToken);

  const LocalParts& parts_;
  LocalSup& local_;
  SupervisorState& sup_;
  std::unordered_map<StartToken, Start> starts_;
  std::unordered_map<Term, StartToken> tokens_;  // of those that have a pid
};

}  // namespace supervisorring
