#include "supervision/servers/activator.h"

#include <algorithm>
#include <cstdint>
#include <optional>

#include "cluster/member/server_write.h"
#include "otp/supervisor/start_answer.h"
#include "otp/term/answer.h"
#include "otp/term/extent.h"
#include "otp/term/failure_summary.h"
#include "supervision/servers/memory_watch.h"
#include "supervision/supervisor/sup_request.h"
#include "supervision/timers/dispatcher.h"

namespace supervisorring {

namespace {

constexpr Duration kRoomPatience = std::chrono::seconds(5);
// A new server is idle after a second, and a caller with the default timeout is to get the refusal.
constexpr Duration kFullTablePatience = std::chrono::seconds(3);
constexpr Duration kLookForRoom = std::chrono::milliseconds(50);
// After the open calls, which may take `migrate_timeout`.
constexpr Duration kLastWords = std::chrono::seconds(5);
// Only a suspended server takes longer to say whether it is idle.
constexpr Duration kIdleAnswerTimeout = std::chrono::milliseconds(500);
constexpr Duration kReactivationTimeout = std::chrono::seconds(60);
// The evicted instance has to be gone before the next one is activated.
constexpr Duration kReactivationMargin = std::chrono::seconds(1);

Term activation_answer(const SupReply& reply) {
  const Term& answer = reply.value;
  const std::optional<Term>& reason = reply.start_failure;
  // A start that fails with the reason `already_started` gives an answer of the same shape.
  if (!reason && read_start_answer(answer).kind == StartAnswer::Kind::ran_already)
    return ok_answer(answer[1][1]);
  const bool is_final = reason && remedy_for(StartFailure(*reason).kind) != StartRemedy::retry;
  return is_final ? tuple(atom("failed"), *reason) : answer;
}

// It tries again while the owner is unknown, not ready or full.
void reactivate(ProcessContext& context, const Term& supervisor, const std::optional<Term>& owner,
                const Term& id) {
  const auto answered = [id](ProcessContext& own, const CallResult& result) {
    const Term& answer = result.value;
    const bool cannot_start = answer.is_tagged("failed", 2) && !answer[1].is_atom("max_active");
    if (!answer.is_tagged("ok", 2) && !cannot_start)
      own.send_after(kRoomPatience, own.self(), tuple(atom("$reactivate"), id));
  };
  if (!owner) return answered(context, {false, Term()});
  context.call(tuple(supervisor, *owner), tuple(atom("activate"), id), {kReactivationTimeout},
               answered);
}

// Takes the answer of Store::read(). A damaged record has none, so that it can be deleted.
bool has_unsent_messages(const StoreResult& read) {
  if (!read || !read.value().is_tuple(2)) return false;
  const auto is_message = [](const auto& row) { return kind_of_row(row.name) == RowKind::message; };
  const auto rows = side_rows_in(read.value()[1]);
  return rows && std::ranges::any_of(*rows, is_message);
}

// remove_child tries again after `restarting`.
Term deletion_answer(const ServerAnswer& answer) {
  if (answer.is("done")) return atom("ok");
  if (answer.kind != ServerAnswer::Kind::failed) return error_answer(atom("restarting"));
  return error_answer(tuple(atom("unsent_messages"), answer.value));
}

}  // namespace

bool Activator::is_passive(const Term& id) const {
  return sup_.is_unlisted(id) && !sup_.local->find(id) && !parts_.ring.minority() &&
         !parts_.ring.leaving() && sup_.manager && sup_.manager->holders().are_known();
}

void Activator::activate(ProcessContext& context, const Term& from, const Term& id, Instant until) {
  const Instant now = context.time().now;
  const auto& on_demand = sup_.flags.on_demand;
  if (!on_demand) return context.reply(from, tuple(atom("failed"), atom("not_on_demand")));
  const auto view = sup_.local->find(id);
  if (view && view->state == Supervisor::ChildState::running)
    return context.reply(from, ok_answer(view->pid));
  if (const auto cause =
          parts_.settings.has_database ? std::nullopt : larger_than(kMaxIdMiB, measure(id)))
    return context.reply(
        from, tuple(atom("failed"), unsupported_term("the id is refused, since " + *cause)));
  if (const auto failing = sup_.local->failing(id))
    return context.reply(from, tuple(atom("failed"), tuple(atom("backoff"), failing->reason)));
  // Only the owner in a view knows that nobody else holds the child.
  const auto owner =
      sup_.manager ? sup_.manager->routes().owner_of(id) : Error{"there is no manager"};
  if (owner && *owner != context.node_name()) forget_if_terminated(context, id);
  if (!owner || *owner != context.node_name() || !parts_.views.view() ||
      !sup_.manager->holders().are_known() || deleting_.contains(id) || now >= until)
    return context.reply(from, error_answer(atom("not_ready")));
  // The server would begin with its initial state, and the restore would then skip its own.
  if (const ClusterIdentity& identity = parts_.views.identity();
      identity.facts().situation.is_restoring && !identity.may_save())
    return context.reply(from, error_answer(atom("not_ready")));

  const bool is_new = !view || view->state == Supervisor::ChildState::down;
  const Answer reply = [this, from, id](ProcessContext& own, const Term& answer) {
    answer_caller(own, from, id, answer);
  };
  if (const auto reason = delegation_.known_failure(id, now))
    return reply(context, tuple(atom("failed"), *reason));
  if (is_new && room() == 0) return await_room(context, id, {.from = from, .until = until});
  if (view && is_new) parts_.calls.tell(context, "delete_child", id);
  if (is_new && delegation_.create(context, id, reply)) return;

  start_server(context, id, [this, id, reply](ProcessContext& own, const Term& answer) {
    if (answer.is_tagged("failed", 2))
      return delegation_.activate(own, id, StartFailure(answer[1]), reply);
    if (answer.is_tagged("ok", 2)) delegation_.forget(id);
    reply(own, answer);
  });
}

void Activator::answer_caller(ProcessContext& context, const Term& from, const Term& id,
                              const Term& answer) {
  context.reply(from, answer);
  if (answer.is_tagged("ok", 2)) sup_.servers->failures().activated(id, context.time().now);
  if (answer.is_tagged("failed", 2)) note_failed_activation(context, id, answer[1]);
}

// Whether the failure matters depends on whether it keeps a saved state out of reach.
void Activator::note_failed_activation(ProcessContext& context, const Term& id,
                                       const Term& reason) {
  const ActivationFailure kind = classify_activation_failure(reason);
  // The health reports a missing founding by itself, and only while it lasts.
  if (kind == ActivationFailure::shutdown || !parts_.views.identity().may_save()) return;

  ServerFailures& failures = sup_.servers->failures();
  const std::string summary = failure_summary(reason), whole = whole_reason(reason);
  if (kind == ActivationFailure::refusal)
    return failures.cannot_activate(id, summary, context.time().now, whole);
  if (kind == ActivationFailure::exception)
    failures.cannot_initialize(id, summary, context.time().now, whole);

  // Only one read is open, so a flood of unknown ids hardly adds to the store's load.
  if (std::exchange(is_reading_failed_id_, true)) return;
  const auto judge = [=, this](ProcessContext& own, const StoreResult& read) {
    is_reading_failed_id_ = false;
    const auto instance = sup_.local->find(id);
    if (read && !read.value().is_nil() && !(instance && instance->pid.is_pid()))
      sup_.servers->failures().cannot_activate(id, summary, own.time().now, whole);
  };
  parts_.store.read(context, parts_.key_of(id), answer_in_caller(context, judge));
}

// Activations share the start that is under way. In the supervisor's queue, each would start the
// server once more after a minority has ended that start, long after its caller has given up.
void Activator::start_server(ProcessContext& context, const Term& id, Answer then) {
  if (const auto [open, is_first] = behind_start_.try_emplace(id); !is_first) {
    if (open->second.size() < kMaxWaitingCalls) open->second.push_back(std::move(then));
    else then(context, error_answer(atom("not_ready")));
    return;
  }

  const auto ended = [this, id, first = std::move(then)](ProcessContext& own, const Term& answer) {
    auto behind = behind_start_.extract(id);
    first(own, answer);
    // A failure of the server's code counts only for the caller whose attempt it was.
    const bool is_own = answer.is_tagged("failed", 2) && !StartFailure(answer[1]).is_of_state();
    for (Answer& next : behind.mapped()) {
      if (is_own) request_start(own, id, std::move(next));
      else next(own, answer);
    }
  };
  request_start(context, id, ended);
}

void Activator::request_start(ProcessContext& context, const Term& id, Answer then) {
  if (const auto refusal = parts_.minority_refusal()) return then(context, *refusal);
  if (delegation_.declines(id)) {
    // No failed start tells the manager that it does not hold the server after all.
    sup_.tell_manager(
        context, [id](ChildManager& manager, Instant now) { manager.delegation_begun(id, now); });
    return then(context, tuple(atom("failed"), tuple(atom("bad_state"), atom("later_field"))));
  }
  const auto answered = [this, then = std::move(then)](ProcessContext& own, const SupReply& reply) {
    if (reply.value.is_tagged("ok", 2)) {
      sup_.servers->activated();
      parts_.memory_watch.note_activation(own);
      turns_.note_activation();
      passivate_waiting(own);
    }
    then(own, activation_answer(reply));
  };
  sup_.local->start_child(parts_.calls.open(asked_by::Activator{answered}),
                          sup_.flags.on_demand->spec_for(id), context.time().now);
}

void Activator::activate_for(ProcessContext& context, const Term& from, const Term& request) {
  // The owner tries again, and then finds the entry deleted.
  if (!sup_.flags.on_demand || forget_if_terminated(context, request[1]))
    return context.reply(from, atom("declined"));

  const bool is_full = room() == 0;
  if (is_full) free_places(context, 1);
  if (is_full || !delegation_.accept(request[1], request))
    return context.reply(from, atom("declined"));
  start_server(context, request[1],
               [from](ProcessContext& own, const Term& answer) { own.reply(from, answer); });
}

std::uint64_t Activator::room_under_max_active() const {
  const std::uint64_t most = sup_.flags.on_demand->max_active.value_or(UINT64_MAX);
  return most - std::min<std::uint64_t>(most, sup_.local->active() + sup_.local->starting());
}

std::uint64_t Activator::room() const {
  return std::min(room_under_max_active(), parts_.process_budget.room());
}

void Activator::await_room(ProcessContext& context, const Term& id, const Caller& caller) {
  if (awaiting_room_.size() >= kMaxWaitingCalls || parts_.process_budget.donors().empty())
    return answer_caller(context, caller.from, id, tuple(atom("failed"), atom("max_active")));
  const Duration patience = room_under_max_active() == 0 ? kRoomPatience : kFullTablePatience;
  const auto waiting = awaiting_room_.try_emplace(id, Activation{context.time().now + patience});
  waiting.first->second.callers.push_back(caller);
  make_room(context);
}

// Each activation is routed again, since the ring may have changed while it has waited.
void Activator::make_room(ProcessContext& context) {
  if (awaiting_room_.empty()) return;
  const std::uint64_t places = room();
  std::uint64_t left = places;
  for (; !awaiting_room_.empty(); awaiting_room_.erase(awaiting_room_.begin())) {
    const auto& [id, first] = *awaiting_room_.begin();
    const auto view = sup_.local->find(id);
    // A later caller may have taken the place that was freed for this id.
    const bool has_place = view && view->state != Supervisor::ChildState::down;
    if (has_place || left > 0) {
      if (!has_place) --left;
      for (const Caller& caller : first.callers)
        context.send(context.self(),
                     tuple(atom("$gen_call"), caller.from, activation(context, id, caller.until)));
    } else if (first.until <= context.time().now) {
      for (const Caller& caller : first.callers)
        answer_caller(context, caller.from, id, tuple(atom("failed"), atom("max_active")));
    } else {
      break;
    }
  }
  if (awaiting_room_.empty()) return;
  if (places == 0) free_places(context, awaiting_room_.size());
  if (!std::exchange(room_timer_is_set_, true))
    context.send_after(kLookForRoom, context.self(), atom("$look_for_room"));
}

void Activator::free_places(ProcessContext& context, std::uint64_t wanted) {
  if (room_under_max_active() > 0) {
    for (const Term& donor : parts_.process_budget.donors())
      context.send(donor, tuple(atom("$evict"), Term::unsigned_integer(wanted)));
    return;
  }
  const std::uint64_t most = *sup_.flags.on_demand->max_active;
  // Half of the instances stay, so that each gets to serve the request that has activated it.
  const std::uint64_t staying = most - std::min(wanted, (most + 1) / 2);
  evict(context, sup_.local->active() + sup_.local->starting() - staying);
}

// `count` includes the servers that are being passivated already.
void Activator::evict(ProcessContext& context, std::size_t count) {
  if (!sup_.manager || count <= sup_.manager->endings().passivating().size()) return;
  std::vector<Evictions::Question> questions;
  if (evictions_.needs_survey(context.time().now)) {
    questions = evictions_.survey(*sup_.local);
  } else {
    questions = evictions_.confirm(count - sup_.manager->endings().passivating().size());
    to_shed_ -= std::min(to_shed_, questions.size());
  }
  for (const Evictions::Question& asked : questions)
    context.call(asked.pid, atom("$last_use"), {kIdleAnswerTimeout},
                 [this, asked](ProcessContext& own, const CallResult& answer) {
                   const Instant now = own.time().now;
                   if (evictions_.answered(asked, answer.ok ? answer.value : Term(), now)) {
                     if (sup_.manager) sup_.manager->endings().passivate(asked.id, asked.pid);
                     sup_.manager_box.notify(own, MemberEvent::passivation_requested);
                   } else {
                     make_room(own);
                   }
                   shed(own);
                 });
}

void Activator::shed(ProcessContext& context) {
  if (to_shed_ > 0 && sup_.manager)
    evict(context, to_shed_ + sup_.manager->endings().passivating().size());
}

void Activator::begin_passivation(ProcessContext& context, const PassivationTurns::Server& server) {
  sup_.tell_manager(context, [server](ChildManager& manager, Instant) {
    manager.endings().passivate(server.id, server.pid);
  });
}

// A server may have got work while it has waited, so it is asked again.
void Activator::passivate_waiting(ProcessContext& context) {
  while (const auto next = turns_.next(context.time().now))
    context.call(next->pid, atom("$last_use"), {kLastWords},
                 [this, server = *next](ProcessContext& own, const CallResult& answer) {
                   if (answer.ok && answer.value.is_int64()) return begin_passivation(own, server);
                   turns_.withdraw(server.id);
                   passivate_waiting(own);
                 });
  if (turns_.has_waiting() && !std::exchange(turn_timer_is_set_, true))
    context.send_after(PassivationTurns::kLongestTurn, context.self(), atom("$turns_are_over"));
}

// A request may have slipped in just before the passivation, and is not cut short.
void Activator::check_late_passivation(ProcessContext& context, const Term& pid) {
  if (!sup_.local->id_of(pid)) return;
  context.call(pid, atom("$last_use"), {kIdleAnswerTimeout},
               [pid](ProcessContext& own, const CallResult& answer) {
                 if (!answer.value.is_atom("busy")) own.exit_signal(pid, atom("kill"));
                 else
                   own.send_after(kLastWords, own.self(), tuple(atom("$passivation_is_late"), pid));
               });
}

void Activator::server_exited(const Term& id, const Term& reason) {
  erased_.erase(id);
  if (!reason.is_tagged("shutdown", 2)) return;
  if (reason[1].is_atom("passivated")) sup_.servers->passivated();
  const auto view = sup_.local->find(id);
  if (reason[1].is_atom("erased") && view && view->state == Supervisor::ChildState::running)
    erased_.insert(id);
}

bool Activator::handle_message(ProcessContext& context, const Term& message) {
  if (!sup_.flags.on_demand) return false;
  if (message.is_atom("$look_for_room")) {
    room_timer_is_set_ = false;
    make_room(context);
  } else if (message.is_tagged("$shed", 2)) {
    to_shed_ = static_cast<std::size_t>(message[1].as_int64().value_or(0));
    shed(context);
  } else if (message.is_tagged("$evict", 2)) {
    evict(context, static_cast<std::size_t>(message[1].as_int64().value_or(0)));
  } else if (message.is_tagged("passivate", 3)) {
    const PassivationTurns::Server server{message[1], message[2]};
    if (!server.pid.is_pid()) return true;
    if (turns_.ask(server, context.time().now)) begin_passivation(context, server);
    else passivate_waiting(context);
  } else if (message.is_tagged("outdated", 3) && message[2].is_pid()) {
    if (delegation_.note_outdated(message[1])) begin_passivation(context, {message[1], message[2]});
    else context.send(message[2], atom("$no_later_class"));
  } else if (message.is_atom("$turns_are_over")) {
    turn_timer_is_set_ = false;
    passivate_waiting(context);
  } else if (message.is_tagged("$passivation_is_late", 2)) {
    check_late_passivation(context, message[1]);
  } else if (message.is_tagged("activate_after", 3)) {
    const std::chrono::milliseconds delay(
        std::clamp<std::int64_t>(message[2].as_int64().value_or(0), 0, UINT32_MAX));
    context.send_after(delay + kReactivationMargin, context.self(),
                       tuple(atom("$reactivate"), message[1]));
  } else if (message.is_tagged("$reactivate", 2)) {
    reactivate(context, sup_.name, parts_.resolver.owner_of(sup_, message[1]).node, message[1]);
  } else if (message.is_tagged("server_load", 3)) {
    sup_.servers->reported(message[1], message[2], context.time().now);
  } else {
    return false;
  }
  return true;
}

// The instance ends itself, so that the messages before this one are handled. Beside a BEAM the
// gate sends it, when no other request is on its way.
void Activator::passivate(ProcessContext& context, const Term& id, const Term& pid) {
  const auto patience =
      std::chrono::duration_cast<std::chrono::milliseconds>(parts_.settings.migrate_timeout());
  if (parts_.is_beside_beam())
    parts_.host.instruct({.id = id}, tuple(atom("passivate"), pid, integer(patience.count())));
  else context.cast(pid, atom("$passivate"));
  context.send_after(patience + kLastWords, context.self(),
                     tuple(atom("$passivation_is_late"), pid));
}

// On a member that is not the owner, such an entry would keep the server from being activated.
bool Activator::forget_if_terminated(ProcessContext& context, const Term& id) {
  const auto view = sup_.local->find(id);
  if (!view || view->state != Supervisor::ChildState::down || !sup_.is_unlisted(id)) return false;
  forget_passivated(context, id);
  return true;
}

void Activator::forget_passivated(ProcessContext& context, const Term& id) {
  // An import may have replaced the record that is to be erased. PostgreSQL checks that itself.
  const bool erases = erased_.erase(id) > 0 &&
                      (sup_.saved->arbitrates() || sup_.saved->standing(id) != Standing::stale);
  parts_.calls.tell(context, "delete_child", id);
  // If this fails, what stays is the initial state.
  if (erases) {
    parts_.dispatcher.forget({sup_.name, id});
    sup_.servers->forget(id);
    parts_.store.remove_ended(context, {sup_.name, id});
  }
  parts_.end_holding(id);
  make_room(context);
  turns_.withdraw(id);
  passivate_waiting(context);
}

void Activator::delete_server(ProcessContext& context, const Term& id,
                              const ProcessWork& delete_child, const Answer& then) {
  const auto decide = [=, this](ProcessContext& own, const StoreResult& read) {
    deleting_.erase(deleting_.find(id));
    if (read.is_temporary()) return then(own, read.to_term());
    if (has_unsent_messages(read))
      return parts_.dispatcher.access().activate_and_ask(
          own, tuple(sup_.name, id), {table::Always{}, {}, table::DeleteServer{}},
          [then](ProcessContext& in, const auto& answer) { then(in, deletion_answer(answer)); });
    sup_.servers->forget(id);
    delete_child(own);
  };
  deleting_.insert(id);
  delegation_.forget(id);
  parts_.store.read(context, parts_.key_of(id), answer_in_caller(context, decide));
}

}  // namespace supervisorring
