#include "worker/server/server_runner.h"

#include <algorithm>
#include <mutex>
#include <set>
#include <stdexcept>
#include <utility>

#include "otp/term/answer.h"
#include "otp/term/reason_text.h"
#include "supervisorring/actor_base.h"
#include "worker/child/child_strand.h"
#include "worker/child/encoded_call.h"
#include "worker/child/user_code.h"

namespace supervisorring {

std::string server_name(const SupervisedChild& child) {
  return "server " + to_text(child.id, 200) + " of " + to_text(child.supervisor, 100);
}

bool claim_hint(ServerHint hint, const Term& module) {
  static std::mutex mutex;
  static std::set<std::pair<ServerHint, std::string>> claimed;
  const std::lock_guard lock(mutex);
  return claimed.emplace(hint, module.atom_name()).second;
}

// ---- activation ------------------------------------------------------------------------------

void ServerRunner::before_init() {
  initial_rows_.reset();
  if (layer_) layer_->open_posts();
}

void ServerRunner::first_init_done() {
  layer_.emplace(strand_, std::move(first_init_->posts), std::move(first_init_->effects));
  first_init_.reset();
}

void ServerRunner::activate(const std::optional<Term>& record) {
  layer_->activate(*strand_.object(), record, take_initial_rows());
  report();
}

void ServerRunner::finish_setup() {
  layer_->finish_setup(*strand_.object());
  report();
}

bool ServerRunner::confirm_start(const Term& record) {
  // Its steps have built on the side rows of the earlier record too.
  if (layer_->has_stepped()) return false;
  // The old instance may have changed rows, and left the state as it was.
  if (layer_->has_used_rows()) return false;
  layer_->take_rows(record);
  report();
  return true;
}

void ServerRunner::before_freeze() {
  if (layer_->needs_step_before_handoff()) finish_job();
}

ChildAction ServerRunner::freeze(PauseStep step) {
  layer_->prepare_handoff();
  report();

  server_report::Contents contents = layer_->last_good();
  const Term sent = tuple(contents.version, contents.state, side_rows_term(contents.message_rows));
  if (const auto encoded = encode_state_within(kLargestWholeState, sent); !encoded)
    return child_action::StateTooLarge{step, encoded.error()};
  return child_action::ServerFrozen{step, std::move(contents)};
}

// ---- one message -----------------------------------------------------------------------------

void ServerRunner::serve(const GenServer::From& from, const Term& request, WallMs deadline) {
  // The mailbox holds the term, since a handoff passes the waiting messages on.
  const auto call = ServerCall::from(request);
  if (!layer_->begin_call(from.term, call, deadline)) return;
  layer_->set_message(call.request);
  strand_.set_meta(call.meta);
  GenServer& object = *strand_.object();
  if (call.is_from_dispatcher()) {
    const auto delivery = layer_->serve_dispatcher(call.request);
    if (!delivery) return;
    layer_->set_message(delivery->message);
    GenServer::Reaction reaction = delivery->is_cast ? object.handle_cast(delivery->message)
                                                     : object.handle_info(delivery->message);
    if (auto* stop = std::get_if<GenServer::Stop>(&reaction))
      layer_->handler_stops(std::move(stop->reason));
    return;
  }
  auto handled = encoded_call::handle(object, call.request, from);
  if (!handled) return layer_->answer_unhandled(encoded_call::refusal());
  GenServer::CallReaction& reaction = *handled;
  if (auto* reply = std::get_if<GenServer::Reply>(&reaction)) {
    // In a module, such a request is a crash.
    if (server::is_bad_request(reply->value)) layer_->count_crash(reply->value[1]);
    layer_->reply(from.term, std::move(reply->value));
  } else if (auto* stop = std::get_if<GenServer::Stop>(&reaction)) {
    if (stop->reply) layer_->reply(from.term, std::move(*stop->reply));
    layer_->handler_stops(std::move(stop->reason));
  }
}

bool ServerRunner::begin_message(const Term& message) {
  layer_->set_message(message);
  if (!message.is_tagged("$gen_cast", 2)) return true;
  // It comes as a cast, so that all requests before it are handled.
  if (message[1].is_atom("$passivate")) {
    layer_->stop(tuple(atom("shutdown"), atom("passivated")));
    return false;
  }
  layer_->begin_cast();
  return true;
}

void ServerRunner::begin_continuation() {
  if (!strand_.is_suspended()) layer_->may_change();
}

void ServerRunner::merge(const Term& record) {
  layer_->may_change();
  strand_.object()->conflict(ServerLayer::state_in(record));
}

void ServerRunner::reply(const Term& from, Term value) {
  if (!layer_) return PlainRunner::shared().reply(from, std::move(value));
  layer_->reply(from, std::move(value));
}

void ServerRunner::checkpoint(std::optional<child_action::Reply> reply) {
  if (!layer_) return PlainRunner::shared().checkpoint(std::move(reply));
  if (reply) layer_->reply(reply->from, reply->value);
  layer_->force_save();
}

void ServerRunner::save_now(RequestId request) {
  if (!layer_) return PlainRunner::shared().save_now(request);
  // Only the first init() can have asked for that, and this write stands for it.
  strand_.wanted_checkpoint().reset();
  if (reads_replaced_rows([this, request] { save_now(request); })) return;
  layer_->force_save();
  layer_->step(*strand_.object());
  strand_.act(child_action::ServerReport{.events = layer_->take_report(), .request = request});
}

void ServerRunner::finish_job() {
  // A server that has given up has no object, and waits for its front to end it.
  if (strand_.object() == nullptr) return;
  if (strand_.has_suspended_handler()) return report_suspension();
  // The job is finished after the last answer.
  if (awaits_rows() || (layer_->ends_with_step() && reads_replaced_rows([] {}))) return;
  bool goes_on = true;
  const auto crash =
      try_callback("save_state", [&] { goes_on = layer_->finish(*strand_.object()); });
  if (crash) return recover(*crash);
  if (!goes_on) replace_object(tuple(atom("shutdown"), atom("deleted")));
  if (needs_new_object_) {
    const Term reason = tuple(atom("shutdown"), atom("state_replaced"));
    layer_->fail_deferred(reason);
    replace_object(reason);
  }
  report();
}

void ServerRunner::report() {
  strand_.act(child_action::ServerReport{layer_->take_report(), is_idle()});
  if (strand_.has_suspended_handler()) report_suspension();
}

void ServerRunner::report_suspension() {
  strand_.act(child_action::ServerReport{{server_report::HandlerSuspended{}}});
}

bool ServerRunner::is_idle() const {
  return !strand_.is_suspended() && !layer_->is_stopping() && !strand_.expects_messages();
}

// ---- sys:replace_state/2 ---------------------------------------------------------------------

// Only the caller's node is sure to have the code of the function.
void ServerRunner::replace_state(const Term& from, const Term& function) {
  const auto refuse = [this, from](const Term& reason) {
    const Term callback = tuple(strand_.worker().module, atom("replace_state"));
    const Term failure = tuple(atom("callback_failed"), callback, tuple(atom("error"), reason));
    strand_.act(child_action::Reply{from, tuple(atom("error"), failure)});
  };
  const auto applied = [this, from, refuse](const Answer& answer) {
    if (!answer.ok)
      return refuse(answer.value.is_tagged("exception", 3) ? answer.value[1] : answer.value);
    const auto failure = try_callback("load_state", [&] { load_replacement(from, answer.value); });
    if (!failure) return;
    refuse(*failure);
    // The object may have taken a part of that state.
    throw GenServer::Exit{*failure};
  };

  if (strand_.object() == nullptr) return refuse(atom("noproc"));
  const Term state = strand_.object()->save_state().value_or(atom("nil"));
  const Term apply = tuple(atom("erlang"), atom("apply"), list({function, list({state})}));
  strand_.act(child_action::Erpc{from[0].node(), apply, CallOptions{}.timeout,
                                 strand_.await(as_row_read(applied))});
}

// What the object has built from its old state is outdated, so a new one follows the save.
void ServerRunner::load_replacement(const Term& from, const Term& state) {
  ServerLayer::replace_state(*strand_.object(), state);
  const Term shown = strand_.object()->save_state().value_or(atom("nil"));
  const RequestId request = strand_.new_request();
  save_now(request);

  row_reads_.push_back(request);
  strand_.awaited().add_request(request, [this, request, from, shown](const Answer&) {
    std::erase(row_reads_, request);
    needs_new_object_ = true;
    strand_.act(child_action::ShowState{from, shown, false});
  });
}

// ---- for the object's code -------------------------------------------------------------------

// Continuations of earlier handlers can run while this one is suspended.
void ServerRunner::note_handler(bool only_reads, bool is_coroutine) {
  if (!layer_) return;
  if (only_reads && (!is_coroutine || strand_.open_requests() == 0)) layer_->only_reads();
  else layer_->may_change();
}

void ServerRunner::refuse_delivery(const Term& reason) {
  strand_.log(LogLevel::error, server_name(strand_.child()) +
                                   " has no handler for a saved message: " + to_text(reason, 500));
  layer_->refuse_delivery(reason);
}

bool ServerRunner::post(const TablePost& operation) {
  if (layer_) return layer_->post(operation);
  first_init_->posts.push_back(operation);
  return true;
}

void ServerRunner::after_save(std::function<void()> effect) {
  if (layer_) layer_->after_save(std::move(effect));
  else first_init_->effects.push_back({{}, std::move(effect)});
}

// The step of an effect is saved, so its failure undoes nothing and spares the others.
void ServerRunner::run_effects(std::uint64_t count) {
  layer_->run_effects(count, [this](const AfterSave& effect) {
    const RequestId first_request = strand_.next_request();
    strand_.set_meta({});
    if (const auto failure = try_callback("after_save", effect.run)) {
      log_crash(*failure, atom("after_save"));
      layer_->count_crash(*failure);
    }
    // Their continuations would refer to an object that is destroyed with this effect.
    if (effect.replaced) strand_.awaited().forget_requests(first_request);
  });
  report();
}

// ---- rows ------------------------------------------------------------------------------------

void ServerRunner::change_row(Bytes name, std::optional<Term> value, const durable::RowType& type) {
  const ServerLayer::Phase phase = layer_ ? layer_->phase() : ServerLayer::Phase::in_init;
  // The upgraded state is not saved at once, and would not be saved together with these rows.
  if (phase == ServerLayer::Phase::loading)
    throw std::logic_error("rows cannot be changed while the state is loaded: use activate()");
  if (phase != ServerLayer::Phase::in_init) return layer_->stage_row(std::move(name), value, type);

  if (!initial_rows_) initial_rows_ = std::make_unique<InitialRows>();
  if (value) initial_rows_->insert_or_assign(std::move(name), *value);
  else initial_rows_->erase(name);
}

InitialRows ServerRunner::take_initial_rows() {
  const auto taken = std::move(initial_rows_);
  return taken ? std::move(*taken) : InitialRows();
}

void ServerRunner::read_rows(RowsQuery query, std::function<void(const Term& rows)> then) {
  // The front has to hear of the activation first. This event waits until the child runs.
  if (!layer_ || layer_->phase() != ServerLayer::Phase::active) {
    auto later = [this, query = std::move(query), then = std::move(then)](const Answer&) {
      read_rows(query, then);
    };
    return strand_.when_done(as_row_read(std::move(later)))({});
  }

  layer_->note_row_read();
  RowRead read(std::move(query));
  if (const auto& staged = layer_->staged_rows()) read.lay_under(staged->changes());
  ask_for_rows(std::move(read), [then = std::move(then)](const Answer& answer) {
    if (!answer.ok) throw GenServer::Exit{tuple(atom("not_saved"), answer.value)};
    then(answer.value);
  });
}

// Returns false, and does not call `then`, if a step needs no read.
bool ServerRunner::reads_replaced_rows(std::function<void()> then) {
  const std::shared_ptr<StagedRows>& staged = layer_->staged_rows();
  const std::optional<RowsQuery> query = staged ? staged->missing_read() : std::nullopt;
  if (!query) return false;

  // A refusal is thrown by the step, so that it also undoes a handler that has returned a stop.
  ask_for_rows(RowRead(*query), [staged, query, then = std::move(then)](const Answer& answer) {
    if (answer.ok) staged->take_replaced(*query, answer.value);
    else staged->refuse(answer.value);
    then();
  });
  return true;
}

void ServerRunner::ask_for_rows(RowRead read, GenServer::Continuation then) {
  const RequestId request = strand_.await(as_row_read(std::move(then)));
  strand_.act(child_action::ReadRows{std::make_shared<RowRead>(std::move(read)), request});
}

// REQUIRES: the result becomes the continuation of the strand's next request.
GenServer::Continuation ServerRunner::as_row_read(GenServer::Continuation then) {
  row_reads_.push_back(strand_.next_request());
  return [this, request = row_reads_.back(), then = std::move(then)](const Answer& answer) {
    std::erase(row_reads_, request);
    then(answer);
  };
}

bool ServerRunner::brings_rows(const ChildEvent& event) const {
  const auto is_read = [this](const auto* answer) {
    return answer != nullptr && std::ranges::count(row_reads_, answer->request) > 0;
  };
  return is_read(std::get_if<child_event::Succeeded>(&event)) ||
         is_read(std::get_if<child_event::Failed>(&event));
}

// ---- crashes ---------------------------------------------------------------------------------

bool ServerRunner::survive(const Term& reason) {
  if (layer_->is_stopping()) return false;
  recover(reason);
  return true;
}

void ServerRunner::recover(const Term& reason) {
  log_crash(reason, layer_->message());
  log_lost_requests();
  if (layer_->crashed(reason)) {
    replace_object(reason);
  } else {
    discard_object(reason);
    layer_->give_up(reason);
  }
  report();
}

// Nothing that it has asked for may reach the next object.
void ServerRunner::discard_object(const Term& reason) {
  needs_new_object_ = false;
  layer_->close_posts();
  strand_.streams().cancel(reason);
  if (const auto failure = strand_.terminate_object(reason)) log_crash(*failure, atom("terminate"));
  strand_.awaited().forget_requests();
  row_reads_.clear();
  if (layer_->has_effects()) layer_->keep_for_effects(strand_.take_object());
  strand_.destroy_object();
  strand_.reset_process();
}

void ServerRunner::replace_object(const Term& reason) {
  discard_object(reason);
  const auto failure = try_callback("init", [&] {
    const GenServer::InitResult result = strand_.make_object();
    if (const auto* stop = std::get_if<GenServer::Stop>(&result))
      throw GenServer::Exit{stop->reason};
    if (std::holds_alternative<GenServer::Ignore>(result)) throw GenServer::Exit{atom("normal")};
    layer_->reactivate(*strand_.object(), take_initial_rows());
  });
  if (!failure) return;
  log_crash(*failure, atom("activation"));
  layer_->count_crash(*failure);
  strand_.awaited().forget_requests();
  row_reads_.clear();
  strand_.destroy_object();
  layer_->give_up(*failure);
}

void ServerRunner::close() {
  first_init_.reset();
  if (layer_) layer_->close_posts();
}

void ServerRunner::log_crash(const Term& reason, const Term& message) {
  if (!is_abnormal_stop(reason)) return;
  const std::string type = thrown_type(reason);
  const Term request = encoded_call::plain_request(message).value_or(message);
  strand_.log(LogLevel::error, server_name(strand_.child()) +
                                   (type.empty() ? "" : " has thrown " + type + ", and") +
                                   " has crashed: " + to_text(reason, 500) +
                                   ". Last message: " + redacted_text(request, 500));
}

void ServerRunner::log_lost_requests() {
  if (const std::size_t count = strand_.open_requests() - row_reads_.size(); count > 0)
    strand_.log(LogLevel::warning, server_name(strand_.child()) +
                                       " loses its running tasks: nothing awaits the results of " +
                                       std::to_string(count) + " any more");
}

void ServerRunner::log_end(const Term& reason, bool is_starting) {
  log_lost_requests();
  if (layer_ && layer_->waiting_effects() > 0)
    strand_.log(LogLevel::warning, server_name(strand_.child()) + " ends before " +
                                       std::to_string(layer_->waiting_effects()) +
                                       " after_save functions have run");
  // A server without an object has logged its crash, and a state that it refuses is no crash.
  if (!is_abnormal_stop(reason) || reason.is_tagged("bad_state", 2) ||
      (layer_ && strand_.object() == nullptr))
    return;
  log_crash(reason, is_starting || !layer_ ? atom("activation") : layer_->message());
  strand_.act(
      child_action::ServerReport{{server_report::Crashed{reason}, server_report::Ending{}}});
}

}  // namespace supervisorring
