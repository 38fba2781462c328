#include "placement/membership/policy_agreement.h"

#include <algorithm>
#include <utility>

#include "cluster/member/nano_ring.h"
#include "placement/owners/supervisors.h"
#include "storage/stores.h"

namespace supervisorring {

namespace {

constexpr std::string_view kKeptPolicy = "partitions";
constexpr const char* kSetDataDir =
    "set data_dir to a directory outside the release, which the next deploy does not replace";

}  // namespace

// A restarted port program goes on under the policy of the one before.
void PolicyAgreement::started() {
  of_gossip_ = settings_.partitions;
  saves_without_voters_ = settings_.partitions_setting == PartitionPolicy::keep_all;
  if (const Term* const kept = settings_.host->kept(atom(kKeptPolicy)))
    settings_.partitions = read_policy(*kept).value_or(settings_.partitions);
  wish_ = wish();
}

std::optional<Term::Pair> PolicyAgreement::entry() const {
  return Term::Pair{atom("setting"), atom(wish_ ? name_of(*wish_) : "none")};
}

// ---- the policy ------------------------------------------------------------------------------

// A founded member without a setting stands for `quorum`, so that one node with a wrong setting
// cannot dissolve the voters. But C nodes follow their BEAMs, and all give way to a legacy member.
std::optional<PartitionPolicy> PolicyAgreement::wish() const {
  if (settings_.partitions_setting || !settings_.uses_voters()) return settings_.partitions_setting;
  const bool follows = settings_.host->kind() == MemberKind::native && beams_keep_all() == true;
  if (follows || views_.has_older_members()) return std::nullopt;
  return PartitionPolicy::quorum;
}

// Returns nullopt unless a BEAM member is up.
std::optional<bool> PolicyAgreement::beams_keep_all() const {
  std::optional<bool> keep_all;
  for (const Term& node : peers_.ring.up())
    if (const PeerInfo* const peer = peers_.find(node); peer != nullptr && peer->is_beam())
      keep_all = keep_all == true || peer->partitions_setting == PartitionPolicy::keep_all;
  return keep_all;
}

bool PolicyAgreement::has_states() const {
  return !settings_.has_database && stores_.records.replica().header().records > 0;
}

PolicyStance PolicyAgreement::stance_of(const Term& node, const PeerInfo& peer) const {
  return {.policy = peer.policy(),
          .setting = peer.partitions_setting,
          .is_founded = settings_.has_database || views_.claims().is_founded(node),
          .shares_view = views_.view() != nullptr && views_.view()->find(node) != nullptr};
}

// A ring keeps the names of former members. A node that has started by itself cannot tell them from
// the other side of a partition, which matters unless it has nothing to lose.
std::size_t PolicyAgreement::nodes_that_may_run() const {
  const RingView& ring = peers_.ring;
  if (has_served_without_voters_ || (settings_.founds_itself() && !has_states()))
    return ring.up().size() + views_.departures().failures();

  return static_cast<std::size_t>(std::ranges::count_if(
      ring.nodes(), [this](const Term& node) { return !peers_.has_left(node); }));
}

std::optional<PolicyFacts> PolicyAgreement::facts() const {
  const RingView& ring = peers_.ring;
  const bool is_open = settings_.partitions == PartitionPolicy::keep_all;
  PolicyFacts facts{.self = ring.self(),
                    .own = {settings_.partitions, wish()},
                    .is_joining = is_joining_,
                    .nodes = is_open ? nodes_that_may_run() : ring.nodes().size(),
                    .cluster_size = settings_.options.cluster_size,
                    .voters = views_.voters(),
                    .legacy = views_.legacy_members(),
                    .has_served = has_served_without_voters_,
                    .follows_absent_beams = have_beams_kept_all_,
                    .has_states = has_states(),
                    .wants_to_save = is_open && !settings_.has_database && wants_to_save(),
                    .founds_itself = settings_.founds_itself(),
                    .is_ordered_to_found = is_ordered_to_found_ && !settings_.has_database};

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

  // A database fences by itself, so its members need not agree.
  const bool is_free = settings_.has_database && settings_.partitions_setting;
  const auto known = is_free ? std::nullopt : facts();
  if (known) {
    saves_without_voters_ = saves_without_voters(*known);
    has_founders_ = has_founders(*known);
    has_served_without_voters_ |= saves_without_voters_ && !is_joining_;
  }

  const PartitionPolicy policy = known ? choose_policy(*known) : settings_.partitions;
  const bool has_changed = policy != settings_.partitions;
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

  const View* const view = views_.view();
  const bool was_alone = view != nullptr ? view->members.size() == 1 : has_lone_past_;
  settings_.partitions = policy;
  settings_.host->keep(atom(kKeptPolicy), atom(name_of(policy)));

  // A running ring that meets no cluster goes on as one, with the members that it has.
  ViewDriver::PolicyChange change{.has_own_states = was_alone && has_states()};
  const auto is_founded = [](const auto& other) { return other.second.is_founded; };
  if (view != nullptr && settings_.uses_voters() &&
      std::ranges::none_of(facts.others, is_founded)) {
    change.founders.insert(facts.self);
    for (const auto& [node, stance] : facts.others) change.founders.insert(node);
  }
  views_.policy_changed(context, std::move(change));
  if (settings_.uses_voters() && std::exchange(is_ordered_to_found_, false))
    views_.bootstrap(context);
}

// ---- founding --------------------------------------------------------------------------------

bool PolicyAgreement::wants_to_save() const {
  return has_wanted_founding_ || std::ranges::any_of(supervisors_, [](const auto& each) {
           return each.second->flags.on_demand.has_value();
         });
}

void PolicyAgreement::want_founding(ProcessContext& context) {
  // The peer process calls refresh() after any work from its box.
  if (!std::exchange(has_wanted_founding_, true)) peer_box_.put(context, [](ProcessContext&) {});
}

bool PolicyAgreement::awaits_founding() const {
  if (!settings_.ground.held_directory.empty()) return true;
  if (settings_.has_database || views_.voters().exist() || views_.has_older_members()) return false;
  // Under `quorum`, a view without voters is left from before the change, and no other one forms.
  return settings_.uses_voters() ? views_.view() != nullptr : !saves_without_voters_;
}

std::string PolicyAgreement::why_unfounded() const {
  const FoundingGround& ground = settings_.ground;
  if (!ground.held_directory.empty())
    return "another VM uses the data directory " + ground.held_directory +
           ", so this one saves nothing; restart it after that VM, or with another data_dir";

  const std::string command =
      "run ringnode bootstrap --name " + std::string(peers_.ring.self().atom_name());
  if (settings_.uses_voters() || may_found() || has_states())
    return settings_.uses_voters() || has_founders_
               ? "the cluster is being founded"
               : "too few of the ring's members are up to found a cluster; start the others. Only "
                 "if they are gone for good, " +
                     (ground.is_unnamed ? "call Supervisorring.bootstrap()" : command);

  const std::string first = ground.lacks_data_dir ? std::string(kSetDataDir) + ", and then " : "";
  if (ground.is_unnamed)
    return "no cluster has been founded, and no command reaches a node without a name. For a new, "
           "empty cluster, " +
           first + "set bootstrap: :auto";
  return std::string("no cluster has been founded. ") + kCheckBeforeFounding +
         "Only for a new, empty cluster, " + first + command + " or Supervisorring.bootstrap()";
}

Result<bool> PolicyAgreement::bootstrap(ProcessContext& context) {
  if (!settings_.ground.held_directory.empty()) return Error{why_unfounded()};
  // The order would wait, and found a second cluster as soon as that member is out of reach.
  if (!views_.voters().exist() && views_.claims().knows_voter()) return false;

  const bool lacks_tables = stores_.database && stores_.database->session.identity().empty();
  const bool changes_policy = !settings_.uses_voters() && awaits_founding();
  const bool is_new =
      lacks_tables || changes_policy || (!views_.voters().exist() && views_.view() == nullptr);
  if (is_new && settings_.ground.lacks_data_dir && !settings_.founds_itself() && !has_states())
    return Error{std::string("this node would lose the cluster's data with its release: ") +
                 kSetDataDir};

  is_ordered_to_found_ = lacks_tables || changes_policy;
  if (!changes_policy) views_.bootstrap(context);
  else if (settings_.nano_ring != nullptr) settings_.nano_ring->found(context);
  peer_box_.put(context, [](ProcessContext&) {});
  return is_new;
}

}  // namespace supervisorring
