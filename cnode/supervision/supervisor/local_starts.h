// LocalStarts: starts the instances of a local supervisor, holders and candidates alike.
//
// A holder waits until the store admits it. The ChildHost then starts a BEAM process, and a C++
// instance is started here. The InstanceTable has the phase of each start.
//
// Invariants:
//   - Each start has one result, which goes to the Supervisor or to Candidacy::on_start.
//   - A C++ instance handles no message before it has what its child has saved.
//   - It does not start while the code of the child's last instance is still running.
#pragma once

#include <optional>

#include "otp/util/shared_function.h"
#include "supervision/servers/message_editor.h"
#include "supervision/supervisor/local_parts.h"
#include "supervision/supervisor/takeovers.h"

namespace supervisorring {

class LocalStarts {
 public:
  LocalStarts(const SupParts& parts, BeamModules& modules, Takeovers& takeovers,
              MessageEditor& editor)
      : parts_(parts), modules_(modules), takeovers_(takeovers), editor_(editor) {}

  void start(ProcessContext&, const SupStart&, std::unique_ptr<Candidacy> = nullptr);
  void abandon(ProcessContext&, const SupAbandon&);

  // The ChildHost reports by these. A start that it has taken over has no entry.
  void begin_init(ProcessContext&, InstanceTable::Entry&, const Term& proxy = {});
  // `pid` is `undefined` after `ignore`.
  void succeed(ProcessContext&, StartToken, const Term& pid, const std::optional<Term>& info = {});
  void fail(ProcessContext&, StartToken, const Term& reason);

  // `then` gets what a C++ instance is to begin with, or the reason why it cannot start.
  using Release = child_event::Release;
  using Restored = SharedFunction<void(ProcessContext&, const OrReason<Release>&)>;
  void restore(ProcessContext&, const Term& id, Role, const Restored& then);

 private:
  using Entry = InstanceTable::Entry;
  using Phase = InstanceTable::Phase;

  void admit(ProcessContext&, const SupStart&);
  void launch(ProcessContext&, const SupStart&);
  void edit_messages(ProcessContext&, const SupStart&);
  void refuse(ProcessContext&, const SupStart&, const std::string& why);
  void start_native(ProcessContext&, const SupStart&, Entry&, Worker);
  bool restores(const SupStart&) const;
  bool is_first_start(const SupStart&) const;
  void init_done(ProcessContext&, StartToken, const NativeStartResult&);
  void load(ProcessContext&, const Entry&);

  const SupParts& parts_;
  SupervisorState& sup_ = parts_.sup;
  InstanceTable& table_ = parts_.table;
  BeamModules& modules_;
  Takeovers& takeovers_;
  MessageEditor& editor_;
};

}  // namespace supervisorring
