// RpcProcess: one function of the FunctionTable, run for another node.
//
// It ends with the exit reason that erpc:execute_call/4 ends with, or answers as rex does. So the
// monitors and links that came with a SPAWN_REQUEST tell the caller by themselves.
#pragma once

#include "otp/dist/control.h"
#include "otp/node/node.h"
#include "otp/node/process.h"

namespace supervisorring {

class Kernel;

enum class RpcMode {
  erpc_call,  // mark: the reference that the exit reason {Mark, return, Value} begins with
  spawned,    // spawn(Node, M, F, A), erpc casts, rex casts: nobody is answered
  rex_call,   // mark: the From of a '$gen_call' to rex
  rex_plain,  // mark: the pid that gets {rex, Value}: what ei_rpc waits for
};

class RpcProcess final : public Process {
 public:
  // `caller`: another node, or [] for this one. `arguments`: a proper list, or the call ends with
  // `badarg`.
  RpcProcess(Kernel& kernel, Term caller, RpcMode mode, Term module, Term function, Term arguments,
             Term mark);

  void started(ProcessContext& context) override;
  bool sends_alone() const override { return true; }
  // The function is done
  void handle_message(ProcessContext& context, const Term& message) override;

 private:
  enum class Outcome { value, error, exit, thrown };
  void refuse(ProcessContext& context, const std::string& why);
  void finish(ProcessContext& context, Outcome outcome, const Term& value, const Term& stack);
  void finish_erpc(ProcessContext& context, Outcome outcome, const Term& value, const Term& stack);
  void finish_spawned(ProcessContext& context, Outcome outcome, const Term& value,
                      const Term& stack);
  Term rex_value(Outcome outcome, const Term& value, const Term& stack) const;

  Kernel& kernel_;
  Term caller_;
  RpcMode mode_;
  Term module_, function_, arguments_, mark_;
  Term token_;  // what the message from a function that is done begins with
};

// A SPAWN_REQUEST from `node`: spawns and answers with SPAWN_REPLY.
void handle_spawn_request(Kernel& kernel, const Term& node, const SpawnRequest& request);

}  // namespace supervisorring
