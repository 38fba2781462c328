// What a C++ child asks of the BEAM members: groups, topics and global names.
#include "worker/child/native_child.h"

namespace supervisorring {

Memberships& NativeChild::memberships() {
  if (!rare().memberships)
    rare_->memberships =
        std::make_unique<Memberships>(runtime_.beams, strand_->child(), is_candidate_);
  return *rare_->memberships;
}

// As in OTP, the name is taken before init() runs.
void NativeChild::begin_with_global_name(ProcessContext& context) {
  memberships().join(context, strand_->worker().name,
                     [this](ProcessContext& own, const CallResult& result) {
                       if (result.ok) return strand_->begin();
                       if (!starting_) return own.exit(result.value);
                       finish_start(own, tuple(atom("error"), result.value));
                       own.exit(atom("normal"));
                     });
}

void NativeChild::perform_membership(ProcessContext& context, const ChildAction& action) {
  if (phase_ == Phase::forwarding) return;
  if (action.kind == ChildAction::Kind::leave) return memberships().leave(context, action.term);
  memberships().join(context, action.term, answering(action.number));
}

Term NativeChild::any_beam() const {
  const std::vector<Term> beams = runtime_.beams(strand_->child().id);
  return beams.empty() ? Term() : beams.front();
}

// The names are looked up one after the other, so that the messages keep their order.
void NativeChild::send_to_global(ProcessContext& context, ChildAction&& action) {
  rare().to_global.push_back(std::move(action));
  if (rare_->to_global.size() == 1) look_up_global(context);
}

void NativeChild::look_up_global(ProcessContext& context) {
  const auto found = [this](ProcessContext& own, const CallResult& result) {
    ChildAction action = std::move(rare_->to_global.front());
    rare_->to_global.pop_front();
    action.to = result.value;
    if (result.ok && result.value.is_pid()) perform(own, action);
    else if (action.kind == ChildAction::Kind::call)
      answering(action.number)(own, {false, result.ok ? atom("noproc") : result.value});
    if (rare_->to_global.empty()) finish_end(own);
    else look_up_global(own);
  };
  const Term beam = any_beam();
  if (beam.is_nil())
    return context.run_in(context.self(), [found](ProcessContext& own) {
      found(own, {false, atom("no_beam")});
    });
  context.erpc(beam, atom("global"), atom("whereis_name"), {rare_->to_global.front().to[1]},
               CallOptions{}.timeout, found);
}

}  // namespace supervisorring
