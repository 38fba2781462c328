// What a handler of an Actor can co_await. actor_asio.h adds thread pools and sockets.
//
// While a handler is suspended, other messages and a handoff wait for it. A handler must therefore
// not call its own worker. Await these functions only in a handler or in setup(), since they throw
// std::logic_error anywhere else.
//
// Arguments and results are converted as codec.h describes. A request that fails, or whose result
// is not an `R`, throws RequestFailed. Calls time out after 5 s, unless within() sets another time.
//
//     Task<int> stock_or_zero(std::string item) {
//       try {
//         co_return co_await call_child<int>("Elixir.Stock", item, "available")
//             .within(std::chrono::seconds(1));
//       } catch (const RequestFailed&) { co_return 0; }
//     }
#pragma once

#include <stdexcept>

#include "supervisorring/actor_base.h"
#include "supervisorring/described.h"

namespace supervisorring {

// Thrown by a request of an Actor or a Client that has failed.
class RequestFailed : public std::runtime_error {
 public:
  explicit RequestFailed(Term reason)
      : std::runtime_error("a request failed: " + to_text(reason, kShown)),
        reason_(std::move(reason)) {}
  // Returns the reason, such as timeout, noproc, noconnection or the exit reason of the other side.
  // It is {bad_reply, Text} if the reply does not have the expected type.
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

  // Replaces the timeout of a call, which is kCallTimeout by default.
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

// Calls a process as GenServer.call/3 does, and returns its reply. The request is
// {Name, Arguments...}, or the atom Name alone. `to` is a pid, a registered name, {Name, Node} or
// global(Name).
//
//     Task<int> next_number() { co_return co_await call<int>(atom("numbers"), "add", 1); }
template <class R = Term, class... Arguments>
Pending<R> call(const Term& to, std::string_view name, const Arguments&... arguments) {
  return Pending<R>([to, request = detail::request_of(name, arguments...)](
                        ActorBase& actor, Duration timeout, GenServer::Continuation then) {
    actor.process().call(to, request, timeout, std::move(then));
  });
}
template <class R = Term, detail::Address To, class... Arguments>
Pending<R> call(const To& to, std::string_view name, const Arguments&... arguments) {
  return call<R>(to.term(), name, arguments...);
}

// As call(), for the child `id` of a supervisor, wherever it runs. It waits for a child that is
// starting or moving, and also reaches a supervisor that this node does not run. With a ChildRef
// (child_ref.h), the compiler checks the call.
template <class R = Term, class Id, class... Arguments>
Pending<R> call_child(std::string_view supervisor, const Id& id, std::string_view name,
                      const Arguments&... arguments) {
  return Pending<R>([supervisor = atom(supervisor), id = as_term(id),
                     request = detail::request_of(name, arguments...)](
                        ActorBase& actor, Duration timeout, GenServer::Continuation then) {
    actor.process().call_child(supervisor, id, request, timeout, std::move(then));
  });
}

// Casts to such a child without waiting, as Process::cast_child() in gen_server.h does.
template <class Id, class... Arguments>
void cast_child(std::string_view supervisor, const Id& id, std::string_view name,
                const Arguments&... arguments) {
  ActorBase::current().process().cast_child(atom(supervisor), as_term(id),
                                            detail::request_of(name, arguments...));
}

// As the node of call_function(), this stands for one of the BEAM members that are up.
inline Atom any_beam() { return Atom(GenServer::kAnyBeam); }

// Calls an Erlang or Elixir function on `node` as :erpc.call/4 does, and returns its result. The
// reason of a failure is {exception, Reason, Stack}, {exit, Reason}, {throw, Value} or {erpc, Why}.
//
//     Task<std::string> shout(std::string text) {
//       co_return co_await call_function<std::string>(any_beam(), "Elixir.String", "upcase", text);
//     }
template <class R = Term, class... Arguments>
Pending<R> call_function(const Atom& node, std::string_view module, std::string_view function,
                         const Arguments&... arguments) {
  return Pending<R>([node, module = std::string(module), function = std::string(function),
                     terms = std::vector<Term>{as_term(arguments)...}](
                        ActorBase& actor, Duration timeout, GenServer::Continuation then) {
    actor.process().erpc(node.term(), module, function, terms, timeout, std::move(then));
  });
}

// Names a group of :pg, for join().
template <class Group>
Term pg_group(const Group& group, std::string_view scope = "pg") {
  return tuple(atom("pg"), atom(scope), as_term(group));
}
// Names a topic of Phoenix.PubSub, for join().
inline Term topic(std::string_view pubsub, std::string_view name) {
  return tuple(atom("pubsub"), atom(pubsub), binary(name));
}
// Names a :global name, for join() or call().
template <class Name>
Term global(const Name& name) {
  return tuple(atom("global"), as_term(name));
}

// Joins a group, subscribes to a topic or registers a global name, until process().leave() or the
// end of this instance. Call it in setup(), so that no message is missed in a handoff. The reason
// of a failure is {already_started, Pid}, {not_running, ScopeOrName} or no_beam.
//
//     Task<> subscribe() { co_await join(topic("Elixir.MyApp.PubSub", "prices")); }
inline Pending<void> join(Term membership) {
  return Pending<void>([membership = std::move(membership)](ActorBase& actor, Duration,
                                                            GenServer::Continuation then) {
    actor.process().join(membership, std::move(then));
  });
}

// Resumes after `time`. It blocks no thread, but the worker handles no other message meanwhile.
//
//     Task<> pause_briefly() { co_await delay(std::chrono::milliseconds(50)); }
inline Pending<void> delay(detail::AnyDuration time) {
  return Pending<void>([time](ActorBase& actor, Duration, GenServer::Continuation then) {
    actor.after_delay(time, std::move(then));
  });
}

// Saves the state as it is now, and resumes when the store has it. If the write fails, it throws
// RequestFailed with the reason {no_checkpoint, Why}.
inline Pending<void> save_checkpoint() {
  return Pending<void>([](ActorBase& actor, Duration, GenServer::Continuation then) {
    actor.after_checkpoint(std::move(then));
  });
}

}  // namespace supervisorring
