// NativeChild while it is being handed off. From its pause on, messages wait, except those that
// come by a private pid, which is for migrate and conflict.
#include <algorithm>
#include <ranges>

#include "otp/term/extent.h"
#include "worker/child/native_child.h"

namespace supervisorring {

namespace {

// Returns the cause as a binary if the target could not decode the state, and otherwise the state.
// A port program takes any number of elements.
Term unless_undecodable(const Term& state, bool is_beside_beam) {
  constexpr std::size_t kMostElements = kMaxFrameElements - 1000;  // leaves room for the message
  const TermExtent extent = measure(state);
  if (!too_deep_to_share(extent) && (is_beside_beam || extent.elements <= kMostElements))
    return state;
  return binary("save_state() gives a term of " + std::to_string(extent.elements) +
                " elements and depth " + std::to_string(extent.depth) +
                ", which a member cannot receive");
}

// The private pid: the child handles at once what is sent to it.
class WayIn : public Process {
 public:
  WayIn(Term control, Term child) : control_(std::move(control)), child_(std::move(child)) {}

  void started(ProcessContext& context) override { monitor_ = context.monitor(child_); }
  bool handles_system_messages() const override { return true; }

  void handle_message(ProcessContext& context, const Term& message) override {
    if (message.is_tagged("DOWN", 5) && message[1] == monitor_) return context.exit(message[4]);
    if (message.is_tuple(2) && message[0] == control_) return context.exit(atom("normal"));
    context.send(child_, tuple(control_, atom("by_way_in"), message));
  }

 private:
  const Term control_, child_;
  Term monitor_;
};

bool is_request(const Term& message) {
  return message.is_tagged("$gen_call", 3) || message.is_tagged("$gen_cast", 2);
}

}  // namespace

// ---- open calls ------------------------------------------------------------------------------

void NativeChild::note_deferred(ProcessContext& context, const ChildAction& action) {
  auto& deferred = rare().deferred;
  if (deferred.size() >= kMaxDeferredCalls) {
    deferred.erase(deferred.begin());
    rare_->lost_track = true;
  }
  const Duration patience = action.number == 0 ? kDeferredCallIsOpen : Duration::zero();
  deferred.try_emplace(action.to, context.time().now + patience);
}

bool NativeChild::has_open_calls(Instant now) const {
  return rare_->open_forwards > 0 || !rare_->stream_monitors.empty() ||
         (server() && !server()->is_settled()) ||
         std::ranges::any_of(rare_->deferred,
                             [now](const auto& call) { return call.second > now; });
}

// ---- pausing ---------------------------------------------------------------------------------

void NativeChild::handle_control_pause(ProcessContext& context, const Term& from,
                                       const Term& patience_ms) {
  if (phase_ != Phase::running) return context.fail_call(from, atom("busy"));
  const auto way_in = context.spawn(std::make_unique<WayIn>(runtime_.control, context.self()), {});
  if (!way_in) return context.fail_call(from, atom("system_limit"));
  phase_ = Phase::flushing;
  if (strand_->is_blocked(kSuspension)) resume_proxy(context);
  strand_->unblock(kSuspension | ChildStrand::congested);
  rare().handing = std::make_unique<Handing>();
  rare_->handing->way_in = *way_in;
  rare_->asker = from;
  strand_->push({ChildEvent::Kind::flush, 0, ++rare_->request, {}});
  context.send_after(std::chrono::milliseconds(patience_ms.to_int64()), context.self(),
                     tuple(runtime_.control, atom("pause_limit"), *way_in));
}

// The messages from before the pause have been handled. Open calls may need other messages.
void NativeChild::flushed(ProcessContext& context, const ChildAction& action) {
  if (phase_ != Phase::flushing || action.number != rare_->request) return;
  rare_->handing->was_idle =
      action.term.is_atom("true") && !server()->is_deleted() && !has_open_calls(context.time().now);
  phase_ = Phase::draining;
  check_drained(context);
  if (phase_ != Phase::draining) return;
  rare_->handing->bytes = 0;
  for (Term& message : std::exchange(rare_->handing->waiting, {}))
    deliver(context, std::move(message));
}

bool NativeChild::is_idle() const {
  return phase_ == Phase::paused && rare_->handing->was_idle && rare_->handing->waiting.empty();
}

void NativeChild::check_drained(ProcessContext& context) {
  if (phase_ != Phase::draining || has_open_calls(context.time().now)) return;
  phase_ = Phase::paused;
  answer_asker(context, rare_->handing->way_in);
}

void NativeChild::answer_asker(ProcessContext& context, const Term& value) {
  if (const auto asker = std::exchange(rare().asker, std::nullopt)) context.reply(*asker, value);
}

// {Control, by_way_in, Message} or {Control, pause_limit, WayIn}
void NativeChild::handle_hand_message(ProcessContext& context, const Term& message) {
  if (message[1].is_atom("pause_limit")) {
    if (!rare().handing || rare_->handing->way_in != message[2]) return;
    // An endless stream must not keep the child on a member that leaves.
    if (phase_ == Phase::flushing || phase_ == Phase::draining)
      strand_->cancel_streams(atom("handoff"));
    if (phase_ == Phase::flushing) context.fail_call(*rare_->asker, atom("timeout"));
    if (phase_ != Phase::draining) return;
    phase_ = Phase::paused;
    return answer_asker(context, rare_->handing->way_in);
  }
  const Term& inner = message[2];
  if (phase_ != Phase::paused) return deliver(context, Term(inner));
  if (inner.is_tagged("system", 3)) return handle_system(context, inner);
  enqueue(context, Term(inner));
}

void NativeChild::keep_waiting(ProcessContext& context, Term message) {
  if (phase_ == Phase::draining && !is_request(message))
    return enqueue(context, std::move(message));
  Handing& handing = *rare_->handing;
  const std::size_t size = std::min(approximate_size(message), kMostMessageCost);
  if (handing.waiting.size() >= kMaxMailboxMessages || handing.bytes + size > kMaxMailboxBytes)
    return refuse(context, message);
  handing.bytes += size;
  handing.waiting.push_back(std::move(message));
}

// ---- sealing ---------------------------------------------------------------------------------

void NativeChild::freeze(const Term& from, bool with_state) {
  unseal();
  phase_ = Phase::freezing;
  rare().asker = from;
  strand_->push_urgent(
      {ChildEvent::Kind::freeze, 0, ++rare_->request, with_state ? Term() : atom("no_state")});
}

void NativeChild::unseal() {
  if (phase_ != Phase::freezing && phase_ != Phase::frozen) return;
  phase_ = Phase::paused;
  strand_->push_urgent({ChildEvent::Kind::unfreeze});
}

void NativeChild::perform_frozen(ProcessContext& context, const ChildAction& action) {
  if (phase_ != Phase::freezing || action.number != rare().request) return;
  phase_ = Phase::frozen;
  if (rare_->new_pid.is_pid()) return begin_forwarding(context);
  const Term state = unless_undecodable(action.term, has_proxy_);
  if (state.is_binary()) context.fail_call(*std::exchange(rare_->asker, {}), state);
  else answer_asker(context, state);
}

// The child's code ends, and its process stays to hold the messages.
void NativeChild::handle_control_halt(ProcessContext& context, const Term& from) {
  if (phase_ != Phase::frozen) return context.fail_call(from, atom("busy"));
  phase_ = Phase::halted;
  rare_->asker = from;
  take_back_mailbox();
  strand_->push_urgent({ChildEvent::Kind::stop, 0, 1, atom("shutdown")});
}

void NativeChild::take_back_mailbox() {
  auto& waiting = rare_->handing->waiting;
  std::vector<ChildEvent> mailbox = strand_->take_mailbox();
  for (ChildEvent& event : mailbox | std::views::reverse)
    if (event.kind == ChildEvent::Kind::message) waiting.push_front(std::move(event.term));
}

// ---- the end of a handoff --------------------------------------------------------------------

// The child stays and handles what has waited.
void NativeChild::resume(ProcessContext& context) {
  if (!rare_ || !rare_->handing || rare_->new_pid.is_pid() || phase_ == Phase::halted) return;
  unseal();
  const auto handing = std::move(rare_->handing);
  phase_ = Phase::running;
  answer_asker(context, Term());
  context.send(handing->way_in, tuple(runtime_.control, atom("over")));
  for (Term& message : handing->waiting) deliver(context, std::move(message));
}

void NativeChild::handle_control_forward(ProcessContext& context, const Term& from,
                                         const Term& new_pid) {
  if (!rare_ || !rare_->handing) return context.fail_call(from, atom("not_paused"));
  rare_->new_pid = new_pid;
  if (phase_ != Phase::frozen && phase_ != Phase::halted) return freeze(from, false);
  rare_->asker = from;
  begin_forwarding(context);
}

void NativeChild::begin_forwarding(ProcessContext& context) {
  if (phase_ == Phase::frozen) {
    take_back_mailbox();
    strand_->push_urgent({ChildEvent::Kind::stop, 0, 1, atom("shutdown")});
  }
  phase_ = Phase::forwarding;
  const auto handing = std::move(rare_->handing);
  for (const Term& message : handing->waiting) forward(context, message);
  if (rare_->memberships) rare_->memberships->pass_to(context, rare_->new_pid);
  context.send(handing->way_in, tuple(runtime_.control, atom("over")));
  answer_asker(context, atom("ok"));
  context.send_after(kForwardLimit, context.self(), tuple(runtime_.control, atom("forward_limit")));
  finish_end(context);
}

// Callers repeat a call that ends with {shutdown, {moved, _}}. So a call that this instance has
// taken and not answered has to end with another reason.
Term NativeChild::reason_after_forwarding(ProcessContext& context) {
  for (const auto& [from, open_until] : rare_->deferred) {
    context.fail_call(from, atom("shutdown"));
    // A caller without an alias learns only the exit reason.
    if (from.is_tuple(2) && from[1].is_reference()) rare_->lost_track = true;
  }
  if (rare_->open_forwards > 0 || rare_->lost_track) return *rare_->end_reason;
  return tuple(atom("shutdown"), tuple(atom("moved"), rare_->new_pid));
}

}  // namespace supervisorring
