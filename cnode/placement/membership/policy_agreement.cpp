#include "placement/membership/policy_agreement.h"

#include <utility>

#include "cluster/member/nano_ring.h"
#include "storage/stores.h"

namespace supervisorring {

namespace {

constexpr std::string_view kKeptPolicy = "partitions";

}  // namespace

// A restarted port program goes on under the policy of the one before.
void PolicyAgreement::started() {
  of_gossip_ = settings_.partitions;
  if (const Term* const kept = settings_.host->kept(atom(kKeptPolicy)))
    settings_.partitions = read_policy(*kept).value_or(settings_.partitions);
}

std::optional<Term::Pair> PolicyAgreement::entry() const {
  const auto& setting = settings_.partitions_setting;
  return Term::Pair{atom("setting"), atom(setting ? name_of(*setting) : "none")};
}

std::optional<PolicyFacts> PolicyAgreement::facts() const {
  const RingView& ring = peers_.ring;
  PolicyFacts facts{.self = ring.self(),
                    .own = {settings_.partitions, settings_.partitions_setting},
                    .is_joining = is_joining_,
                    .nodes = ring.nodes().size(),
                    .cluster_size = settings_.options.cluster_size,
                    .voters = views_.voters()};

  for (const Term& node : ring.up()) {
    if (node == ring.self()) continue;
    const PeerInfo* const peer = peers_.find(node);
    const bool has_spoken = peer != nullptr && (peer->hello || peer->legacy);
    // A node that joins goes by those that it has heard, since one of the others may be dead.
    if (!has_spoken && !is_joining_) return std::nullopt;
    if (has_spoken && peer->hello)
      facts.others.emplace(node, PolicyStance{peer->policy(), peer->partitions_setting});
  }
  return facts;
}

bool PolicyAgreement::refresh(ProcessContext& context) {
  const RingView& ring = peers_.ring;
  if (settings_.nano_ring == nullptr || ring.nodes().empty() || ring.leaving()) return false;
  if (views_.view() != nullptr || (ring.is_up(ring.self()) && views_.has_older_members()))
    is_joining_ = false;

  // A database fences by itself, so its members need not agree.
  const bool is_free = settings_.has_database && settings_.partitions_setting;
  const auto known = is_free ? std::nullopt : facts();
  const PartitionPolicy policy = known ? choose_policy(*known) : settings_.partitions;
  const bool has_changed = policy != settings_.partitions;
  if (has_changed) change_to(context, policy);

  if (std::exchange(of_gossip_, policy) != policy)
    settings_.nano_ring->partitions_are(context, policy);
  return has_changed;
}

void PolicyAgreement::change_to(ProcessContext& context, PartitionPolicy policy) {
  const auto& setting = settings_.partitions_setting;
  const std::string text =
      "this node runs under the ring's partition policy, which is " + std::string(name_of(policy));
  if (setting && setting != policy)
    context.log(LogLevel::warning, text + ", although it is set to " +
                                       std::string(name_of(*setting)) +
                                       ". The ring changes when all members have that setting");
  else context.log(LogLevel::notice, text);

  const View* const view = views_.view();
  const bool was_alone = view != nullptr ? view->members.size() == 1 : has_lone_past_;
  const bool has_own_states = was_alone && stores_.records.replica().header().records > 0;
  settings_.partitions = policy;
  settings_.host->keep(atom(kKeptPolicy), atom(name_of(policy)));
  views_.policy_changed(context);
  // Those states must not pass for the ring's.
  if (has_own_states && settings_.uses_voters()) views_.count_as_cluster(context);
}

}  // namespace supervisorring
