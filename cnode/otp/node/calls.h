// Calls: gen_server calls and erpc calls that processes of this node make.
//
// A call is a monitor and an alias under one reference, as OTP's gen:call makes it. An erpc asks
// the other node to spawn erpc:execute_call/4, as OTP's erpc does; in the own node it spawns a
// process of the same kind (rpc.h). A reply, the end of the other process or the time-out ends the
// call. What comes later is dropped.
#pragma once

#include <unordered_map>

#include "otp/dist/control.h"
#include "otp/node/process_table.h"

namespace supervisorring {

class Kernel;

class Calls {
 public:
  explicit Calls(Kernel& kernel) : kernel_(kernel) {}

  void call(ProcessEntry& self, const Term& to, const Term& request, CallOptions options,
            CallContinuation then);
  void erpc(ProcessEntry& self, const Term& node, const Term& module, const Term& function,
            std::vector<Term> arguments, Duration timeout, CallContinuation then);

  // True: `message` was for a call, over or not, and has been dealt with.
  bool take_reply(ProcessEntry& self, const Term& message);
  // The other process of the call `key` has ended.
  void perform_down(ProcessEntry& self, RefKey key, const Term& reason);
  void handle_timeout(PidNumber owner, RefKey key);
  // Beside a BEAM: the result of a call that the BEAM made for this program.
  void handle_answer(RefKey key, CallResult result);
  void handle_spawn_reply(const SpawnReply& message);
  // The caller has ended.
  void abandon(ProcessEntry& self, RefKey key);
  // Who reads what is sent to an alias of this node.
  std::optional<PidNumber> alias_owner(const Term& alias) const;

 private:
  struct Begun {
    Term ref;
    RefKey key;
    Watch watch;  // to be kept under `key`
  };
  // From here on the time runs.
  Begun begin(ProcessEntry& self, WatchKind kind, Duration timeout, CallContinuation then);
  void finish(ProcessEntry& self, RefKey key, CallResult result);

  Kernel& kernel_;
  std::unordered_map<RefKey, PidNumber> aliases_;  // of the calls under way
};

}  // namespace supervisorring
