#include "compat/older_members.h"

#include <algorithm>

#include "member/requests.h"
#include "rules/start_answer.h"
#include "term/answer.h"

namespace supervisorring {

namespace {

using namespace handoff;

Term term_of(Number number) { return integer(static_cast<std::int64_t>(number)); }

bool is_from_source(const Step& step) {
  return std::holds_alternative<Offer>(step) || std::holds_alternative<Commit>(step) ||
         std::holds_alternative<Open>(step) || std::holds_alternative<Abort>(step);
}

template <class Handoffs>
auto find_move(Handoffs& handoffs, const Term& node, const Term& move) {
  return std::ranges::find_if(handoffs, [&](const auto& each) {
    return each.second.node == node && each.second.move == move;
  });
}

}  // namespace

bool OlderMembers::takes(const Send& send) const {
  const Message& message = send.message;
  if (std::holds_alternative<Offer>(message.step)) {
    const PeerInfo* const peer = peers_.find(send.node);
    return peer && (peer->hello || peer->legacy) && !views_.knows_views(send.node);
  }
  const auto has = [&](const auto& handoffs) {
    const auto found = handoffs.find(message.id);
    return found != handoffs.end() && found->second.number == message.number;
  };
  return is_from_source(message.step) ? has(out_) : has(in_);
}

void OlderMembers::send(ProcessContext& context, const Send& send) {
  const Term& id = send.message.id;
  const Step& step = send.message.step;
  if (const auto* offered = std::get_if<Offer>(&step)) return offer(context, send, *offered);
  if (!is_from_source(step)) return answer(context, id, in_.at(id), step);
  const Outgoing handoff = out_.at(id);
  if (const auto* committed = std::get_if<Commit>(&step))
    return commit(context, id, handoff, *committed);
  out_.erase(id);
  if (std::holds_alternative<Abort>(step)) return abort(context, id, handoff);
  if (handoff.way != Way::gate) return;
  unsettled_.erase(id);
  settings_.host->unkeep(unsettled_key(id));
  context.call(tuple(kGateName, handoff.node),
               tuple(atom("arrived"), tuple(supervisor_, id), handoff.move, Term()), {},
               [](ProcessContext&, const CallResult&) {});
}

// It goes through the box, so that the manager's effects are performed afterwards.
void OlderMembers::deliver(ProcessContext& context, const Term& node, const Term& id, Number number,
                           Step step) {
  manager_box_.put(context, [&manager = manager_, node,
                             message = Message{id, number, std::move(step)}](auto& own) {
    manager->received(node, {&message, 1}, own.time().now);
  });
}

void OlderMembers::tell_move(ProcessContext& context, const Term& node, MoveStep step,
                             const Term& move, Term value) const {
  const PeerMove body{step, supervisor_, static_cast<std::uint64_t>(move.to_int64()),
                      std::move(value)};
  context.send(tuple(kPeerName, node), encode_peer_message({context.self(), body}));
}

// ---- from here to an older member ------------------------------------------------------------

void OlderMembers::offer(ProcessContext& context, const Send& send, const Offer& offer) {
  const Term &id = send.message.id, &node = send.node;
  const Number number = send.message.number;
  const PeerInfo& peer = *peers_.find(node);
  const auto answered = [this, id, number](ProcessContext& own, const CallResult& answer) {
    start_answered(own, id, number, answer);
  };
  if (!peer.hello) {
    out_.insert_or_assign(id, Outgoing{number, node, Way::legacy});
    const Term spec = to_tuple(std::get<ChildSpec>(check_child_spec(offer.spec, std::nullopt)));
    return context.erpc(node, atom("Elixir.Supervisor"), atom("start_child"), {supervisor_, spec},
                        kMoveStepTimeout, answered);
  }
  if (peer.is_beam() && !peer.has_gate()) {
    out_.insert_or_assign(id, Outgoing{number, node, Way::legacy});
    return context.call(tuple(supervisor_, node), tuple(atom("start_child"), offer.spec),
                        CallOptions{kMoveStepTimeout}, answered);
  }
  if (offer.native && !peer.has_gate()) {
    out_.insert_or_assign(id, Outgoing{number, node, Way::move, term_of(number)});
    return tell_move(context, node, MoveStep::offer, term_of(number), offer.spec);
  }
  if (const Term* const kept = settings_.host->kept(unsettled_key(id)))
    unsettled_.emplace(id, *kept);
  settings_.host->keep(unsettled_key(id), node);
  const Term move = context.make_ref();
  out_.insert_or_assign(id, Outgoing{number, node, Way::gate, move});
  context.call(tuple(kGateName, node),
               tuple(atom("arriving"), tuple(supervisor_, id), context.node_name(), move,
                     tuple(atom("start_child"), offer.spec)),
               CallOptions{kMoveStepTimeout}, answered);
}

void OlderMembers::start_answered(ProcessContext& context, const Term& id, Number number,
                                  const CallResult& result) {
  const auto found = out_.find(id);
  if (found == out_.end() || found->second.number != number) return;
  Outgoing& handoff = found->second;
  const StartAnswer answer = result.ok ? read_start_answer(result.value) : StartAnswer{};
  if (!answer.pid.is_pid())
    return deliver(context, handoff.node, id, number,
                   Refused{binary("could not be started there: " + to_text(result.value, 200))});
  const auto unsettled = unsettled_.find(id);
  const bool ran_twice = answer.kind == StartAnswer::Kind::ran_already &&
                         handoff.way == Way::gate &&
                         (unsettled == unsettled_.end() || unsettled->second != handoff.node);
  const Instance instance{answer.pid, answer.pid};
  if (!ran_twice) handoff.pid = answer.pid;
  deliver(context, handoff.node, id, number,
          ran_twice ? Step(Running{instance}) : Step(Started{instance}));
}

void OlderMembers::commit(ProcessContext& context, const Term& id, const Outgoing& handoff,
                          const Commit& commit) {
  const auto tell = [this, id, handoff](ProcessContext& own, bool alive) {
    deliver(own, handoff.node, id, handoff.number,
            alive ? Step(Taken{}) : Step(Refused{binary("the new instance has ended")}));
  };
  if (handoff.way == Way::move)
    return tell_move(context, handoff.node, MoveStep::state, handoff.move,
                     commit.state.is_nil() ? atom("none") : tuple(atom("state"), commit.state[0]));
  if (handoff.way == Way::gate) return tell(context, context.is_connected(handoff.node));
  context.erpc(handoff.node, atom("erlang"), atom("is_process_alive"), {handoff.pid},
               kMoveStepTimeout, [tell](ProcessContext& own, const CallResult& alive) {
                 tell(own, alive.ok && alive.value.is_atom("true"));
               });
}

void OlderMembers::abort(ProcessContext& context, const Term& id, const Outgoing& handoff) {
  if (handoff.way == Way::move)
    tell_move(context, handoff.node, MoveStep::abort, handoff.move, binary("given up"));
  if (handoff.way != Way::gate) return;
  const auto not_arriving = [this, id, handoff](ProcessContext& own) {
    own.cast(tuple(kGateName, handoff.node),
             tuple(atom("arriving_not"), tuple(supervisor_, id), handoff.move));
  };
  unsettled_.insert_or_assign(id, handoff.node);
  if (!handoff.pid.is_pid()) return not_arriving(context);
  context.call(tuple(supervisor_, handoff.node), tuple(atom("drop_copy"), id),
               CallOptions{kMoveStepTimeout},
               [not_arriving](ProcessContext& own, const CallResult&) { not_arriving(own); });
}

// ---- from an older member to here ------------------------------------------------------------

void OlderMembers::arrive(ProcessContext& context, const Term& id, Incoming handoff,
                          const Term& spec) {
  const Offer offer{spec, handoff.way == Way::gate ? Intent::imposed : Intent::start,
                    handoff.way == Way::move};
  deliver(context, handoff.node, id, handoff.number, offer);
  handoff.spec = spec;
  in_.insert_or_assign(id, std::move(handoff));
}

void OlderMembers::answer(ProcessContext& context, const Term& id, Incoming& handoff,
                          const Step& step) {
  const auto* const started = std::get_if<Started>(&step);
  const auto* const running = std::get_if<Running>(&step);
  const auto* const refused = std::get_if<Refused>(&step);
  if (started || running) handoff.pid = started ? started->candidate.pid : running->instance.pid;
  if (handoff.way == Way::move) {
    const MoveStep told = started   ? MoveStep::started
                          : running ? MoveStep::running
                          : refused ? MoveStep::refused
                                    : MoveStep::taken;
    if (!running || !handoff.ran_twice)
      tell_move(context, handoff.node, told, handoff.move, refused ? refused->why : handoff.pid);
    // The source sends nothing more about a duplicate that has no state, so the merge is closed at
    // once. A state that comes all the same is merged by a second one.
    if (running && !std::exchange(handoff.ran_twice, true))
      deliver(context, handoff.node, id, handoff.number, Abort{});
    else if (running) finish_move(context, id, handoff);
  } else if (const Term from = std::exchange(handoff.from, Term()); from.is_tuple()) {
    if (started) context.reply(from, ok_answer(handoff.pid));
    else if (running)
      context.reply(from, error_answer(tuple(atom("already_started"), running->instance.access)));
    else if (refused) context.reply(from, error_answer(refused->why));
  }
  if (refused) in_.erase(id);
}

void OlderMembers::finish_move(ProcessContext& context, const Term& id, Incoming& handoff) {
  deliver(context, handoff.node, id, handoff.number,
          Commit{handoff.pid, std::exchange(handoff.state, Term())});
  deliver(context, handoff.node, id, handoff.number, Open{});
}

void OlderMembers::handle_move(ProcessContext& context, const Term& node, const PeerMove& move) {
  const Term name = Term::unsigned_integer(move.move);
  const Number number{static_cast<std::int64_t>(move.move)};
  const Term& value = move.value;
  if (move.step == MoveStep::done) return;
  if (move.step == MoveStep::offer) {
    const Term* const id = id_in(value);
    if (!id) return tell_move(context, node, MoveStep::refused, name, binary("no child spec"));
    return arrive(context, *id, {number, node, Way::move, name}, value);
  }
  if (move.step == MoveStep::state || move.step == MoveStep::abort) {
    const auto found = find_move(in_, node, name);
    if (found == in_.end()) {
      if (move.step == MoveStep::state)
        tell_move(context, node, MoveStep::refused, name, atom("no_such_move"));
      return;
    }
    if (move.step == MoveStep::abort) return deliver(context, node, found->first, number, Abort{});
    Incoming& handoff = found->second;
    handoff.state = value.is_tuple(2) ? tuple(value[1]) : Term();
    if (!handoff.ran_twice) return finish_move(context, found->first, handoff);
    return deliver(context, node, found->first, number, Offer{handoff.spec, Intent::imposed, true});
  }
  const auto found = find_move(out_, node, name);
  if (found == out_.end()) {
    if (move.step == MoveStep::started)
      tell_move(context, node, MoveStep::abort, name, binary("no such move"));
    return;
  }
  const Instance instance{value, value, true};
  Step step = Refused{value};
  if (move.step == MoveStep::taken) step = Taken{};
  else if (move.step == MoveStep::started && value.is_pid()) step = Started{instance};
  else if (move.step == MoveStep::running && value.is_pid()) step = Running{instance};
  deliver(context, node, found->first, number, std::move(step));
}

void OlderMembers::handle_gate(ProcessContext& context, const Term& from, const Term& request) {
  const Term& id = request[1][1];
  if (request.is_tagged("arriving", 5)) {
    if (!request[2].is_atom() || !request[4].is_tagged("start_child", 2))
      return context.reply(from, error_answer(atom("badarg")));
    const Number number{static_cast<std::int64_t>(context.random() >> 2)};
    return arrive(context, id, {number, request[2], Way::gate, request[3], from}, request[4][1]);
  }
  const bool arrived = request.is_tagged("arrived", 4);
  if (arrived) context.reply(from, atom("ok"));
  const auto found = in_.find(id);
  if (found == in_.end() || found->second.move != request[2]) return;
  const Incoming handoff = found->second;
  in_.erase(found);
  if (!arrived) return deliver(context, handoff.node, id, handoff.number, Abort{});
  deliver(context, handoff.node, id, handoff.number, Commit{handoff.pid});
  deliver(context, handoff.node, id, handoff.number, Open{request[3]});
}

void OlderMembers::handle_drop_copy(ProcessContext& context, const Term& id) {
  const auto found = in_.find(id);
  if (found == in_.end()) return;
  deliver(context, found->second.node, id, found->second.number, Abort{});
  in_.erase(found);
}

}  // namespace supervisorring
