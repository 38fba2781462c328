#include "api/calls/removal.h"

#include <chrono>
#include <memory>
#include <utility>
#include <variant>
#include <vector>

#include "worker/child/native_process.h"

namespace supervisorring {
namespace {

class ChildRemoval final : public Process {
 public:
  ChildRemoval(std::vector<Term> child, RpcDone done)
      : child_(std::move(child)), done_(std::move(done)) {}

  void started(ProcessContext& context) override {
    ask(context, "terminate_child", &ChildRemoval::terminated);
  }
  void handle_message(ProcessContext& context, const Term& /*again*/) override { started(context); }

 private:
  static constexpr int kAttempts = 20;
  static constexpr Duration kPause = std::chrono::milliseconds(25);

  void ask(ProcessContext& context, const char* function,
           void (ChildRemoval::*then)(ProcessContext&, const Term&)) {
    // Each change limits its own time.
    context.erpc(context.node_name(), atom("supervisorring"), atom(function), child_, kForever,
                 [this, then](ProcessContext& own, const CallResult& result) {
                   if (result.ok) (this->*then)(own, result.value);
                   else finish(own, raised(result.value));
                 });
  }

  // erpc wraps an exit as {exit, Reason}, and an error as {exception, Reason, Stack}.
  static RpcError raised(const Term& failure) {
    if (failure.is_tagged("exception", 3)) return {atom("error"), failure[1]};
    return {atom("exit"), failure.is_tagged("exit", 2) ? failure[1] : failure};
  }

  void terminated(ProcessContext& context, const Term& answer) {
    if (answer.is_atom("ok")) ask(context, "delete_child", &ChildRemoval::deleted);
    else finish(context, answer);
  }

  void deleted(ProcessContext& context, const Term& answer) {
    // A temporary child is gone once it is terminated.
    if (!answer.is_tagged("error", 2) || answer[1].is_atom("not_found"))
      return finish(context, atom("ok"));
    // A request or a change of membership may have started the child again.
    const bool runs = answer[1].is_atom("running") || answer[1].is_atom("restarting");
    if (runs && ++attempts_ < kAttempts) context.send_after(kPause, context.self(), atom("again"));
    else finish(context, answer);
  }

  void finish(ProcessContext& context, std::variant<Term, RpcError> result) {
    done_(std::move(result));
    context.exit(atom("normal"));
  }

  const std::vector<Term> child_;  // its supervisor and id
  const RpcDone done_;
  int attempts_ = 0;
};

}  // namespace

void define_removal(Node& node) {
  node.define_function(
      "supervisorring", "carry_out_removal", 2,
      [](ProcessContext& context, std::vector<Term> child, const RpcDone& done) {
        if (!context.spawn(std::make_unique<ChildRemoval>(std::move(child), done), {}))
          done(RpcError{atom("error"), atom("system_limit")});
      });
}

}  // namespace supervisorring
