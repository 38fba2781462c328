#include "worker/child/trial_load.h"

#include <memory>
#include <mutex>

#include "worker/child/child_strand.h"
#include "worker/child/user_code.h"
#include "worker/server/server_record.h"
#include "worker/threads/inline_worker_pool.h"

namespace supervisorring {

std::optional<Term> trial_load(const WorkerRegistry& registry, const SupervisedChild& child,
                               const Term& start, const Term& stored) {
  const Result<Worker> worker = registry.resolve(start);
  if (!worker) return binary(worker.error());
  InlineWorkerPool pool;
  const auto home = std::make_shared<StrandHome>(pool);
  home->node = atom("check@localhost");
  const auto strand = std::make_shared<ChildStrand>(
      home, *worker,
      ChildStrand::Identity{.pid = Term::pid(home->node, 1, 0, 1),
                            .held = true,
                            .child = child,
                            .is_server = server_options(start).has_value()});
  const auto record = strand->is_server() ? ServerRecord::from(stored) : std::nullopt;
  strand->push_urgent(child_event::Release{record ? record->as_takeover() : stored});
  pool.run();
  std::optional<Term> reason;
  for (const ChildAction& action : strand->mailbox().take_actions())
    if (const auto* const end = std::get_if<child_action::End>(&action)) reason = end->reason;
  strand->kill();
  pool.run();
  const std::lock_guard lock(home->mutex);
  home->over = true;
  return reason;
}

Result<Term> check_import(const WorkerRegistry& registry, const Term& start, const Term& state) {
  const Result<Worker> worker = registry.resolve(start);
  if (!worker) return Error{worker.error()};
  try {
    const std::unique_ptr<GenServer> object = (*worker->make)();
    if (!object) return Error{"the factory gave no object"};
    return ServerLayer::check_import(*object, state);
  } catch (...) { return Error{to_text(reason_of_exception(), 500)}; }
}

}  // namespace supervisorring
