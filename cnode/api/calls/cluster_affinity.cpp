#include "api/calls/cluster_affinity.h"

#include "api/calls/remote_supervisors.h"

namespace supervisorring {

// It is a process of its own, since it outlives the request that began it.
class ClusterAffinity::Question final : public Process {
 public:
  Question(ClusterAffinity& owner, Term member) : owner_(owner), member_(std::move(member)) {}

  void started(ProcessContext& context) override {
    context.erpc(member_, atom("supervisorring"), atom("stay_in_cluster"), {owner_.token_},
                 kHostPatience, [this](ProcessContext& own, const CallResult& answer) {
                   const Term& value = answer.value;
                   if (value.is_tagged("ok", 2)) owner_.token_ = value[1];
                   // A member of release 0.9 lacks the function, and one that hangs is passed over.
                   owner_.verdicts_[member_].is_same =
                       !value.is_atom("other_cluster") && !value.is_tagged("erpc", 2);
                   own.exit(atom("normal"));
                 });
  }
  void handle_message(ProcessContext&, const Term&) override {}

 private:
  ClusterAffinity& owner_;
  const Term member_;
};

std::optional<bool> ClusterAffinity::admits(ProcessContext& context, const Term& member) {
  if (!verdicts_.contains(member))
    std::erase_if(verdicts_, [&](const auto& each) { return !context.is_connected(each.first); });

  Verdict& verdict = verdicts_[member];
  if (const Instant now = context.time().now; now >= verdict.ask_at) {
    verdict.ask_at = now + std::chrono::seconds(1);
    context.spawn(std::make_unique<Question>(*this, member), {});
  }
  return token_.is_atom() ? std::optional(true) : verdict.is_same;
}

}  // namespace supervisorring
