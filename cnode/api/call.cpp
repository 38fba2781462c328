#include "api/call.h"

#include <algorithm>

#include "api/server_call.h"
#include "crdt/mutation.h"

namespace supervisorring {

namespace {

constexpr Duration kFirstPause = std::chrono::milliseconds(10);
constexpr Duration kLastPause = std::chrono::milliseconds(200);
// A child that does not run for so long is not about to be started.
constexpr Duration kNoSignOfLife = std::chrono::seconds(2);

class ChildCall final : public Process {
 public:
  ChildCall(std::vector<Term> arguments, Duration timeout, RpcDone done)
      : arguments_(std::move(arguments)), timeout_(timeout), done_(std::move(done)) {}

  void started(ProcessContext& context) override {
    begun_ = context.time().now;
    find(context);
  }
  void handle_message(ProcessContext& context, const Term&) override { find(context); }

 private:
  Duration left(ProcessContext& context) const {
    return std::max(Duration{}, begun_ + timeout_ - context.time().now);
  }

  void find(ProcessContext& context) {
    context.erpc(context.node_name(), atom("supervisorring"), atom("place"),
                 {arguments_[0], arguments_[1]}, left(context),
                 [this](ProcessContext& own, const CallResult& place) {
                   if (!place.ok) return finish(own, place);
                   if (place.value.is_tagged("gate", 2)) return call_there(own, place.value[1]);
                   if (place.value.is_tuple(2)) return call(own, place.value[1]);
                   ask_owner(own);
                 });
  }

  // Only its owner knows whether the child is in backoff.
  void ask_owner(ProcessContext& context) {
    const std::vector<Term> child{arguments_[0], arguments_[1]};
    const auto explained = [this](ProcessContext& own, const CallResult& answer) {
      const Term* const failure = answer.value.is_map() ? answer.value.find("failure") : nullptr;
      if (failure && failure->is_map() && !failure->at("state").is_atom("retrying"))
        return fail(own, tuple(failure->at("state"), failure->at("reason")));
      if (own.time().now - begun_ > kNoSignOfLife) return fail(own, atom("noproc"));
      again(own);
    };
    context.erpc(context.node_name(), atom("supervisorring"), atom("find"), child, left(context),
                 [=, this](ProcessContext& own, const CallResult& owner) {
                   if (!owner.ok || !owner.value.is_atom()) return explained(own, owner);
                   own.erpc(owner.value, atom("supervisorring"), atom("explain"), child,
                            std::min(left(own), kLastPause), explained);
                 });
  }

  void call_there(ProcessContext& context, const Term& node) {
    auto arguments = arguments_;
    arguments[3] =
        integer(std::chrono::duration_cast<std::chrono::milliseconds>(left(context)).count());
    context.erpc(node, atom("supervisorring"), atom("call"), std::move(arguments), left(context),
                 [this](ProcessContext& own, const CallResult& result) { finish(own, result); });
  }

  void call(ProcessContext& context, const Term& pid) {
    context.call(
        pid, arguments_[2], {left(context)}, [this](ProcessContext& own, const CallResult& result) {
          const Term& why = result.value;
          const bool has_moved = why.is_tagged("shutdown", 2) && why[1].is_tagged("moved", 2);
          if (result.ok) finish(own, result);
          else if (why.is_atom("noproc") || has_moved || mutated(Mutation::repeat_call)) again(own);
          else fail(own, why);
        });
  }

  void again(ProcessContext& context) {
    if (left(context) == Duration{}) return fail(context, atom("timeout"));
    context.send_after(std::min(pause_, left(context)), context.self(), atom("again"));
    pause_ = std::min(2 * pause_, kLastPause);
  }

  void fail(ProcessContext& context, const Term& why) {
    const Term where = tuple(atom("supervisorring"), atom("call"), Term::list(arguments_));
    finish(context, {false, tuple(atom("exit"), tuple(why, where))});
  }
  void finish(ProcessContext& context, const CallResult& result) {
    const Term& value = result.value;
    if (!result.ok && value.is_tagged("erpc", 2) && value[1].is_atom("timeout"))
      return fail(context, value[1]);
    if (result.ok) done_(value);
    else if (value.is_tagged("exit", 2)) done_(RpcError{value[0], value[1]});
    else done_(RpcError{atom("error"), value});
    context.exit(atom("normal"));
  }

  const std::vector<Term> arguments_;  // Sup, Id, Request, Timeout
  const Duration timeout_;
  const RpcDone done_;
  Instant begun_{};
  Duration pause_ = kFirstPause;
};

}  // namespace

void define_call(Node& node, const std::shared_ptr<SupervisionState>& state) {
  node.define_function("supervisorring", "call", 4,
                       [state](ProcessContext& context, std::vector<Term> arguments, RpcDone done) {
                         const auto ms = arguments[3].as_int64();
                         if (!ms || *ms < 0) return done(RpcError{atom("error"), atom("badarg")});
                         const std::chrono::milliseconds timeout(*ms);
                         const SupervisorState* const sup = state->find(arguments[0]);
                         std::unique_ptr<Process> call =
                             sup && sup->flags.on_demand
                                 ? make_server_call(state, std::move(arguments), timeout, done)
                                 : std::make_unique<ChildCall>(std::move(arguments), timeout, done);
                         if (!context.spawn(std::move(call), {}))
                           done(RpcError{atom("error"), atom("system_limit")});
                       });
}

}  // namespace supervisorring
