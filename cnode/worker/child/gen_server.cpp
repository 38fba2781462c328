#include "supervisorring/gen_server.h"

#include <algorithm>
#include <stdexcept>

#include "otp/term/answer.h"
#include "otp/term/reason_text.h"
#include "supervisorring/actor_base.h"
#include "worker/child/child_strand.h"
#include "worker/child/native_process.h"

namespace supervisorring {
namespace {

namespace action = child_action;

// For a change the owner may have to take the child first
constexpr Duration kAskTimeout = std::chrono::seconds(30);

GenServer::Timer start_own_timer(ChildStrand& strand, detail::AnyDuration delay,
                                 Awaited::Timer timer) {
  const RequestId id = strand.new_request();
  strand.awaited().add_timer(id, std::move(timer));
  strand.act(action::StartTimer{id, detail::saturated(delay)});
  return {static_cast<std::uint64_t>(id)};
}

}  // namespace

bool detail::is_delivery() {
  const ServerLayer* const server =
      ChildStrand::runs_any() ? ChildStrand::running().server() : nullptr;
  return server != nullptr && server->is_delivery();
}

void detail::fail_if_durable(std::string_view why) {
  if (is_delivery()) throw GenServer::Exit{tuple(atom("bad_request"), binary(why))};
}

void detail::fail_if_transferred(std::string_view why) {
  if (ChildStrand::running().is_tentative())
    throw GenServer::Exit{tuple(atom("bad_request"), binary(why))};
}

GenServer::Process GenServer::process() const {
  if (!strand_) throw std::logic_error("process() was used before init()");
  if (!strand_->runs_here())
    throw std::logic_error(
        "process() or reply() was used outside of this worker's callbacks: a thread of its own "
        "calls what process().when_done() returns");
  return Process(*strand_);
}

GenServer::CallReaction GenServer::handle_call(const Term& request, const From&) {
  return stop(tuple(atom("bad_call"), request));
}

GenServer::Reaction GenServer::handle_cast(const Term& request) {
  if (strand_) detail::fail_if_durable("the class has no handle_cast");
  return stop(tuple(atom("bad_cast"), request));
}

GenServer::Reaction GenServer::handle_info(const Term& message) {
  detail::fail_if_durable("the class has no handle_info");
  process().log(Severity::notice, "unexpected message: " + redacted_text(message, 500));
  return noreply();
}

void GenServer::reply(const From& from, Term value) {
  process().strand_.runner().reply(from.term, std::move(value));
}

void GenServer::checkpoint() { process().strand_.runner().checkpoint(std::nullopt); }

void GenServer::conflict(const Term&) {
  if (strand_) strand_->note_no_conflict();
}

bool GenServer::is_handoff() const { return process().strand_.is_handed_off(); }

const Term& GenServer::Process::self() const { return strand_.pid(); }
const Term& GenServer::Process::node_name() const { return strand_.node(); }
Term GenServer::Process::make_ref() { return strand_.make_ref(); }

void GenServer::Process::send(const Term& to, Term message) {
  strand_.act(action::Send{to, std::move(message)});
}
void GenServer::Process::cast(const Term& to, Term request) {
  strand_.act(action::Cast{to, std::move(request)});
}

void GenServer::Process::call(const Term& to, Term request, detail::AnyDuration timeout,
                              Continuation then) {
  strand_.act(action::Call{to, std::move(request), detail::saturated(timeout),
                           strand_.await(std::move(then))});
}

void GenServer::Process::call_child(const Term& supervisor, const Term& id, Term request,
                                    detail::AnyDuration timeout, Continuation then) {
  const auto ms = std::min(std::chrono::ceil<std::chrono::milliseconds>(detail::saturated(timeout)),
                           detail::kLongestBeamTimeout);
  std::vector<Term> given;
  if (ServerLayer* const server = strand_.server())
    given.push_back(tuple(atom("$inner"), server->inner_call(tuple(supervisor, id), ms,
                                                             strand_.has_suspended_handler())));
  if (const Term meta = strand_.meta(); !meta.is_nil()) given.push_back(tuple(atom("$meta"), meta));

  Term options = integer(ms.count());
  if (!given.empty()) {
    given.insert(given.begin(), tuple(atom("timeout"), options));
    options = Term::list(std::move(given));
  }
  erpc(node_name(), "supervisorring", "call", {supervisor, id, std::move(request), options},
       kForever, [server = strand_.server(), then = std::move(then)](const Answer& answer) {
         if (server != nullptr && answer.ok && answer.value.is_tagged("$receipt", 3)) {
           server->inner_reply(answer.value[1]);
           return then({true, answer.value[2]});
         }
         then({answer.ok, answer.ok ? answer.value : exit_reason(answer.value)});
       });
}

void GenServer::Process::cast_child(const Term& supervisor, const Term& id, Term request) {
  if (!supervisor.is_atom())
    throw std::invalid_argument("cast_child: expected an atom as the supervisor, got " +
                                to_text(supervisor, 100));
  strand_.act(action::CastChild{supervisor, id, std::move(request), strand_.meta()});
}

void GenServer::Process::publish(const Term& topic, Term message) {
  const bool is_topic =
      topic.is_tagged("pg", 3) || (topic.is_tagged("pubsub", 3) && topic[2].is_binary());
  if (!is_topic || !topic[1].is_atom())
    throw std::invalid_argument(
        "publish: expected {pg, Scope, Group} or {pubsub, Name, Binary}, got " +
        to_text(topic, 100));

  const auto emit = [&strand = strand_, topic, message = std::move(message)] {
    strand.act(action::Publish{topic, message});
  };
  ServerRunner* const server = strand_.server_runner();
  if (server != nullptr && server->may_post()) server->after_save(emit);
  else emit();
}

std::function<void(Term)> GenServer::Process::when_done(Continuation then) {
  return strand_.when_done(std::move(then));
}

void GenServer::Process::epoch(Continuation then) {
  strand_.act(action::ClaimEpoch{strand_.await(std::move(then))});
}

void GenServer::Process::erpc(const Term& node, std::string_view module, std::string_view function,
                              std::vector<Term> arguments, detail::AnyDuration timeout,
                              Continuation then) {
  Term what = tuple(atom(module), atom(function), Term::list(std::move(arguments)));
  strand_.act(action::Erpc{node, std::move(what), detail::saturated(timeout),
                           strand_.await(std::move(then))});
}

void GenServer::Process::join(const Term& membership, Continuation then) {
  strand_.act(action::Join{membership, strand_.await(std::move(then))});
}
void GenServer::Process::leave(const Term& membership) { strand_.act(action::Leave{membership}); }

void GenServer::Process::ask(std::string_view function, const Term& supervisor, const Term& what,
                             Continuation then) {
  const SupervisedChild& own = strand_.child();
  // Its supervisor would end the handler, whose caller would then repeat it.
  if (strand_.server() && (function == "delete_child" || function == "terminate_child") &&
      supervisor == own.supervisor && what == own.id) {
    if (function == "delete_child") strand_.server()->delete_itself();
    else cast(self(), atom("$passivate"));
    return when_done(std::move(then))(atom("ok"));
  }
  // A C node that does not run the supervisor answers `noproc`. A BEAM looks for a host by itself,
  // and has no at_host/3.
  const auto answered = [process = *this, name = atom(function), supervisor, what,
                         then = std::move(then)](const Answer& here) {
    if (here.ok || !exit_reason(here.value).is_atom("noproc")) return then(here);
    Process(process).erpc(process.node_name(), "supervisorring", "at_host",
                          {supervisor, name, what}, kAskTimeout, [here, then](const Answer& there) {
                            then(!there.ok && there.value.is_tagged("exception", 3) ? here : there);
                          });
  };
  erpc(node_name(), "supervisorring", function, {supervisor, what}, kAskTimeout, answered);
}

GenServer::Timer GenServer::Process::send_after(detail::AnyDuration delay, Term message) {
  return start_own_timer(strand_, delay, {std::nullopt, std::move(message)});
}
GenServer::Timer GenServer::Process::send_after(detail::AnyDuration delay, const Term& to,
                                                Term message) {
  return start_own_timer(strand_, delay, {to, std::move(message)});
}
bool GenServer::Process::cancel_timer(Timer timer) {
  if (!strand_.awaited().take_timer(RequestId{timer.id})) return false;
  strand_.act(action::CancelTimer{RequestId{timer.id}});
  return true;
}

Term GenServer::Process::monitor(const Term& target) {
  Term reference = make_ref();
  strand_.awaited().add_monitor(reference);
  strand_.act(action::Monitor{target, reference});
  return reference;
}
void GenServer::Process::demonitor(const Term& reference) {
  if (strand_.awaited().remove_monitor(reference)) strand_.act(action::Demonitor{reference});
}
void GenServer::Process::link(const Term& pid) { strand_.act(action::Link{pid}); }
void GenServer::Process::unlink(const Term& pid) { strand_.act(action::Unlink{pid}); }
void GenServer::Process::trap_exit(bool trap) { strand_.trap_exit(trap); }
void GenServer::Process::exit(const Term& pid, Term reason) {
  strand_.act(action::SendExit{pid, std::move(reason)});
}

void GenServer::Process::log(Severity severity, std::string text) {
  static_assert(static_cast<int>(Severity::error) == static_cast<int>(LogLevel::error));
  strand_.log(static_cast<LogLevel>(severity), std::move(text));
}

}  // namespace supervisorring
