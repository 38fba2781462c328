#include "supervision/supervisor/make_change.h"

#include "cluster/member/requests.h"
#include "otp/supervisor/start_attempt.h"
#include "otp/term/answer.h"
#include "supervision/supervisor/change_request.h"

namespace supervisorring {

namespace {

// Members lose the one that is gone within some milliseconds.
constexpr Duration kShortestWait = std::chrono::milliseconds(50);
constexpr Duration kLongestWait = std::chrono::milliseconds(800);

class ChangeInProgress final : public Process {
 public:
  ChangeInProgress(std::string name, Change change, std::vector<Term> arguments, RpcDone done,
                   const ApiResult& first)
      : name_(std::move(name)),
        change_(std::move(change)),
        arguments_(std::move(arguments)),
        done_(std::move(done)),
        may_be_made_(is_unknown(first)) {}

  void started(ProcessContext& context) override {
    context.send_after(wait_, context.self(), atom("again"));
  }

  void handle_message(ProcessContext& context, const Term&) override {
    if (name_ == "start_child" && may_be_made_)
      arguments_[1] = next_attempt(arguments_[1], context.make_ref());
    // The store answers in another process, which must not be the one that exits.
    change_(context, arguments_,
            [this, pid = context.self()](ProcessContext& in, const ApiResult& answer) {
              if (in.self() == pid) answered(in, answer);
              else in.run_in(pid, [this, answer](ProcessContext& own) { answered(own, answer); });
            });
  }

  static bool is_lost(const ApiResult& answer) {
    return is_unknown(answer) || is_error(answer, member_has_left());
  }

 private:
  static bool is_error(const ApiResult& answer, const Term& error) {
    const Term* const value = std::get_if<Term>(&answer);
    return value && *value == error;
  }
  static bool is_unknown(const ApiResult& answer) { return is_error(answer, member_is_gone()); }

  void answered(ProcessContext& context, const ApiResult& answer) {
    const Term* const value = std::get_if<Term>(&answer);
    if (!value) return finish(context, answer);
    if (!is_lost(answer) || wait_ == kLongestWait)
      return may_be_made_ ? finish_again(context, *value) : finish(context, answer);
    may_be_made_ = may_be_made_ || is_unknown(answer);
    wait_ = 2 * wait_;
    started(context);
  }

  // Another member may have made the change before.
  void finish_again(ProcessContext& context, const Term& answer) {
    const Term why = answer.is_tagged("error", 2) ? answer[1] : Term();
    const bool ends = name_ == "terminate_child" || name_ == "delete_child";
    if (ends && why.is_atom("not_found")) return finish(context, atom("ok"));
    if (name_ != "restart_child" || !why.is_atom("running")) return finish(context, answer);
    context.erpc(context.node_name(), atom("supervisorring"), atom("whereis"), arguments_,
                 kListTimeout, [this, answer](ProcessContext& own, const CallResult& found) {
                   finish(own, found.value.is_pid() ? ok_answer(found.value) : answer);
                 });
  }
  void finish(ProcessContext& context, const ApiResult& answer) {
    done_(answer);
    context.exit(atom("normal"));
  }

  const std::string name_;
  const Change change_;
  std::vector<Term> arguments_;
  const RpcDone done_;
  bool may_be_made_;
  Duration wait_ = kShortestWait;
};

}  // namespace

RpcFunction make_change(std::string name, Change change) {
  return [=](ProcessContext& context, const std::vector<Term>& arguments, const RpcDone& done) {
    change(context, arguments, [=](ProcessContext& own, const ApiResult& answer) {
      if (!ChangeInProgress::is_lost(answer)) return done(answer);
      auto again = std::make_unique<ChangeInProgress>(name, change, arguments, done, answer);
      if (!own.spawn(std::move(again), {})) done(answer);
    });
  };
}

}  // namespace supervisorring
