#include "supervision/port/beam_join_guard.h"

namespace supervisorring {

void BeamJoinGuard::started(ProcessContext& context) {
  begun_ = context.time().now;
  if (beam_.elixir && parts_.ring.settled()) return answer_for_beam(context);  // it is in already
  JoinGuard::started(context);
}

void BeamJoinGuard::handle_message(ProcessContext& context, const Term& message) {
  if (open_ == 0 && awaiting_) return await_supervisors(context);
  JoinGuard::handle_message(context, message);
}

void BeamJoinGuard::ask_all(ProcessContext& context) {
  const auto one_less = [this](ProcessContext& later) {
    if (--open_ == 0) await_supervisors(later);
  };
  awaiting_ = true;
  if (!beam_.supervisors_start_by) beam_.supervisors_start_by = begun_ + kSupervisorsStart;
  open_ = 1;
  for (const Term& node : members_) {
    if (const PeerInfo* peer = parts_.peers.find(node); peer && peer->hello) continue;
    if (!beam_.elixir && !context.is_connected(node)) continue;
    ++open_;
    context.erpc(node, atom("erlang"), atom("registered"), {}, kAnswer,
                 [this, node, one_less](ProcessContext& later, CallResult answer) {
                   note_registered(node, answer);
                   if (beam_.elixir && answer.ok && answer.value.is_proper_list())
                     for (const Term& name : answer.value.elements())
                       if (name.is_atom() && name.atom_name().ends_with(kManager))
                         awaited_.emplace_back(atom(name.atom_name().substr(
                                                   0, name.atom_name().size() - kManager.size())),
                                               node);
                   one_less(later);
                 });
  }
  one_less(context);
}

void BeamJoinGuard::await_supervisors(ProcessContext& context) {
  std::erase_if(awaited_, [this](const auto& each) {
    const SupervisorState* const sup = parts_.supervisors.find(each.first);
    return sup && sup->runs();
  });
  if (!awaited_.empty() && context.time().now < *beam_.supervisors_start_by)
    return void(context.send_after(kLook, context.self(), atom("look")));
  for (const auto& [name, node] :
       begun_ < *beam_.supervisors_start_by ? awaited_ : decltype(awaited_)())
    context.log(
        LogLevel::warning,
        "joins although the supervisor " + to_text(name, 200) + ", which " + to_text(node) +
            " runs, has not started on this BEAM: that member ends its children that belong here");
  answer_for_beam(context);
}

void BeamJoinGuard::answer_for_beam(ProcessContext& context) {
  Term answer = tuple(atom("ok"), atom("true"));
  for (const Term& node : members_) {
    const PeerInfo* const peer = parts_.peers.find(node);
    if (beam_.elixir || (peer && peer->hello) || !context.is_connected(node) ||
        booting_.contains(node))
      continue;
    answer = tuple(
        atom("error"),
        Term::binary(to_text(node) + " runs the Elixir library, which calls 'Elixir.Supervisor' on "
                                     "every member, and this BEAM has no Elixir"));
  }
  if (const std::string why = other_store(); !why.empty())
    answer = tuple(atom("error"), Term::binary(why));
  context.reply(from_, answer);
  context.exit(atom("normal"));
}

}  // namespace supervisorring
