#include "api/server_call.h"

#include <algorithm>

#include "api/retried_call.h"

namespace supervisorring {
namespace {

class ServerCall final : public RetriedCall {
 public:
  ServerCall(const Supervisors& supervisors, WhoOwns& who_owns, std::vector<Term> arguments,
             std::chrono::milliseconds timeout, RpcDone done)
      : RetriedCall(std::move(arguments), std::min(timeout, kLongestTimeout), kFirstPause,
                    std::move(done)),
        supervisors_(supervisors),
        who_owns_(who_owns) {}

  void started(ProcessContext& context) override {
    key_ = context.make_ref();
    const auto expires = context.time().wall + timeout_ + kClockSkew;
    expires_ = integer(std::chrono::duration_cast<std::chrono::milliseconds>(expires).count());
    RetriedCall::started(context);
  }

 private:
  static constexpr std::chrono::milliseconds kLongestTimeout = std::chrono::hours(24);
  static constexpr std::chrono::milliseconds kClockSkew = std::chrono::seconds(30);
  static constexpr Duration kFirstPause = std::chrono::milliseconds(2);

  void attempt(ProcessContext& context) override {
    const auto owner = who_owns_.owner_of(*supervisors_.find(arguments_[0]), arguments_[1]);
    if (!owner.node) return again(context);
    context.call(tuple(arguments_[0], *owner.node), tuple(atom("activate"), arguments_[1]),
                 {left(context)}, [this](ProcessContext& own, const CallResult& answer) {
                   if (answer.ok && answer.value.is_tagged("ok", 2))
                     return call(own, answer.value[1]);
                   if (answer.ok && answer.value.is_tagged("failed", 2))
                     return fail(own, answer.value[1]);
                   again(own);
                 });
  }

  void call(ProcessContext& context, const Term& pid) {
    const bool is_repeat = std::exchange(was_sent_, true);
    const Term request =
        tuple(atom("$request"), key_, expires_, expires_, Term::boolean(is_repeat), arguments_[2]);
    context.call(pid, request, {left(context)},
                 [this, is_repeat](ProcessContext& own, const CallResult& answer) {
                   const Term& value = answer.value;
                   if (!answer.ok) {
                     const bool is_final = value.is_tagged("message_too_large", 2) ||
                                           value.is_tagged("mailbox_full", 2);
                     return is_final ? fail(own, value) : again(own);
                   }
                   if (!value.is_tagged("$served", 3) || !value[2].is_tuple(2))
                     return finish(own, value);
                   if (value[1].is_pid() && !is_repeat)
                     own.send(value[1], tuple(atom("$forget"), key_));
                   if (value[2][0].is_atom("ok")) finish(own, value[2][1]);
                   else fail(own, value[2][1]);
                 });
  }

  const Supervisors& supervisors_;
  WhoOwns& who_owns_;
  Term key_, expires_;
  bool was_sent_ = false;
};

}  // namespace

std::unique_ptr<Process> make_server_call(const Supervisors& supervisors, WhoOwns& who_owns,
                                          std::vector<Term> arguments,
                                          std::chrono::milliseconds timeout, RpcDone done) {
  return std::make_unique<ServerCall>(supervisors, who_owns, std::move(arguments), timeout,
                                      std::move(done));
}

}  // namespace supervisorring
