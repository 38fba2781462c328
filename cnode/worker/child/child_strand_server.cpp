// What the strand of a server on demand does around each callback.
#include <iterator>
#include <mutex>
#include <stdexcept>
#include <utility>

#include "supervisorring/actor_base.h"
#include "worker/child/child_strand.h"

namespace supervisorring {

void ChildStrand::serve(const GenServer::From& from, const Term& request, WallMs deadline) {
  const std::optional<Term> admitted = server_->begin_call(from.term, request, deadline);
  if (!admitted) return;
  if (is_from_courier(request)) {
    const Term job = server_->serve_courier(*admitted);
    if (job.is_nil()) return;
    return react(job[0].is_atom("cast") ? object_->handle_cast(job[1])
                                        : object_->handle_info(job[1]));
  }
  GenServer::CallReaction reaction = object_->handle_call(*admitted, from);
  if (auto* reply = std::get_if<GenServer::Reply>(&reaction)) {
    server_->reply(from.term, std::move(reply->value));
  } else if (auto* stop = std::get_if<GenServer::Stop>(&reaction)) {
    if (stop->reply) server_->reply(from.term, std::move(*stop->reply));
    server_->stop(std::move(stop->reason));
  }
}

// Continuations of earlier handlers can run while this one is suspended.
void ChildStrand::note_handler(bool only_reads, bool is_coroutine) {
  if (!server_) return;
  if (only_reads && (!is_coroutine || work().continuations.empty())) server_->only_reads();
  else server_->may_change();
}

bool ChildStrand::post(const Term& operation) {
  if (home_->on_post) home_->on_post(operation);
  else if (server_ && server_->may_post()) return server_->post(operation);
  else if (identity_.is_server && state_ == State::fresh) work().posts.push_back(operation);
  else throw std::logic_error("tell, schedule and cancel need a running server on demand");
  return true;
}

// A TestWorker has no ServerLayer.
void ChildStrand::activate_in_test() {
  if (!home_->on_post) return;
  if (auto* const activated = dynamic_cast<Activated*>(object_.get())) activated->activate();
}

void ChildStrand::finish_server_job() {
  if (state_ != State::running || is_suspended() || !object_) return;
  bool goes_on = true;
  const auto crash = try_callback("save_state", [&] { goes_on = server_->finish(*object_); });
  if (crash) return recover_server(*crash);
  if (!goes_on) replace_server_object(tuple(atom("shutdown"), atom("deleted")));
  report_server();
}

void ChildStrand::recover_server(const Term& reason) {
  act({ChildAction::Kind::log,
       {},
       binary("crashed: " + to_text(reason, 500)),
       static_cast<std::uint64_t>(GenServer::Severity::error)});
  if (server_->crashed(reason)) {
    replace_server_object(reason);
  } else {
    discard_server_object(reason);
    server_->give_up(reason);
  }
  report_server();
}

// Nothing that it has asked for may reach the next object.
void ChildStrand::discard_server_object(const Term& reason) {
  server_->close_posts();
  cancel_streams(reason);
  (void)try_callback("terminate", [&] {
    if (actor() != nullptr) actor()->cancel();
    if (object_) object_->terminate(reason);
  });
  work().continuations.clear();
  destroy_object();
  while (!work_->timers.empty()) cancel_timer({work_->timers.begin()->first});
  work_->monitors.clear();
  if (trapping_) trap_exit(false);
}

void ChildStrand::replace_server_object(const Term& reason) {
  discard_server_object(reason);
  const auto failure = try_callback("init", [&] {
    const GenServer::InitResult result = make_object();
    if (const auto* stop = std::get_if<GenServer::Stop>(&result))
      throw GenServer::Exit{stop->reason};
    if (std::holds_alternative<GenServer::Ignore>(result)) throw GenServer::Exit{atom("normal")};
    server_->reactivate(*object_);
  });
  if (!failure) return;
  work().continuations.clear();
  destroy_object();
  server_->give_up(*failure);
}

void ChildStrand::report_server() {
  act({ChildAction::Kind::server_report, {}, server_->take_report()});
}

// The next handler may take long, and the replies of earlier ones must not wait for it.
void ChildStrand::hand_over_actions() {
  auto& actions = work().actions;
  {
    const std::lock_guard lock(mutex_);
    if (actions.empty() || dead_.load(std::memory_order_acquire)) return;
    const bool is_announced = !outbox_.empty();
    std::ranges::move(actions, std::back_inserter(outbox_));
    actions.clear();
    if (is_announced) return;
  }
  home_->pool.add_ready(identity_.pid);
}

bool ChildStrand::is_idle_server() {
  return server_ && !holds_messages() && !has_contacts_ && work().timers.empty() &&
         work().monitors.empty() && work().continuations.empty();
}

// No other thread has `work_` while no turn is scheduled.
bool ChildStrand::is_busy() {
  const std::lock_guard lock(mutex_);
  return scheduled_ || mailbox_count_ > 0 || !outbox_.empty() ||
         (work_ && !work_->continuations.empty());
}

}  // namespace supervisorring
