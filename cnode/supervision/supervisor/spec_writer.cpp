#include "supervision/supervisor/spec_writer.h"

#include <algorithm>

#include "cluster/member/requests.h"
#include "otp/supervisor/start_answer.h"
#include "otp/supervisor/start_attempt.h"
#include "otp/term/answer.h"
#include "otp/util/check.h"

namespace supervisorring {
namespace {

// After a quicker start the caller has its answer, and it is final if add/1 fails.
constexpr Duration kSlowStart = std::chrono::seconds(2);
// Nobody else stores the spec by now, and a repeat may be told any moment that the child runs.
constexpr Duration kOverdueStartCheck = std::chrono::milliseconds(20);
constexpr int kClosureDepth = 16;

bool has_closure(const Term& term, int depth) {
  if (term.type() == TermType::fun) return true;
  if (depth == 0) return false;
  const auto in = [depth](const Term& part) { return has_closure(part, depth - 1); };
  if (term.is_map()) return std::ranges::any_of(term.pairs(), in, &Term::Pair::second);
  return (term.is_tuple() || term.is_list()) && std::ranges::any_of(term.elements(), in);
}

void remind_of_start(ProcessContext& context, Duration after, const char* tag, const Term& spec) {
  context.send_after(after, context.self(), tuple(atom(tag), spec));
}

void add_overdue_child(ProcessContext& context, const SupervisorState& sup, SpecWriter& writer,
                       const Term& spec) {
  const std::string child = "child " + to_text(*id_in(spec), 200) + " of " + to_text(sup.name);
  const auto kept = [child](ProcessContext& in, const StoreResult& result) {
    if (result) return;
    in.log(LogLevel::warning, child + " has started after start_child had timed out, and is not " +
                                  "in the list of children: " + to_text(result.reason(), 200));
  };

  // A handler gets the spec as the user gave it.
  writer.keep(context, sup.name,
              sup.list->spreads_itself() ? spec : with_attempt(spec, std::nullopt), kept);
}

}  // namespace

void SpecWriter::warn_of_closure(ProcessContext& context, const Term& sup, const ChildSpec& spec) {
  if (spec.restart == RestartType::temporary || !has_closure(spec.start[2], kClosureDepth) ||
      !warned_of_closure_.insert(tuple(sup, start_target(spec).module)).second)
    return;
  context.log(LogLevel::warning,
              "child " + to_text(spec.id, 200) + " of " + to_text(sup, 100) +
                  ": its spec has an anonymous function, which will not survive a code change; "
                  "use &Module.function/arity or {Module, :function, args}");
}

void SpecWriter::stop_again(ProcessContext& context, const Term& sup, const SharedSpec& child,
                            SpecSource::Then then) {
  const auto owner = resolver_.owner_of(*supervisors_.find(sup), *child);
  const auto retract = [=, this](ProcessContext& in) {
    supervisors_.find(sup)->list->retract(in, child->id,
                                          [](ProcessContext&, const StoreResult&) {});
  };
  // A pinned child has its owner only while it is on the list.
  if (!child->is_pinned() || !owner.node) retract(context);
  if (!owner.node) return then(context);
  const Term at = tuple(sup, *owner.node);
  context.call(at, tuple(atom("terminate_child"), child->id), CallOptions{kChangeTimeout},
               [=](ProcessContext& later, const CallResult&) {
                 later.call(at, tuple(atom("delete_child"), child->id), CallOptions{kChangeTimeout},
                            [=](ProcessContext& last, const CallResult&) {
                              if (child->is_pinned()) retract(last);
                              then(last);
                            });
               });
}

void SpecWriter::keep(ProcessContext& context, const Term& sup, const Term& spec,
                      SpecSource::Answer then, SharedSpec child) {
  detail::require(supervisors_.find(sup) != nullptr, "a child is written for a known supervisor");
  if (!child) {
    auto checked = supervisors_.find(sup)->list->parse(spec);
    if (const Term* reason = std::get_if<Term>(&checked))
      return then(context, StoreResult::from_term(error_answer(*reason)));
    child = std::get<ChildSpec>(std::move(checked));
  }
  // A child that was on the list before stays, and so does its saved state.
  const SupervisorState& before = *supervisors_.find(sup);
  const bool is_new = !before.list->keeps(child->id);
  const bool repeats = is_repeat(spec);
  if (repeats && before.is_static(child->id)) return then(context, StoreResult::ok());
  // A repeat may have found the child running under the spec of another request.
  const SharedSpec listed = repeats ? before.list->find(child->id) : SharedSpec();
  const Term to_list = listed ? with_attempt(to_wire(*listed), attempt_in(spec)) : spec;
  const ViewNumber promised = views_.core().promised();
  const auto kept = [=, this](ProcessContext& in, const StoreResult& result) {
    if (result) announce(in, sup, child->id, spec);
    list_changed(in, sup);
    SupervisorState& of = *supervisors_.find(sup);
    // Who calls a pinned child next is to find it: the child manager hears of the pin first.
    if (result && child->is_pinned() && of.manager_box.is_open())
      return of.manager_box.put(in, [=](ProcessContext& later) { then(later, result); });
    if (result || !is_new || !of.list->spreads_itself()) return then(in, result);
    // In another view, a repeat of the request may have been acknowledged by another member.
    const bool in_doubt = views_.core().promised() != promised || ring_.minority() ||
                          (views_.view() && !views_.is_active());
    if ((in_doubt && result.is_temporary()) || result.is(StoreError::superseded))
      return then(in, result);
    stop_again(in, sup, child, [=](ProcessContext& end) { then(end, result); });
  };
  warn_of_closure(context, sup, *child);
  before.list->add(context, listed ? *listed : *child, to_list, kept);
}

bool awaits_listing(const SupervisorState& sup, const ChildSpec& child) {
  return child.restart != RestartType::temporary && !sup.list->keeps(child.id) && sup.manager &&
         !sup.manager->names().spec_of(child.id);
}

Term answer_to_attempt(const SupervisorState& sup, const Term& spec, const Term& answer) {
  const StartAnswer found = read_start_answer(answer);
  if (found.kind != StartAnswer::Kind::ran_already || !is_repeat(spec)) return answer;
  const Term& id = *id_in(spec);

  // Any repeat writes the entry anew, so only that of a first attempt names the child's creator.
  if (const auto listed = sup.list->attempt_of(id))
    return !listed->is_repeat() && listed->request == attempt_in(spec)->request
               ? ok_answer(found.pid)
               : answer;

  const auto running = sup.local->find(id);
  const auto checked = sup.list->parse(spec);
  const auto* const asked = std::get_if<ChildSpec>(&checked);
  const bool is_unfinished =
      running && asked != nullptr && *asked == running->spec && awaits_listing(sup, *asked);
  return is_unfinished ? ok_answer(found.pid) : answer;
}

void AddedChild::keep(ProcessContext& context) {
  keeps_ = true;
  spec_writer_.keep(context, sup_->name, spec_, when_kept(), parsed_);
}

SpecSource::Answer AddedChild::when_kept() {
  return [self = shared_from_this()](ProcessContext& in, const StoreResult& result) {
    self->kept_ = result;
    if (self->started_) self->answer(in);
  };
}

void AddedChild::started(ProcessContext& context, const Term& answer) {
  started_ = answer_to_attempt(*sup_, spec_, answer);
  if (keeps_) return kept_ ? this->answer(context) : void();
  const StartAnswer::Kind kind = read_start_answer(answer).kind;
  if (is_proposed_ && kind != StartAnswer::Kind::started) return retract_proposal(context);
  const Term* const id = id_in(spec_);
  const bool is_listed = id && sup_->list->keeps(*id);
  // A port program repeats the request that its predecessor has begun.
  const bool was_begun = kind == StartAnswer::Kind::started && was_there_ && is_listed;
  // A caller that is told `already_started` relies on the child as well.
  const bool is_early =
      kind == StartAnswer::Kind::ran_already && is_listed && !sup_->list->is_confirmed(*id);
  if (kind == StartAnswer::Kind::ran_already && is_repeat(spec_))
    spec_writer_.keep(context, sup_->name, spec_, when_kept(), parsed_);
  else if (was_begun || is_early) sup_->list->confirm(context, *id, when_kept());
  else if (kind == StartAnswer::Kind::started) keep(context);
  else context.reply(from_, answer);
}

// If the spec may stay, the child may yet start, so the caller hears that the outcome is unknown.
void AddedChild::retract_proposal(ProcessContext& context) {
  sup_->list->retract(
      context, parsed_->id,
      [from = from_, failure = *started_](ProcessContext& in, const StoreResult& retracted) {
        in.reply(from, retracted ? failure : retracted.to_term());
      });
}

void AddedChild::answer(ProcessContext& context) {
  const bool runs = read_start_answer(*started_).kind == StartAnswer::Kind::started;
  const bool is_kept = static_cast<bool>(*kept_);
  if (!keeps_) return context.reply(from_, is_kept ? *started_ : kept_->to_term());
  const Term result = runs && !is_kept ? kept_->to_term() : *started_;
  if (runs || !is_kept) return context.reply(from_, result);
  const Term id = *id_in(spec_);
  // Somebody else has added it since, and written it down.
  const auto there = sup_->local ? sup_->local->find(id) : std::nullopt;
  if (there && there->state == Supervisor::ChildState::running) return context.reply(from_, result);
  sup_->list->retract(context, id, [=, from = from_](ProcessContext& in, const StoreResult&) {
    in.reply(from, result);
  });
}

void SpecWriter::announce(ProcessContext& context, const Term& sup, const Term& id,
                          const Term& spec) const {
  const SupervisorState* const known = supervisors_.find(sup);
  if (known == nullptr || known->handlers.empty()) return;

  const Term news = tuple(atom(kListChanged), id, spec);
  context.send(name_of_child_manager(sup), news);
  for (const Term& node : ring_.up())
    if (const PeerInfo* peer = peers_.find(node); peer && peer->hello)
      context.send_noconnect(tuple(name_of_child_manager(sup), node), news);
}

void SpecWriter::list_changed(ProcessContext& context, const Term& sup) const {
  if (supervisors_.find(sup)->list->spreads_itself()) return;
  context.cast(name_of_child_manager(sup), atom("sync_children"));
  for (const Term& node : ring_.up())
    if (const PeerInfo* peer = peers_.find(node); peer && peer->hello)
      context.cast(tuple(name_of_child_manager(sup), node), atom("sync_children"));
}

void watch_for_slow_start(ProcessContext& context, const SupervisorState& sup, const Term& spec) {
  const Term* const id = id_in(spec);
  if (id != nullptr && !sup.local->find(*id))
    remind_of_start(context, kSlowStart, "$slow_start", spec);
}

bool handle_slow_start(ProcessContext& context, const SupervisorState& sup, SpecWriter& writer,
                       const Term& message) {
  const bool is_overdue = message.is_tagged("$overdue_start", 2);
  if (!is_overdue && !message.is_tagged("$slow_start", 2)) return false;
  const Term& spec = message[1];
  const Term* const id = id_in(spec);
  const auto child = id != nullptr ? sup.local->find(*id) : std::nullopt;
  if (!child || !sup.manager || sup.manager->names().spec_of(*id)) return true;

  if (child->state == Supervisor::ChildState::starting)
    remind_of_start(context, is_overdue ? kOverdueStartCheck : kChangeTimeout - kSlowStart,
                    "$overdue_start", spec);
  else if (is_overdue && child->state == Supervisor::ChildState::running &&
           !sup.list->is_void(spec))
    add_overdue_child(context, sup, writer, spec);
  return true;
}

}  // namespace supervisorring
