// What a handler of an Actor can co_await. actor_asio.h adds thread pools and sockets.
//
// Arguments and results are converted as codec.h describes. A request that fails, or whose result
// is not an `R`, throws RequestFailed.
#pragma once

#include <stdexcept>

#include "supervisorring/actor_base.h"
#include "supervisorring/described.h"

namespace supervisorring {

class RequestFailed : public std::runtime_error {
 public:
  explicit RequestFailed(Term reason)
      : std::runtime_error("a request failed: " + to_text(reason, kShown)),
        reason_(std::move(reason)) {}
  // As Answer::value, or {bad_reply, Text}.
  const Term& reason() const { return reason_; }

 private:
  static constexpr std::size_t kShown = 500;
  Term reason_;
};

namespace detail {

template <class R>
R result_of(const Answer& answer) {
  if (!answer.ok) throw RequestFailed(answer.value);
  if constexpr (!std::is_void_v<R>) {
    Result<R> result = from_term<R>(answer.value);
    if (!result) throw RequestFailed(tuple(atom("bad_reply"), binary(result.error())));
    return std::move(result).value();
  }
}

}  // namespace detail

inline constexpr Duration kCallTimeout = std::chrono::seconds(5);  // as GenServer.call/2

// A request that is sent when it is awaited.
template <class R>
class [[nodiscard]] Pending {
 public:
  using Start = std::function<void(ActorBase&, Duration, GenServer::Continuation)>;
  explicit Pending(Start start) : start_(std::move(start)) {}

  // Replaces kCallTimeout, for a call.
  Pending within(detail::AnyDuration timeout) && {
    timeout_ = detail::saturated(timeout);
    return std::move(*this);
  }

  bool await_ready() const { return false; }
  void await_suspend(std::coroutine_handle<> handler) {
    start_(ActorBase::current(), timeout_, [this, handler](const Answer& answer) {
      answer_ = answer;
      handler.resume();
    });
  }
  R await_resume() const { return detail::result_of<R>(answer_); }

 private:
  Start start_;
  Duration timeout_ = kCallTimeout;
  Answer answer_;
};

namespace detail {

template <class... Arguments>
Term request_of(std::string_view name, const Arguments&... arguments) {
  if constexpr (sizeof...(Arguments) == 0) return atom(name);
  else return tuple(atom(name), as_term(arguments)...);
}

}  // namespace detail

// GenServer.call(To, {Name, Arguments...}), or of the atom Name alone. `to` is a pid, a registered
// name, {Name, Node} or global(Name).
template <class R = Term, class... Arguments>
Pending<R> call(const Term& to, std::string_view name, const Arguments&... arguments) {
  return Pending<R>([to, request = detail::request_of(name, arguments...)](
                        ActorBase& actor, Duration timeout, GenServer::Continuation then) {
    actor.process().call(to, request, timeout, std::move(then));
  });
}

// The same for a child of a supervisor, wherever it runs.
template <class R = Term, class Id, class... Arguments>
Pending<R> call_child(std::string_view supervisor, const Id& id, std::string_view name,
                      const Arguments&... arguments) {
  return Pending<R>([supervisor = atom(supervisor), id = as_term(id),
                     request = detail::request_of(name, arguments...)](
                        ActorBase& actor, Duration timeout, GenServer::Continuation then) {
    actor.process().call_child(supervisor, id, request, timeout, std::move(then));
  });
}

inline Atom any_beam() { return Atom(GenServer::kAnyBeam); }

// :erpc.call(Node, Module, Function, Arguments). The node may be any_beam().
template <class R = Term, class... Arguments>
Pending<R> call_function(const Atom& node, std::string_view module, std::string_view function,
                         const Arguments&... arguments) {
  return Pending<R>([node, module = std::string(module), function = std::string(function),
                     terms = std::vector<Term>{as_term(arguments)...}](
                        ActorBase& actor, Duration timeout, GenServer::Continuation then) {
    actor.process().erpc(node.term(), module, function, terms, timeout, std::move(then));
  });
}

// What a child can join(): a :pg group, a topic of Phoenix.PubSub, or a :global name.
template <class Group>
Term pg_group(const Group& group, std::string_view scope = "pg") {
  return tuple(atom("pg"), atom(scope), as_term(group));
}
inline Term topic(std::string_view pubsub, std::string_view name) {
  return tuple(atom("pubsub"), atom(pubsub), binary(name));
}
template <class Name>
Term global(const Name& name) {
  return tuple(atom("global"), as_term(name));
}

// As GenServer::Process::join(). It belongs in setup().
inline Pending<void> join(Term membership) {
  return Pending<void>([membership = std::move(membership)](ActorBase& actor, Duration,
                                                            GenServer::Continuation then) {
    actor.process().join(membership, std::move(then));
  });
}

inline Pending<void> delay(detail::AnyDuration time) {
  return Pending<void>([time](ActorBase& actor, Duration, GenServer::Continuation then) {
    actor.after_delay(time, std::move(then));
  });
}

// Saves the state as it is now, and resumes when the store has it.
inline Pending<void> save_checkpoint() {
  return Pending<void>([](ActorBase& actor, Duration, GenServer::Continuation then) {
    actor.after_checkpoint(std::move(then));
  });
}

}  // namespace supervisorring
