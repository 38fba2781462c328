#include "placement/legacy/older_members.h"

#include "otp/supervisor/start_answer.h"

namespace supervisorring {

bool OlderMembers::takes(const handoff::Send& send) const {
  if (std::holds_alternative<handoff::Offer>(send.message.step)) {
    const PeerInfo* const peer = peers_.find(send.node);
    return peer != nullptr && peer->legacy;
  }
  const auto found = out_.find(send.message.id);
  return found != out_.end() && found->second.number == send.message.number &&
         found->second.node == send.node;
}

void OlderMembers::send(ProcessContext& context, const handoff::Send& send) {
  const Term& id = send.message.id;
  const handoff::Step& step = send.message.step;
  if (const auto* offered = std::get_if<handoff::Offer>(&step)) offer(context, send, *offered);
  else if (std::holds_alternative<handoff::Commit>(step)) commit(context, id, out_.at(id));
  else out_.erase(id);
}

void OlderMembers::offer(ProcessContext& context, const handoff::Send& send,
                         const handoff::Offer& offer) {
  const Term& id = send.message.id;
  const handoff::Number number = send.message.number;
  out_.insert_or_assign(id, Outgoing{number, send.node});

  // A legacy member starts whatever it is sent, so a C node sends that member's own spec.
  const auto refuse = [&](const char* why) {
    deliver(context, id, out_.at(id), handoff::Refused{atom(why)});
  };
  if (beams_.current() && !beams_.has_answered(send.node)) return refuse("not_ready");
  const auto theirs = beams_.of(send.node);
  const SharedSpec defined = theirs ? theirs->children.find(id) : SharedSpec();
  if (theirs && !defined && is_marked_static(offer.spec)) return refuse(handoff::kNotDefined);

  const Term spec = to_tuple(
      defined ? *defined : std::get<ChildSpec>(check_child_spec(offer.spec, std::nullopt)));
  context.erpc(send.node, atom("Elixir.Supervisor"), atom("start_child"), {supervisor_, spec},
               kMoveStepTimeout, [this, id, number](ProcessContext& own, const CallResult& answer) {
                 start_answered(own, id, number, answer);
               });
}

void OlderMembers::start_answered(ProcessContext& context, const Term& id, handoff::Number number,
                                  const CallResult& result) {
  const auto found = out_.find(id);
  if (found == out_.end() || found->second.number != number) return;
  Outgoing& outgoing = found->second;
  outgoing.pid = result.ok ? read_start_answer(result.value).pid : Term();
  if (outgoing.pid.is_pid())
    return deliver(context, id, outgoing, handoff::Started{{outgoing.pid, outgoing.pid}});
  deliver(context, id, outgoing,
          handoff::Refused{binary("could not be started there: " + to_text(result.value, 200))});
}

void OlderMembers::commit(ProcessContext& context, const Term& id, const Outgoing& outgoing) {
  const auto answered = [this, id, outgoing](ProcessContext& own, const CallResult& alive) {
    if (alive.ok && alive.value.is_atom("true")) deliver(own, id, outgoing, handoff::Taken{});
    else deliver(own, id, outgoing, handoff::Refused{binary("the new instance has ended")});
  };
  context.erpc(outgoing.node, atom("erlang"), atom("is_process_alive"), {outgoing.pid},
               kMoveStepTimeout, answered);
}

// It goes through the box, so that the manager's effects are performed afterwards.
void OlderMembers::deliver(ProcessContext& context, const Term& id, const Outgoing& outgoing,
                           handoff::Step step) {
  const handoff::Message message{id, outgoing.number, std::move(step)};
  manager_box_.put(context, [&manager = manager_, node = outgoing.node, message](auto& own) {
    manager->received(node, {&message, 1}, own.time().now);
  });
}

}  // namespace supervisorring
