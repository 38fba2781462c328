#include "supervision/port/child_stub.h"

#include "otp/supervisor/lost_child.h"
#include "supervision/port/worker_processes.h"
#include "worker/child/native_child.h"
#include "worker/remote/worker_messages.h"

namespace supervisorring {

ChildStub::ChildStub(WorkerProcesses& processes, NativeStart start, Term asker,
                     NativeStartContinuation then)
    : processes_(processes),
      port_(start.port),
      module_(start.worker.module),
      name_(start.worker.name),
      child_(start.child),
      is_server_(start.server.has_value()),
      starting_(std::make_unique<Starting>(std::move(start), std::move(asker), std::move(then))) {}

void ChildStub::started(ProcessContext& context) {
  // The process may have ended while the BEAM has started the proxy.
  if (!processes_.add_stub(port_, context.self(), *this))
    return lose(context, lost::as_bystander());
  processes_.send(port_, remote_start_term(starting_->start));
}

void ChildStub::handle_message(ProcessContext& context, const Term& message) {
  if (message.is_tagged("EXIT", 3))
    return processes_.send(port_, tuple(atom("exit"), context.self(), message[1], message[2]));
  processes_.send(port_, tuple(atom("message"), context.self(), message));
}

void ChildStub::handle_event(ProcessContext& context, const Term& event) {
  if (event.is_tagged("store", 3)) return ask_store(context, event[1], event[2]);
  if (event.is_tagged("supervisor", 2)) return context.send(child_.supervisor, event[1]);
  if (event.is_tagged("started", 2))
    return init_done(context, start_result_in(event[1], context.self()));

  if (event.is_atom("heavy")) {
    processes_.runtime().impl().heavy.insert(context.self());
  } else if (event.is_tagged("ended", 3)) {
    code_ = event[2].is_atom("true") ? Code::still_runs : Code::gone;
    context.exit(event[1]);
  }
}

void ChildStub::lose(ProcessContext& context, const Term& reason) {
  code_ = Code::gone;
  context.exit(reason);
}

// A child that has not started ends next. Its name is taken until then, so the answer waits: the
// supervisor may try again at once.
void ChildStub::init_done(ProcessContext& context, NativeStartResult result) {
  if (std::holds_alternative<NativeStarted>(result)) answer_start(context, std::move(result));
  else starting_->refusal = std::move(result);
}

void ChildStub::answer_start(ProcessContext& context, NativeStartResult result) {
  const auto starting = std::move(starting_);
  // The parent learns of a failed start from the answer, and must not get an exit signal too.
  if (!std::holds_alternative<NativeStarted>(result)) context.unlink(starting->start.parent);
  context.run_in(starting->asker, [then = std::move(starting->then), result = std::move(result)](
                                      ProcessContext& asker) { then(asker, result); });
}

void ChildStub::ended(ProcessContext& context, const Term& reason) {
  const Term& pid = context.self();
  if (starting_) answer_start(context, starting_->refusal.value_or(NativeStartFailed{reason}));
  processes_.runtime().impl().heavy.erase(pid);
  if (code_ == Code::to_be_killed)
    processes_.send(port_, tuple(atom("proxy_exit"), pid, pid, atom("killed")));

  const StuckChild dying{pid,      name_, module_, reason, context.time().now, child_.supervisor,
                         child_.id};
  processes_.remove_stub(port_, pid, code_ == Code::gone ? std::nullopt : std::optional(dying));
}

// The store takes the child from the calling process, so a stub that has ended writes nothing.
void ChildStub::ask_store(ProcessContext& context, const Term& number, const Term& request) {
  const auto committed = [this, number](ProcessContext& own, const StoreResult& result,
                                        AsCandidate as_candidate) {
    processes_.send(port_, tuple(atom("stored"), own.self(), number, result.to_term(),
                                 Term::boolean(as_candidate == AsCandidate::yes)));
  };
  const StoreAnswer answered = [committed](ProcessContext& own, const StoreResult& result) {
    committed(own, result, AsCandidate::no);
  };

  const NativeRuntime::Impl& store = processes_.runtime().impl();
  const Term& supervisor = child_.supervisor;
  if (request.is_tagged("commit", 3)) {
    const auto write = ServerWrite::from(request[1], request[2]);
    if (write) store.commit(context, supervisor, *write, committed);
    else answered(context, StoreResult::permanent("the server's record is malformed"));
  } else if (request.is_tagged("checkpoint", 2)) {
    store.checkpoint(context, supervisor, request[1], answered);
  } else if (request.is_tagged("read_rows", 2)) {
    store.read_rows(context, supervisor, request[1], answered);
  } else {
    store.claim_epoch(context, supervisor, answered);
  }
}

}  // namespace supervisorring
