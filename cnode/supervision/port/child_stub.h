// ChildStub: the port program's process for a C++ child that runs in a worker process.
//
// It has the pid of the child's proxy and the link to its supervisor, so the member treats it as
// the child itself. It passes on what the member sends, and makes the child's requests of the
// store.
//
// Only the end of the stub ends the proxy. So the supervisor knows of an exit before any caller
// does, although the two ports have no common order.
#pragma once

#include <optional>

#include "otp/node/node.h"
#include "worker/child/native_process.h"

namespace supervisorring {

class WorkerProcesses;

class ChildStub final : public Process {
 public:
  // `then` runs in the process `asker`, once.
  ChildStub(WorkerProcesses& processes, NativeStart start, Term asker,
            NativeStartContinuation then);

  void started(ProcessContext&) override;
  void handle_message(ProcessContext&, const Term& message) override;
  bool handles_system_messages() const override { return true; }
  void ended(ProcessContext&, const Term& reason) override;

  // These two run in the stub's own process. worker/remote/worker_messages.h lists the events.
  void handle_event(ProcessContext&, const Term& event);
  // The worker process has ended, or is about to.
  void lose(ProcessContext&, const Term& reason);

  const SupervisedChild& child() const { return child_; }
  bool is_server() const { return is_server_; }

 private:
  // Where the child's code is when the stub ends.
  enum class Code : std::uint8_t { to_be_killed, still_runs, gone };
  struct Starting {
    NativeStart start;
    Term asker;
    NativeStartContinuation then;
    std::optional<NativeStartResult> refusal{};  // init() has failed, or returned `ignore`
  };

  void init_done(ProcessContext&, NativeStartResult);
  void answer_start(ProcessContext&, NativeStartResult);
  void ask_store(ProcessContext&, const Term& number, const Term& request);

  WorkerProcesses& processes_;
  const Term port_, module_, name_;
  const SupervisedChild child_;
  const bool is_server_;
  Code code_ = Code::to_be_killed;
  std::unique_ptr<Starting> starting_;  // until the start has been answered
};

}  // namespace supervisorring
