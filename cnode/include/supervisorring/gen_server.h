// GenServer: a worker in C++ that Erlang and Elixir call, link, monitor and stop like any
// gen_server. Derive from it, override what you need, and register the class (worker.h).
//
// One callback runs at a time, in the order of the messages, so a worker needs no locks. It may
// block: only this worker waits. An exception ends the worker, as a crash does in Erlang, and its
// supervisor starts it again. In a server on demand, it fails only the request.
//
// Callbacks, results and exit reasons mean what they mean in OTP's gen_server(3).
#pragma once

#include <chrono>
#include <cstdint>
#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <utility>
#include <variant>
#include <vector>

#include "supervisorring/any_duration.h"
#include "supervisorring/specs.h"
#include "supervisorring/term.h"
#include "supervisorring/time.h"

namespace supervisorring {

class ChildStrand;  // the program's side of a worker
class RingProcess;  // that of a GenServerring
class Atom;         // codec.h
class Pid;

namespace detail {
// These do not convert to a Term, since that would make some overloads of the user's ambiguous.
template <class T>
concept Address = std::same_as<T, Pid> || std::same_as<T, Atom>;
}  // namespace detail

// What a request ended with. Not ok: `value` is the reason (noproc, timeout, noconnection, or the
// exit reason of the other side).
struct Answer {
  bool ok = false;
  Term value;
};

class GenServer;
// Makes the object, on its strand. An exception or a null pointer is the failure of the start.
using GenServerFactory = std::function<std::unique_ptr<GenServer>()>;

class GenServer {
 public:
  // Who waits for a reply: {Pid, Tag}. May be kept, also in the state that save_state() gives, and
  // answered later with reply().
  struct From {
    Term term;
    const Term& pid() const { return term[0]; }
  };

  // How a callback asks for the end of the worker.
  struct Stop {
    Term reason;
    std::optional<Term> reply;  // handle_call only
  };
  struct Ignore {};
  struct Ok {};
  struct NoReply {};
  struct Reply {
    Term value;
    bool waits = false;

    // The caller gets it when the store has the state that save_state() gives then. Under `quorum`,
    // that means a majority of the voters. So the answered change is there after the loss of any
    // node: load_state() gets that state before the worker handles its first message elsewhere.
    Reply after_checkpoint() && {
      waits = true;
      return std::move(*this);
    }
  };

  using InitResult = std::variant<Ok, Ignore, Stop>;
  using CallReaction = std::variant<Reply, NoReply, Stop>;
  // Of handle_cast and handle_info; a reply in Stop is not used
  using Reaction = std::variant<NoReply, Stop>;

  // Thrown by a callback: ends the worker with exactly this reason, as exit/1 does. The reason of
  // any other exception is {cpp_exception, <<"what()">>}.
  struct Exit {
    Term reason;
  };

  enum class Severity { debug, info, notice, warning, error };
  struct Timer {
    std::uint64_t id = 0;
  };
  // Runs in this worker, once, between two messages.
  using Continuation = std::function<void(const Answer&)>;

  // As the node of an erpc, this atom stands for one of the BEAM members that are up.
  static constexpr std::string_view kAnyBeam = "$any_beam";

  GenServer() = default;
  virtual ~GenServer() = default;
  GenServer(const GenServer&) = delete;
  GenServer& operator=(const GenServer&) = delete;

  // ---- callbacks ----------------------------------------------------------------------------
  // First. `argument` is what the child spec's start gives (worker.h). The supervisor waits for
  // the result.
  virtual InitResult init(const Term& argument) {
    (void)argument;
    return ok();
  }
  // GenServer.call. noreply() and reply(from, value) later, or never: then the caller's time-out
  // strikes. Default: stops with {bad_call, Request}.
  virtual CallReaction handle_call(const Term& request, const From& from);
  // GenServer.cast. Default: stops with {bad_cast, Request}.
  virtual Reaction handle_cast(const Term& request);
  // Any other message: plain sends, timers, {'DOWN', Ref, process, Pid, Reason}, {'EXIT', Pid,
  // Reason}. Default: logs it.
  virtual Reaction handle_info(const Term& message);
  // Last, after stop(), an exception, or the supervisor's shutdown. Not after an exit signal from
  // anyone else, unless the worker traps exits. What it sends is still sent. Code that does not
  // return cannot be stopped: the cluster takes the worker for dead, and its replacement starts
  // when the callback has returned.
  virtual void terminate(const Term& reason) { (void)reason; }

  // Moving to another member. On the old owner the worker is asked for its state, between two
  // messages. On the new owner load_state() follows init() and comes before the first message.
  // What arrives meanwhile waits for the new copy. Timers, monitors, links and requests that are
  // under way do not move. nullopt: moves without state, and load_state() is not called. A worker
  // whose state has more than 1 GiB stays where it is.
  virtual std::optional<Term> save_state() { return std::nullopt; }
  virtual void load_state(const Term& state) { (void)state; }
  // The worker ran twice: after a partition, or when this member had been taken for gone. This
  // copy stays, and may take over what it needs of the other one's state.
  // Default: the other state is dropped, with a warning.
  virtual void conflict(const Term& other_state);

 protected:
  // ---- results of callbacks -----------------------------------------------------------------
  static Ok ok() { return {}; }
  static Ignore ignore() { return {}; }
  static Stop stop(Term reason) { return {std::move(reason), std::nullopt}; }
  static Stop stop(Term reason, Term reply) { return {std::move(reason), std::move(reply)}; }
  static Reply reply(Term value) { return {std::move(value)}; }  // also .after_checkpoint()
  static NoReply noreply() { return {}; }
  // Answers a call for which handle_call gave noreply(). From callbacks only, as process().
  void reply(const From& from, Term value);
  // As reply(...).after_checkpoint(), without anybody who waits.
  void checkpoint();
  // In terminate(): true if the worker ends because it is being handed off, and goes on elsewhere.
  bool is_handoff() const;

  // What a worker can do as an Erlang process: process().send(pid, message). From callbacks only,
  // init included: in a constructor and on other threads process() throws std::logic_error.
  //
  // `to` is a pid, an alias, a registered name (an atom), {Name, Node} or {global, Name}. Messages
  // never fail, as in Erlang. They leave, in this order, when the callback returns; a Stream
  // (stream.h) does not wait for that. While they pile up for a slow node, the worker waits.
  //
  // A delay or timeout may be any std::chrono duration. One above 100 years counts as 100 years,
  // and call_child() waits for at most 49 days, as a BEAM does.
  class Process {
   public:
    const Term& self() const;       // own pid
    const Term& node_name() const;  // own node, an atom
    Term make_ref();                // a reference that exists nowhere else

    void send(const Term& to, Term message);
    void cast(const Term& to, Term request);
    void call(const Term& to, Term request, detail::AnyDuration timeout, Continuation then);
    // erpc:call(Node, Module, Function, Arguments). Not ok: {exception, Reason, Stack}, {exit,
    // Reason}, {throw, Value} or {erpc, Why}.
    void erpc(const Term& node, std::string_view module, std::string_view function,
              std::vector<Term> arguments, detail::AnyDuration timeout, Continuation then);

    // For work on another thread, such as an engine's: call the returned function there, once, with
    // what came of it. `then` gets that here, unless this worker has ended or moved meanwhile.
    std::function<void(Term)> when_done(Continuation then);

    // A number above those of all copies of this child before, for a database that refuses old
    // ones.
    void epoch(Continuation then);

    // Children of any supervisor of the cluster, as :supervisorring has them. `value` is what the
    // function returns there: of find() the member that owns the child, of the others {ok, Pid},
    // ok or {error, Reason}.
    void find(const Term& supervisor, const Term& id, Continuation then) {
      ask("find", supervisor, id, std::move(then));
    }
    // As a call of its pid, wherever it runs: one that moves or starts is waited for.
    void call_child(const Term& supervisor, const Term& id, Term request,
                    detail::AnyDuration timeout, Continuation then);
    // As Supervisorring.cast, but it does not wait. It arrives at most once, and before this
    // worker's later casts and calls by id.
    void cast_child(const Term& supervisor, const Term& id, Term request);
    // `spec`: a WorkerSpec (specs.h) or any child spec as a term
    void start_child(const Term& supervisor, const Term& spec, Continuation then) {
      ask("start_child", supervisor, spec, std::move(then));
    }
    void terminate_child(const Term& supervisor, const Term& id, Continuation then) {
      ask("terminate_child", supervisor, id, std::move(then));
    }
    void restart_child(const Term& supervisor, const Term& id, Continuation then) {
      ask("restart_child", supervisor, id, std::move(then));
    }
    void delete_child(const Term& supervisor, const Term& id, Continuation then) {
      ask("delete_child", supervisor, id, std::move(then));
    }

    // Joins {pg, Scope, Group}, subscribes to {pubsub, Name, Topic} of Phoenix.PubSub, or registers
    // {global, Name}, until leave() or the end of this instance. Do it in init(), and no message is
    // missed in a handoff. Not ok: {already_started, Pid}, {not_running, ScopeOrName} or no_beam.
    void join(const Term& membership, Continuation then);
    void leave(const Term& membership);
    // Sends the message to the members of {pg, Scope, Group}, or broadcasts it to {pubsub, Name,
    // Topic}, by way of a BEAM. Messages keep their order, and arrive at most once. Those of a
    // server on demand leave when its handler's state is saved, and not if that fails.
    void publish(const Term& topic, Term message);

    // The message comes to handle_info, or goes to `to`.
    Timer send_after(detail::AnyDuration delay, Term message);
    Timer send_after(detail::AnyDuration delay, const Term& to, Term message);
    // True: it had not been delivered and will not be.
    bool cancel_timer(Timer timer);

    // The end of `target` arrives in handle_info as {'DOWN', Reference, process, PidOrNameAtNode,
    // Reason}.
    Term monitor(const Term& target);
    void demonitor(const Term& reference);  // and flushes: no 'DOWN' of it arrives after this
    void link(const Term& pid);
    void unlink(const Term& pid);
    // {'EXIT', Pid, Reason} arrives in handle_info instead of ending the worker.
    void trap_exit(bool trap);
    void exit(const Term& pid, Term reason);  // an exit signal; also to the own pid

    void log(Severity severity, std::string text);

    // The same for a Pid, or for the Atom of a registered name.
    void send(const detail::Address auto& to, Term message) { send(to.term(), std::move(message)); }
    void cast(const detail::Address auto& to, Term request) { cast(to.term(), std::move(request)); }
    void call(const detail::Address auto& to, Term request, detail::AnyDuration timeout,
              Continuation then) {
      call(to.term(), std::move(request), timeout, std::move(then));
    }
    Timer send_after(detail::AnyDuration delay, const detail::Address auto& to, Term message) {
      return send_after(delay, to.term(), std::move(message));
    }
    Term monitor(const detail::Address auto& target) { return monitor(target.term()); }
    void link(const std::same_as<Pid> auto& pid) { link(pid.term()); }
    void unlink(const std::same_as<Pid> auto& pid) { unlink(pid.term()); }
    void exit(const std::same_as<Pid> auto& pid, Term reason) {
      exit(pid.term(), std::move(reason));
    }

   private:
    friend class GenServer;
    explicit Process(ChildStrand& strand) : strand_(strand) {}
    void ask(std::string_view function, const Term& supervisor, const Term& what,
             Continuation then);
    ChildStrand& strand_;
  };
  Process process() const;
  const Term& self() const { return process().self(); }

 private:
  friend class ChildStrand;
  friend class RingProcess;
  virtual void continued() {}  // after each Continuation
  ChildStrand* strand_ = nullptr;
};

}  // namespace supervisorring
