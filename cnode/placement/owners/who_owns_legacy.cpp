// How WhoOwns finds out which supervisors the legacy members run, since they announce nothing.
#include <algorithm>
#include <utility>

#include "cluster/member/peer_messages.h"
#include "cluster/member/requests.h"
#include "placement/owners/supervisors.h"
#include "placement/owners/who_owns.h"

namespace supervisorring {

void WhoOwns::ask_legacy(ProcessContext& context) {
  const Instant now = context.time().now;
  if (asked_at_ && now - *asked_at_ < kAskLegacy) return;
  asked_at_ = now;
  for (const auto& [name, sup] : supervisors_) {
    if (!any_set(*sup)) continue;
    for (const Term& node : ring_.up()) {
      if (node == context.node_name() || kind_of(node) != MemberKind::foreign) continue;
      context.erpc(
          node, atom("erlang"), atom("whereis"), {name_of_child_manager(sup->name)}, kLegacyAnswer,
          [this, supervisor = sup->name, node](ProcessContext& later, CallResult answer) {
            if (kind_of(node) != MemberKind::foreign || !ring_.is_up(node)) return;
            const auto [known, first] = legacy_runs_.try_emplace(
                {std::string(supervisor.atom_name()), std::string(node.atom_name())}, false);
            // Without an answer, what was known counts.
            const bool runs = answer.ok ? answer.value.is_pid() : known->second;
            if (std::exchange(known->second, runs) == runs && !first) return;
            ++facts_;
            look(later);
          });
    }
  }
}

void WhoOwns::find_by_all(ProcessContext& context, const Term& supervisor,
                          std::function<void(ProcessContext&, std::vector<Term>)> then) {
  struct Asked {
    std::size_t open = 1;
    std::vector<Term> found;
  };
  const auto asked = std::make_shared<Asked>();
  for (const Term& node : ring_.up())
    if (places_by_all(node, supervisor)) asked->found.push_back(node);
  const auto answered = [asked, then = std::move(then)](ProcessContext& later) {
    if (--asked->open == 0) then(later, asked->found);
  };
  for (const Term& node : ring_.up()) {
    if (node == context.node_name() || said_.contains(node)) continue;
    ++asked->open;
    // A member of ours whose hello is on its way has a supervisorring_peer.
    context.erpc(node, atom("erlang"), atom("whereis"), {kPeerName}, kLegacyAnswer,
                 [asked, answered, supervisor, node](ProcessContext& later, CallResult peer) {
                   if (!peer.ok || peer.value.is_pid()) return answered(later);
                   later.erpc(node, atom("erlang"), atom("whereis"),
                              {name_of_child_manager(supervisor)}, kLegacyAnswer,
                              [asked, answered, node](ProcessContext& last, CallResult answer) {
                                if (answer.ok && answer.value.is_pid() &&
                                    std::ranges::count(asked->found, node) == 0)
                                  asked->found.push_back(node);
                                answered(last);
                              });
                 });
  }
  answered(context);
}

}  // namespace supervisorring
