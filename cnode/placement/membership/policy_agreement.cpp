#include "placement/membership/policy_agreement.h"

#include <algorithm>
#include <utility>

#include "cluster/member/nano_ring.h"

namespace supervisorring {

namespace {

constexpr std::string_view kKeptPolicy = "partitions";

}  // namespace

// A restarted port program goes on under the policy of the one before.
void PolicyAgreement::started() {
  of_gossip_ = identity_.policy();
  identity_.observe(ClusterIdentity::Outlook{.saves_without_voters = settings_.partitions_setting ==
                                                                     PartitionPolicy::keep_all});
  if (const Term* const kept = settings_.host->kept(atom(kKeptPolicy)))
    identity_.set_policy({read_policy(*kept).value_or(of_gossip_)});
  wish_ = wish();
}

std::optional<Term::Pair> PolicyAgreement::entry() const {
  return Term::Pair{atom("setting"), atom(wish_ ? name_of(*wish_) : "none")};
}

// A founded member without a setting stands for `quorum`, so that one node with a wrong setting
// cannot dissolve the voters. But C nodes follow their BEAMs.
std::optional<PartitionPolicy> PolicyAgreement::wish() const {
  if (settings_.partitions_setting || !identity_.uses_voters()) return settings_.partitions_setting;
  const bool follows = settings_.host->kind() == MemberKind::native && beams_keep_all() == true;
  return follows ? std::nullopt : std::optional(PartitionPolicy::quorum);
}

// Returns nullopt unless a BEAM member is up.
std::optional<bool> PolicyAgreement::beams_keep_all() const {
  std::optional<bool> keep_all;
  for (const Term& node : peers_.ring.up())
    if (const PeerInfo* const peer = peers_.find(node); peer != nullptr && peer->is_beam())
      keep_all = keep_all == true || peer->partitions_setting == PartitionPolicy::keep_all;
  return keep_all;
}

PolicyStance PolicyAgreement::stance_of(const Term& node, const PeerInfo& peer) const {
  return {.policy = peer.policy(),
          .setting = peer.partitions_setting,
          .is_founded = settings_.has_database ||
                        views_.claims().of(node).stage != ClusterClaim::Stage::unfounded,
          .shares_view = views_.view() != nullptr && views_.view()->find(node) != nullptr};
}

// A ring keeps the names of former members. A node that has started by itself cannot tell them from
// the other side of a partition, which matters unless it has nothing to lose.
std::size_t PolicyAgreement::nodes_that_may_run() const {
  const RingView& ring = peers_.ring;
  if (has_served_without_voters_ ||
      (identity_.may_found() && !identity_.facts().situation.has_states))
    return ring.up().size() + views_.majorities().departures().failures();

  return static_cast<std::size_t>(std::ranges::count_if(
      ring.nodes(), [this](const Term& node) { return !peers_.has_left(node); }));
}

std::optional<PolicyFacts> PolicyAgreement::facts() const {
  const RingView& ring = peers_.ring;
  const ClusterIdentity::Facts& own = identity_.facts();
  const bool is_open = identity_.policy() == PartitionPolicy::keep_all;
  PolicyFacts facts{.self = ring.self(),
                    .own = {identity_.policy(), wish()},
                    .is_joining = is_joining_,
                    .nodes = is_open ? nodes_that_may_run() : ring.nodes().size(),
                    .cluster_size = settings_.options.cluster_size,
                    .voters = identity_.voters(),
                    .is_beside_legacy = views_.has_older_members(),
                    .has_served = has_served_without_voters_,
                    .follows_absent_beams = have_beams_kept_all_,
                    .has_states = own.situation.has_states,
                    .wants_to_save = is_open && !settings_.has_database && own.wants_to_save,
                    .founds_itself = identity_.may_found(),
                    .is_ordered_to_found = own.is_ordered && !settings_.has_database};

  for (const Term& node : ring.up()) {
    if (node == ring.self()) continue;
    const PeerInfo* const peer = peers_.find(node);
    const bool has_spoken = peer != nullptr && (peer->hello || peer->legacy);
    // A node that joins goes by those that it has heard, since one of the others may be dead.
    if (!has_spoken && !is_joining_) return std::nullopt;
    if (has_spoken && peer->hello) facts.others.emplace(node, stance_of(node, *peer));
  }
  return facts;
}

bool PolicyAgreement::refresh(ProcessContext& context) {
  const RingView& ring = peers_.ring;
  if (settings_.nano_ring == nullptr || ring.nodes().empty() || ring.leaving()) return false;
  if (views_.view() != nullptr || (ring.is_up(ring.self()) && views_.has_older_members()))
    is_joining_ = false;
  // C nodes mostly have no setting, and must not found the ring whenever its BEAMs restart.
  if (settings_.host->kind() == MemberKind::native)
    have_beams_kept_all_ = beams_keep_all().value_or(have_beams_kept_all_);

  views_.observe_situation();
  // A database fences by itself, so its members need not agree.
  const bool is_free = settings_.has_database && settings_.partitions_setting;
  const auto known = is_free ? std::nullopt : facts();
  if (known) {
    const bool saves = saves_without_voters(*known);
    identity_.observe(ClusterIdentity::Outlook{.saves_without_voters = saves,
                                               .has_founders = has_founders(*known)});
    has_served_without_voters_ |= saves && !is_joining_;
  }

  const PartitionPolicy policy = known ? choose_policy(*known) : identity_.policy();
  const bool has_changed = policy != identity_.policy();
  if (has_changed) change_to(context, policy, *known);

  if (std::exchange(of_gossip_, policy) != policy)
    settings_.nano_ring->input(context,
                               [policy](Membership& core, Time) { core.partitions_are(policy); });
  const auto last_wish = std::exchange(wish_, wish());
  return has_changed || wish_ != last_wish;
}

void PolicyAgreement::change_to(ProcessContext& context, PartitionPolicy policy,
                                const PolicyFacts& facts) {
  const auto& setting = settings_.partitions_setting;
  const std::string text =
      "this node runs under the ring's partition policy, which is " + std::string(name_of(policy));
  if (setting && setting != policy)
    context.log(LogLevel::warning, text + ", although it is set to " +
                                       std::string(name_of(*setting)) +
                                       ". The ring changes when all members have that setting");
  else context.log(LogLevel::notice, text);

  settings_.host->keep(atom(kKeptPolicy), atom(name_of(policy)));

  ClusterIdentity::PolicyChange change{policy};
  const View* const view = views_.view();
  const bool was_alone = view != nullptr ? view->members.size() == 1 : has_lone_past_;
  if (was_alone && facts.has_states)
    change.lone_ring = views_.peers().new_ring(context.time().wall);

  // A running ring that meets no cluster goes on as one, with the members that it has.
  const auto is_founded = [](const auto& other) { return other.second.is_founded; };
  if (view != nullptr && policy == PartitionPolicy::quorum && !settings_.has_database &&
      std::ranges::none_of(facts.others, is_founded)) {
    change.founders.insert(facts.self);
    for (const auto& [node, stance] : facts.others) change.founders.insert(node);
  }
  identity_.set_policy(std::move(change));
  electorate_.started(context);

  // Gossip has to know that before it hears of the policy, or it may stop the children.
  views_.majorities().announce(context);
}

}  // namespace supervisorring
