// The base of a process that serves one request by id on a C node or a client. It makes attempts,
// with growing pauses between them, until the subclass finishes or the time is over.
#pragma once

#include <algorithm>
#include <chrono>
#include <optional>
#include <variant>
#include <vector>

#include "api/calls/call_outcomes.h"
#include "otp/node/ambiguous_exits.h"
#include "otp/node/node.h"
#include "otp/supervisor/lost_child.h"

namespace supervisorring {

// Tells from the owner's answer to explain/2 whether a child that does not run is going to.
// An owner that cannot be reached may be on its way out of the ring.
inline bool is_on_its_way(const CallResult& explained) {
  const Term& value = explained.value;
  if (!explained.ok)
    return value.is_tagged("erpc", 2) &&
           (value[1].is_atom("timeout") || value[1].is_atom("noconnection"));
  if (!value.is_map()) return false;
  return !value.at("doing").bytes().empty() ||
         !(value.at("here").is_atom("none") || value.at("here").is_atom("terminated"));
}

class RetriedCall : public Process {
 public:
  void started(ProcessContext& context) override {
    begun_ = context.time().now;
    attempt(context);
  }
  void handle_message(ProcessContext& context, const Term&) final {
    if (!fault_.is_nil()) fail(context, fault_);
    else if (const auto ended = std::exchange(undecided_, std::nullopt))
      ask_holder(context, *ended);
    else attempt(context);
  }
  void report_to(std::shared_ptr<ServerStats> stats) { stats_ = std::move(stats); }

 protected:
  static constexpr Duration kLongestPause = std::chrono::milliseconds(200);

  RetriedCall(std::vector<Term> arguments, Duration timeout, Duration first_pause, RpcDone done)
      : arguments_(std::move(arguments)),
        timeout_(timeout),
        done_(std::move(done)),
        pause_(first_pause) {}

  // Has to end in again(), fail() or finish().
  virtual void attempt(ProcessContext&) = 0;

  Duration elapsed(ProcessContext& context) const { return context.time().now - begun_; }
  Duration left(ProcessContext& context) const {
    return std::max(Duration{}, timeout_ - elapsed(context));
  }

  void again(ProcessContext& context) {
    if (left(context) == Duration{}) return fail(context, atom("timeout"));
    context.send_after(std::min(pause_, left(context)), context.self(), atom("again"));
    pause_ = std::min(2 * pause_, kLongestPause);
  }
  void fail(ProcessContext& context, const Term& why) {
    // The caller's next cast would be lost with the instance, which is about to end.
    if (lost::is_own_fault(why) && called_.is_pid()) {
      fault_ = why;
      context.monitor(std::exchange(called_, Term()));
      context.send_after(std::min(left(context), lost::kEndsWithin), context.self(), atom("late"));
      return;
    }
    const Term where = tuple(atom("supervisorring"), atom("call"), Term::list(arguments_));
    finish(context, RpcError{atom("exit"), tuple(why, where)});
  }
  // A plain call to `called_` has failed. It is repeated only if it has not reached that instance.
  void repeat_if_undelivered(ProcessContext& context, const Term& reason) {
    if (reads_as_undelivered(reason)) ask_holder(context, {.pid = called_, .reason = reason});
    else fail(context, reason);
  }
  void finish(ProcessContext& context, std::variant<Term, RpcError> result) {
    if (stats_) note_outcome(stats_->failures(), arguments_[1], result, context.time().now);
    done_(std::move(result));
    context.exit(atom("normal"));
  }

  const std::vector<Term> arguments_;  // Sup, Id, Request, Timeout
  const Duration timeout_;
  Term called_;  // the instance that has got the last attempt, if that is known

 private:
  struct Ended {
    Term pid, reason;
  };

  // If the holder has left or is an older member, the reason is taken at its word.
  void ask_holder(ProcessContext& context, const Ended& ended) {
    const Term node = ended.pid.node();
    if (node != context.node_name() && !context.is_connected(node)) return again(context);
    context.erpc(node, atom("supervisorring"), atom("may_repeat"), {arguments_[0], ended.pid},
                 left(context), [this, ended](ProcessContext& own, const CallResult& answer) {
                   if (answer.value.is_atom("false")) return fail(own, ended.reason);
                   if (answer.value.is_atom("not_yet")) undecided_ = ended;
                   again(own);
                 });
  }

  const RpcDone done_;
  std::shared_ptr<ServerStats> stats_;
  Instant begun_{};
  Duration pause_;
  Term fault_;                      // with which the call fails when `called_` has ended
  std::optional<Ended> undecided_;  // Its supervisor has yet to hear of the exit.
};

}  // namespace supervisorring
