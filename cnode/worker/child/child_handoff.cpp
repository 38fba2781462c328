#include "worker/child/child_handoff.h"

#include <algorithm>
#include <ranges>

#include "otp/node/ambiguous_exits.h"
#include "otp/term/extent.h"
#include "worker/child/encoded_call.h"
#include "worker/child/native_process.h"
#include "worker/server/call_format.h"
#include "worker/server/request_meta.h"

namespace supervisorring {

namespace {

// This leaves room for the message around the state.
constexpr std::size_t kMostWholeElements = kMaxFrameElements - 1000;

// Returns why the target could not decode the state as a part of a message, if it could not.
std::optional<Term> why_undecodable(const Term& state, std::size_t most_elements) {
  const TermExtent extent = measure(state);
  if (!too_deep_to_share(extent) && extent.elements <= most_elements) return std::nullopt;
  return binary("save_state() gives a term of " + std::to_string(extent.elements) +
                " elements and depth " + std::to_string(extent.depth) +
                ", which a member cannot receive");
}

// The child handles at once what is sent to this process. Any command ends it.
class WayIn : public Process {
 public:
  WayIn(Term control, Term child) : control_(std::move(control)), child_(std::move(child)) {}

  void started(ProcessContext& context) override { monitor_ = context.monitor(child_); }
  bool handles_system_messages() const override { return true; }

  void handle_message(ProcessContext& context, const Term& message) override {
    if (message.is_tagged("DOWN", 5) && message[1] == monitor_) return context.exit(message[4]);
    if (is_command(control_, message)) return context.exit(atom("normal"));
    context.send(child_, command_term(control_, NativeCommand::by_way_in, message));
  }

 private:
  const Term control_, child_;
  Term monitor_;
};

class NameStandIn final : public Process {
 public:
  explicit NameStandIn(Term candidate) : candidate_(std::move(candidate)) {}

  bool handles_system_messages() const override { return true; }

  void handle_message(ProcessContext& context, const Term& message) override {
    if (!message.is_tagged("$gen_call", 3)) return context.send(candidate_, message);
    const Term& from = message[1];
    if (!from.is_tuple(2) || !from[0].is_pid()) return;

    const Term& caller = from[0];
    if (caller.node() == context.node_name()) return context.fail_call(from, atom("noproc"));

    const auto asked = [this, message](ProcessContext& own, const CallResult& answer) {
      const Term runner = tuple(atom("supervisorring_transfer"), atom("runner"), integer(2));
      if (answer.ok && answer.value == tuple(atom("initial_call"), runner))
        own.send(candidate_, message);
      else own.fail_call(message[1], atom("noproc"));
    };
    context.erpc(caller.node(), atom("erlang"), atom("process_info"),
                 {caller, atom("initial_call")}, kCallerCheckTimeout, asked);
  }

 private:
  static constexpr Duration kCallerCheckTimeout = std::chrono::seconds(1);

  const Term candidate_;
};

}  // namespace

Term spawn_stand_in(ProcessContext& candidate, const Term& name) {
  return candidate.spawn(std::make_unique<NameStandIn>(candidate.self()), {name}).value_or(Term());
}

bool is_gen_call(const Term& message) {
  return message.is_tagged("$gen_call", 3) && message[1].is_tuple(2) && message[1][0].is_pid();
}

Term previewed_state(const Term& state) {
  return why_undecodable(state, kMostWholeElements).value_or(state);
}

void ChildHandoff::handle_command(ProcessContext& context, const Term& from, const Term& command) {
  const auto refuse = [&] { context.fail_call(from, atom("busy")); };
  switch (command_in(command)) {
    case NativeCommand::is_idle:
      return context.reply(from,
                           Term::boolean(phase_ == Phase::paused && was_idle_ && waiting_.empty()));
    case NativeCommand::seal:
      if (phase_ != Phase::paused && phase_ != Phase::frozen) return refuse();
      return freeze(from, command[2].is_atom("true"));
    case NativeCommand::unseal: return unseal();
    case NativeCommand::read_piece: {
      const auto offset = static_cast<std::size_t>(command[2].to_int64());
      return offset < pieces_.size() ? context.reply(from, pieces_.piece_at(offset)) : refuse();
    }
    case NativeCommand::halt:
      if (phase_ != Phase::frozen) return refuse();
      asker_ = from;
      return terminate();
    case NativeCommand::forward:
      if (phase_ == Phase::forwarding) return refuse();
      successor_ = command[2];
      if (phase_ != Phase::frozen && phase_ != Phase::halted) return freeze(from, false);
      asker_ = from;
      return begin_forwarding(context);
    case NativeCommand::pause_limit:
      // The timer of an earlier pause has another way in.
      if (command[2] == way_in_) pause_is_late(context);
      return;
    case NativeCommand::grace_over: return check_drained(context);
    case NativeCommand::forward_limit:
      is_past_limit_ = true;
      return parts_.child.finish_end(context);
    default: return;
  }
}

void ChildHandoff::take(ProcessContext& context, Term&& message) {
  if (phase_ == Phase::forwarding) return forward(context, message);
  const bool is_request = message.is_tagged("$gen_call", 3) || message.is_tagged("$gen_cast", 2);
  if (phase_ == Phase::draining && !is_request)
    return parts_.child.enqueue(context, std::move(message));

  const std::size_t size = std::min(approximate_size(message), kMostMessageCost);
  if (waiting_.size() >= kMaxMailboxMessages || bytes_ + size > kMaxMailboxBytes)
    return parts_.child.refuse(context, message);
  bytes_ += size;
  waiting_.push_back(std::move(message));
}

void ChildHandoff::answer(ProcessContext& context, const CallResult& result) {
  if (const auto asker = std::exchange(asker_, std::nullopt)) context.answer(*asker, result);
}

void ChildHandoff::remind(ProcessContext& context, Duration after, NativeCommand command) const {
  context.send_after(after, context.self(), command_term(parts_.control, command, way_in_));
}

PauseStep ChildHandoff::next_step() {
  return step_ = parts_.last_step = PauseStep{static_cast<std::uint64_t>(parts_.last_step) + 1};
}

// ---- pausing ---------------------------------------------------------------------------------

std::unique_ptr<ChildHandoff> ChildHandoff::begin(ProcessContext& context, const Parts& parts,
                                                  const Term& from, Duration patience) {
  const auto way_in = context.spawn(std::make_unique<WayIn>(parts.control, context.self()), {});
  if (!way_in) return nullptr;
  std::unique_ptr<ChildHandoff> handoff(new ChildHandoff(parts, *way_in));
  handoff->asker_ = from;
  handoff->remind(context, patience, NativeCommand::pause_limit);
  return handoff;
}

void ChildHandoff::flush() {
  if (phase_ == Phase::flushing) parts_.strand.push(child_event::Flush{next_step()});
}

// Open calls may need other messages than requests.
void ChildHandoff::flushed(ProcessContext& context, PauseStep step, bool is_idle) {
  if (phase_ != Phase::flushing || step != step_) return;
  was_idle_ = is_idle;
  phase_ = Phase::draining;
  check_drained(context);
  if (phase_ != Phase::draining) return;

  if (parts_.is_server) remind(context, kDeferredGrace, NativeCommand::grace_over);
  bytes_ = 0;
  for (Term& message : std::exchange(waiting_, {})) take(context, std::move(message));
}

void ChildHandoff::check_drained(ProcessContext& context) {
  if (phase_ != Phase::draining || parts_.child.has_open_calls(context.time().now)) return;
  phase_ = Phase::paused;
  answer(context, {true, way_in_});
}

void ChildHandoff::pause_is_late(ProcessContext& context) {
  if (phase_ > Phase::draining) return;
  // An endless stream must not keep the child on a member that leaves.
  parts_.strand.streams().cancel(atom("handoff"));
  if (phase_ == Phase::flushing) return answer(context, {false, atom("timeout")});
  phase_ = Phase::paused;
  answer(context, {true, way_in_});
}

// ---- sealing ---------------------------------------------------------------------------------

void ChildHandoff::freeze(const Term& from, bool with_state) {
  unseal();
  phase_ = Phase::freezing;
  asker_ = from;
  parts_.strand.push_urgent(child_event::Freeze{next_step(), with_state});
}

void ChildHandoff::unseal() {
  if (phase_ != Phase::freezing && phase_ != Phase::frozen) return;
  phase_ = Phase::paused;
  parts_.strand.push_urgent(child_event::Unfreeze{});
}

bool ChildHandoff::finish_freeze(ProcessContext& context, PauseStep step) {
  if (phase_ != Phase::freezing || step != step_) return false;
  phase_ = Phase::frozen;
  if (!successor_.is_pid()) return true;
  begin_forwarding(context);
  return false;
}

void ChildHandoff::not_frozen(ProcessContext& context, const child_action::StateTooLarge& refusal) {
  if (finish_freeze(context, refusal.step)) answer(context, {false, binary(refusal.why)});
}

void ChildHandoff::frozen(ProcessContext& context, const child_action::Frozen& frozen) {
  if (!finish_freeze(context, frozen.step)) return;
  if (!frozen.state) return answer(context, {true, Term()});

  // A port program takes any number of elements.
  const Term whole = tuple(*frozen.state);
  const auto refusal = why_undecodable(whole, parts_.has_proxy ? kAnyNumber : kMostWholeElements);
  if (!refusal && frozen.encoded.size() <= kLargestWholeState)
    return answer(context, {true, whole});
  if (refusal && (!frozen.encoded || too_deep_to_share(measure(whole))))
    return answer(context, {false, *refusal});

  pieces_ = frozen.encoded;
  answer(context, {true, tuple(atom(kInPieces), Term::unsigned_integer(pieces_.size()))});
}

// ---- the end ---------------------------------------------------------------------------------

void ChildHandoff::resume(ProcessContext& context) {
  unseal();
  answer(context, {true, Term()});
  context.send(way_in_, command_term(parts_.control, NativeCommand::stop));
  for (Term& message : waiting_) parts_.child.enqueue(context, std::move(message));
}

// What is in the mailbox has come before what waits here.
void ChildHandoff::terminate() {
  phase_ = Phase::halted;
  std::vector<Term> mailbox = parts_.strand.mailbox().take_messages();
  for (Term& message : mailbox | std::views::reverse) waiting_.push_front(std::move(message));
  parts_.strand.push_urgent(child_event::Stop{.reason = atom("shutdown"), .is_handoff = true});
}

void ChildHandoff::begin_forwarding(ProcessContext& context) {
  if (phase_ == Phase::frozen) terminate();
  phase_ = Phase::forwarding;
  for (const Term& message : std::exchange(waiting_, {})) forward(context, message);
  parts_.child.pass_names_to(context, successor_);
  context.send(way_in_, command_term(parts_.control, NativeCommand::stop));
  answer(context, {true, atom("ok")});
  remind(context, kForwardLimit, NativeCommand::forward_limit);
  parts_.child.finish_end(context);
}

void ChildHandoff::forward(ProcessContext& context, const Term& message) {
  if (!is_gen_call(message)) return context.send(successor_, request_meta::bare_message(message));
  const std::optional<Term> request = encoded_call::plain_request(message[2]);
  if (!request) return context.reply(message[1], encoded_call::refusal());

  ++open_forwards_;
  const auto pass_back = [this, from = message[1]](ProcessContext& own, const CallResult& result) {
    own.answer(from, result);
    --open_forwards_;
    parts_.child.finish_end(own);
  };
  const auto called = [this, pass_back](ProcessContext& own, const CallResult& result) {
    if (result.ok || !reads_as_undelivered(result.value)) return pass_back(own, result);
    // The caller would ask about this instance, but the call may have ended the successor.
    own.erpc(successor_.node(), atom("supervisorring"), atom("may_repeat"),
             {parts_.strand.child().supervisor, successor_}, kForwardLimit,
             [pass_back, result](ProcessContext& in, const CallResult& verdict) {
               const bool may_have_run = verdict.ok && !verdict.value.is_atom("true");
               pass_back(in, may_have_run ? CallResult{false, atom("shutdown")} : result);
             });
  };
  const bool is_repeatable = parts_.is_server && !ServerCall::from(message[2]).is_plain();
  context.call(successor_, *request, {is_repeatable ? kDeferredGrace : kForwardLimit}, called);
}

bool ChildHandoff::may_end(ProcessContext& context, bool has_other_work) {
  if (phase_ == Phase::halted) answer(context, {true, atom("ok")});
  if (phase_ != Phase::forwarding) return phase_ != Phase::halted;
  return is_past_limit_ || !(has_other_work || has_open_forwards());
}

}  // namespace supervisorring
