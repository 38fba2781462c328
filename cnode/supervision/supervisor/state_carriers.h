// StateCarriers: finds out whether migrate or save_state() can carry the state of a plain child.
//
// It remembers the kinds of children that have one. Any other is asked again, since a reload may
// add one.
#pragma once

#include <algorithm>
#include <optional>
#include <unordered_set>

#include "cluster/gossip/membership.h"
#include "otp/util/shared_function.h"
#include "supervision/supervisor/local_parts.h"

namespace supervisorring {

class StateCarriers {
 public:
  // It gets nullopt if nobody could tell.
  using Found = SharedFunction<void(ProcessContext&, std::optional<bool> exists)>;

  explicit StateCarriers(const SupParts& parts) : parts_(parts) {}

  void find_any(ProcessContext& context, const ChildSpec& spec, const handoff::Instance& instance,
                const Found& then) {
    const Term kind = tuple(spec.start[0], spec.modules);
    if (instance.native && with_save_state_.contains(kind)) return then(context, true);

    const auto previewed = [=, this](ProcessContext& own, const CallResult& state) {
      if (state.ok && !state.value.is_nil()) with_save_state_.insert(kind);
      then(own, state.ok ? std::optional(!state.value.is_nil()) : std::nullopt);
    };
    find_migrate(context, spec, instance.native, [=](auto& own, std::optional<bool> exists) {
      if (exists != false || !instance.native) return then(own, exists);
      own.call(instance.pid, atom(kPreviewRequest), {kAskTimeout}, previewed);
    });
  }

  // Only a BEAM knows.
  void find_migrate(ProcessContext& context, const ChildSpec& spec, bool is_native,
                    const Found& then) {
    const SupervisorState& sup = parts_.sup;
    const Term question = tuple(sup.module, spec.modules);
    if (with_migrate_.contains(question)) return then(context, true);
    const Peers& peers = parts_.peers;
    const auto beam = std::ranges::find_if(peers.connected, [&](const auto& each) {
      return each.second.is_beam() && each.second.hello->runs(sup.name) &&
             peers.ring.is_up(each.first);
    });
    if ((!parts_.is_beside_beam() && beam == peers.connected.end()) || !sup.module.is_atom())
      return then(context, false);

    const auto answered = [=, this](ProcessContext& own, const CallResult& answer) {
      if (!answer.ok || answer.value.is_atom("unknown")) return then(own, std::nullopt);
      if (answer.value.is_atom("true")) with_migrate_.insert(question);
      then(own, answer.value.is_atom("true"));
    };
    context.erpc(parts_.is_beside_beam() ? context.node_name() : beam->first,
                 atom("supervisorring_transfer"),
                 atom(is_native ? "may_migrate" : "process_may_migrate"),
                 {sup.module, spec.modules}, kAskTimeout, answered);
  }

 private:
  const SupParts& parts_;
  std::unordered_set<Term> with_migrate_, with_save_state_;
};

}  // namespace supervisorring
