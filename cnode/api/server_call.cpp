#include "api/server_call.h"

#include <algorithm>

#include "api/retried_call.h"
#include "worker/server_protocol.h"

namespace supervisorring {
namespace {

// Returns the servers that would wait for each other, from the target back to it, or [].
Term call_cycle(const Term& blocked, const Term& target) {
  const auto servers = blocked.elements();
  std::vector<Term> cycle(std::ranges::find(servers, target), servers.end());
  if (!cycle.empty()) cycle.push_back(target);
  return Term::list(std::move(cycle));
}

class ServerCall final : public RetriedCall {
 public:
  ServerCall(const Supervisors& supervisors, WhoOwns& who_owns, std::vector<Term> arguments,
             std::chrono::milliseconds timeout, Term inner, RpcDone done)
      : RetriedCall(std::move(arguments), std::min(timeout, server::kLongestTimeout), kFirstPause,
                    std::move(done)),
        supervisors_(supervisors),
        who_owns_(who_owns),
        inner_(std::move(inner)) {}

  void started(ProcessContext& context) override {
    const bool is_inner = inner_.is_tuple(3) && inner_[2].is_proper_list();
    key_ = is_inner ? inner_[0] : context.make_ref();
    if (is_inner) {
      keep_ = WallMs{inner_[1].as_int64().value_or(0)};
      blocked_ = inner_[2];
    }
    expires_ = WallMs{} + (context.time().wall + timeout_ + server::kClockSkew);
    if (const Term cycle = call_cycle(blocked_, tuple(arguments_[0], arguments_[1]));
        !cycle.is_nil())
      return fail(context, tuple(atom("call_cycle"), cycle));
    RetriedCall::started(context);
  }

 private:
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
        tuple(atom("$request"), key_, to_term(expires_), to_term(std::max(expires_, keep_)),
              Term::boolean(is_repeat), arguments_[2]);
    context.call(pid, server::wrap(blocked_, request), {left(context)},
                 [this, pid, is_repeat](ProcessContext& own, const CallResult& answer) {
                   const Term& value = answer.value;
                   if (!answer.ok) {
                     const bool is_final = value.is_tagged("message_too_large", 2) ||
                                           value.is_tagged("mailbox_full", 2);
                     return is_final ? fail(own, value) : again(own);
                   }
                   if (!value.is_tagged("$served", 3) || !value[2].is_tuple(2))
                     return finish(own, value);
                   if (value[1].is_atom("late")) return again(own);
                   if (!blocked_.is_nil() && !value[1].is_pid() && server::is_expired(value[2])) {
                     blocked_ = Term();
                     was_sent_ = is_repeat;
                     return call(own, pid);
                   }
                   if (value[1].is_pid() && !is_repeat && keep_ == WallMs{})
                     own.send(value[1], tuple(atom("$forget"), key_));
                   if (value[2][0].is_atom("ok")) finish(own, value[2][1]);
                   else fail(own, value[2][1]);
                 });
  }

  const Supervisors& supervisors_;
  WhoOwns& who_owns_;
  const Term inner_;
  Term key_, blocked_;
  WallMs expires_{}, keep_{};
  bool was_sent_ = false;
};

}  // namespace

std::unique_ptr<Process> make_server_call(const Supervisors& supervisors, WhoOwns& who_owns,
                                          std::vector<Term> arguments,
                                          std::chrono::milliseconds timeout, Term inner,
                                          RpcDone done) {
  return std::make_unique<ServerCall>(supervisors, who_owns, std::move(arguments), timeout,
                                      std::move(inner), std::move(done));
}

}  // namespace supervisorring
