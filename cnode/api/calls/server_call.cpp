#include "api/calls/server_call.h"

#include <algorithm>

#include "api/calls/relayed_call.h"
#include "api/calls/retried_call.h"
#include "otp/term/extent.h"
#include "worker/server/server_protocol.h"

namespace supervisorring {
namespace {

class RoutedServerCall final : public RetriedCall {
 public:
  RoutedServerCall(const Supervisors& supervisors, OwnerResolver& resolver,
                   std::vector<Term> arguments, const CallSettings& settings, RpcDone done)
      : RetriedCall(std::move(arguments), std::min(settings.timeout, server::kLongestTimeout),
                    kFirstPause, std::move(done)),
        supervisors_(supervisors),
        resolver_(resolver),
        settings_(settings) {
    report_to(supervisors.find(arguments_[0])->servers);
  }

  void started(ProcessContext& context) override {
    request_.emplace(context, arguments_[2], settings_);
    if (const auto refusal = request_->refusal(arguments_[0], arguments_[1]))
      return fail(context, *refusal);
    RetriedCall::started(context);
  }

 private:
  static constexpr Duration kFirstPause = std::chrono::milliseconds(2);

  RepeatableCalls& calls() const { return supervisors_.find(arguments_[0])->repeatable_calls; }
  RecentPids& recent() const { return supervisors_.find(arguments_[0])->called_children; }

  void attempt(ProcessContext& context) override {
    const auto owner = resolver_.owner_of(*supervisors_.find(arguments_[0]), arguments_[1]);
    if (!owner.node) {
      const auto place = child_digest(arguments_[0], arguments_[1], HashFormat::minor_version_2);
      return place ? again(context) : fail(context, unsupported_term("the id " + place.error()));
    }

    // A handoff or a failover changes the owner, so the old instance gets no further call.
    const auto cached = recent().find(arguments_[1], context.time().now);
    if (cached && cached->node() == *owner.node) return call(context, *cached);
    if (*owner.node == context.node_name()) activate(context, *owner.node);
    else relay(context, *owner.node);
  }

  void relay(ProcessContext& context, const Term& owner) {
    const auto relayed = [this, owner](ProcessContext& own, const CallResult& result) {
      const relay::Outcome outcome = relay::outcome_of(result);
      if (const auto* failure = std::get_if<relay::NotStarted>(&outcome))
        return fail(own, failure->reason);
      if (std::holds_alternative<relay::Unsent>(outcome)) {
        request_->undelivered();
        return activate(own, owner);
      }
      const auto& [answer, instance] = std::get<relay::Called>(outcome);
      if (instance) recent().add(arguments_[1], instance->pid, own.time().now);
      called_ = instance ? instance->pid : Term();
      answered(own, answer);
    };
    relay_call(context, owner, tuple(arguments_[0], arguments_[1]), request_->next_message(),
               left(context), calls().guard(context, owner, relayed));
  }

  void activate(ProcessContext& context, const Term& owner) {
    calls().call(context, tuple(arguments_[0], owner), tuple(atom("activate"), arguments_[1]),
                 left(context), [this](ProcessContext& own, const CallResult& answer) {
                   if (answer.ok && answer.value.is_tagged("ok", 2))
                     return activated(own, answer.value[1]);
                   if (answer.ok && answer.value.is_tagged("failed", 2))
                     return fail(own, answer.value[1]);
                   again(own);
                 });
  }

  void activated(ProcessContext& context, const Term& pid) {
    if (pid.is_pid() && pid.node() != context.node_name())
      recent().add(arguments_[1], pid, context.time().now);
    call(context, pid);
  }

  void call(ProcessContext& context, const Term& pid) {
    called_ = pid;
    calls().call(context, pid, request_->next_message(), left(context),
                 [this](ProcessContext& own, const CallResult& answer) { answered(own, answer); });
  }

  void answered(ProcessContext& context, const CallResult& answer) {
    using Kind = ServerRequest::Verdict::Kind;
    const auto [kind, value] = request_->read(context, answer);
    if (kind == Kind::reply) return finish(context, value);

    recent().erase(arguments_[1]);
    if (kind == Kind::retry) again(context);
    else fail(context, value);
  }

  const Supervisors& supervisors_;
  OwnerResolver& resolver_;
  const CallSettings settings_;
  std::optional<ServerRequest> request_;
};

}  // namespace

std::unique_ptr<Process> make_server_call(const Supervisors& supervisors, OwnerResolver& resolver,
                                          std::vector<Term> arguments, const CallSettings& settings,
                                          RpcDone done) {
  return std::make_unique<RoutedServerCall>(supervisors, resolver, std::move(arguments), settings,
                                            std::move(done));
}

}  // namespace supervisorring
