#include "cluster/views/views.h"

#include <algorithm>
#include <array>

#include "cluster/crdt/mutation.h"
#include "cluster/views/enum_atoms.h"

namespace supervisorring {

namespace {

// The file is written once in so many views. A restart skips the rest of the block.
constexpr std::int64_t kReservedViews = 16;
// A request for a view is repeated after this many ticks without one.
constexpr int kTicksUntilAskedAgain = 4;
// Each refusal lengthens that pause, up to this factor, since every attempt uses up a number.
constexpr int kMaxBackOff = 30;
// The pause also grows by what the last view has taken, up to this many ticks. On slow disks, each
// view would otherwise be replaced before its members had written it down.
constexpr int kMaxTicksToInstall = 20;

constexpr std::array kStages{"unfounded", "learns", "has_voters", "serves", "yields"};

bool are_enough_disks(const NodeSet& disks, const View& view) {
  if (disks.size() == view.members.size()) return true;
  if (mutated(Mutation::await_all_disks)) return false;
  return view.voters.exist() ? view.voters.has_quorum(disks)
                             : 2 * disks.size() > view.members.size();
}

}  // namespace

Views::Views(Term self, bool quorum, views::Birth birth, ViewRecord record,
             std::optional<View> last)
    : self_(std::move(self)),
      birth_(birth),
      record_(std::move(record)),
      quorum_(quorum),
      has_obsolete_voters_(!quorum && record_.voters.exist()),
      view_(std::move(last)),
      promised_(std::max(record_.reserved, view_ ? view_->number : ViewNumber::none)),
      highest_(promised_) {
  if (view_ && !view_->find(self_)) view_.reset();
  if (record_.replica == ReplicaId::none) record_.replica = birth_.replica;
  stored_ = record_;

  // The file `lineage` is written first, so a crash may have left it ahead of the file `views`.
  if (record_.is_heir_in(record_.lineage)) record_.cluster = record_.lineage.cluster;
  if (!record_.is_superseded()) set_cluster(record_.cluster);
}

// ---- inputs ----------------------------------------------------------------------------------

void Views::observe(views::Surroundings around) {
  for (const Term& supervisor : differences(around.weights, around_.weights)) renew(supervisor);
  if (around.retires != around_.retires || around.takes_part != around_.takes_part ||
      around.stands_down != around_.stands_down || (quorum_ && around.stops != around_.stops))
    outdate();
  // A refused view may succeed with other members, so the back-off starts over.
  if (around.up != around_.up || around.nodes != around_.nodes) refusals_ = 0;
  around_ = std::move(around);
  if (around_.takes_part && std::exchange(has_obsolete_voters_, false)) give_up_quorum();
  // Such members start children without asking, so no view can vouch for a holder.
  if (around_.older_members) {
    phase_ = Phase::none;
    view_.reset();
    outdate();
    refusal_.clear();
    dissolve_voters();
  }
  update_candidates();
  advance();
}

void Views::update_candidates() {
  NodeSet reachable = around_.reachable;
  for (const Term& node : around_.hidden) reachable.erase(node);
  for (const Term& node : candidates_.update(around_.up, reachable, view()))
    send(node, atom("probe"));
}

void Views::reconnected(const Term& node) {
  candidates_.reconnected(node);
  if (unsent_promise_ && unsent_promise_->node == node) unsent_promise_.reset();
  refusals_ = 0;
  tell_if_excluded(node);
  // The old connection may have lost any message of this round, or a declaration.
  if (proposal_ && proposal_->members.contains(node)) {
    proposal_.reset();
    renewal_asked_ = true;
  }
  if ((view_ && view_->find(node)) || node == asked_) {
    outdate();
    asked_ = Term();
  }
}

void Views::renew() {
  outdate();
  advance();
}

void Views::renew(const Term& supervisor) {
  outdated_ = true;
  amendments_.change(supervisor, promised_);
}

void Views::outdate() {
  outdated_ = true;
  amendments_.change_all(promised_);
}

void Views::say_goodbye() {
  if (std::exchange(gone_, true)) return;
  for (const Term& node : around_.reachable) send(node, atom("goodbye"));
}

void Views::tick() {
  for (const Term& node : candidates_.tick()) send(node, atom("probe"));
  const bool is_promised = promised_ > (view_ ? view_->number : ViewNumber::none);
  if (refusal_.empty() && (is_promised || phase_ == Phase::installed))
    ticks_installing_ = std::min(ticks_installing_ + 1, kMaxTicksToInstall);
  // The pause is longer for each member, so that a large ring is not flooded with requests.
  const auto patience = kTicksUntilAskedAgain * std::max(refusals_, 1) + ticks_of_last_install_ +
                        static_cast<int>(candidates_.nodes().size() / 8);
  if (wants_view() && !only_awaits_disks() && ++ticks_waited_ >= patience) {
    ticks_waited_ = 0;
    asked_ = Term();
    outdate();
    if (around_.departing && !around_.up.contains(self_))
      for (const Term& node : around_.reachable) send(node, atom("hands_off"));
    if (proposal_)
      for (const Term& node : proposal_->members)
        if (node != self_ && !proposal_->promises.contains(node)) send_prepare(node);
  }
  advance();
}

void Views::caught_up() {
  phase_ = Phase::active;
  complete_ = view_->number;
  if (!voters().changing()) is_admitted_ = !lacks_vote();
  for (const Term& node : std::exchange(forced_out_, {}))
    if (view_->find(node) == nullptr) effects_.emplace_back(views::Remove{node});
  // All members have installed these voters, so the founding is complete.
  if (voters().exist() && record_.cluster == ClusterId::none) {
    record_.cluster = cluster_of_ring(voters().ring);
    persist();
  }
  // A view without voters may have been under way when the order came.
  const bool was_ordered =
      (voters().exist() || !quorum_) && std::exchange(is_ordered_to_found_, false);
  // The files of release 0.8 do not record a bootstrap, so the setting stands for one.
  if (was_ordered || around_.keeps_apart) keep_apart();
  advance();
}

void Views::synced() {
  const Term& first = view_->members.front().node;
  if (first == self_) synced_.insert(self_);
  else if (view_->voters.exist()) send(first, tuple(atom("active"), to_term(view_->number)));
  advance();
}

Result<bool> Views::received(const Term& node, const Term& message) {
  if (gone_) return true;
  try {
    dispatch(node, message);
  } catch (const BadTerm& error) {
    return Error{"views, from " + to_text(node, 100) + ": " + error.what() + ", got " +
                 to_text(message, 200)};
  }
  advance();
  return true;
}

void Views::dispatch(const Term& node, const Term& message) {
  if (message.is_tagged("prepare", 4)) {
    Prepare prepare{node, read_view_number(message[1]), read_view_number(message[2]),
                    read_nodes(message[3])};
    if (!prepare.members.contains(self_) || *prepare.members.begin() != node)
      throw BadTerm("expected this member in the view, and the sender as its first");
    highest_ = std::max(highest_, prepare.number);
    // A prepare from a member that is not taken for the leader must not displace the leader's.
    if (!prepare_ || prepare_->leader != leader() || node == leader())
      prepare_ = std::move(prepare);
  } else if (message.is_tagged("promise", 3) || message.is_tagged("offer", 3)) {
    handle_promise(node, read_view_number(message[1]), read_promise(message[2]),
                   OnDisk{message[0].is_atom("promise")});
  } else if (message.is_tagged("refused", 3) && message[2].is_binary()) {
    if (read_view_number(message[1]) == promised_) refused(std::string(message[2].bytes()));
  } else if (message.is_tagged("install", 2)) {
    handle_install(read_view(message[1]), kAllSupervisors);
  } else if (message.is_tagged("amend", 3)) {
    handle_amend(read_view(message[1]), read_supervisor_names(message[2]));
  } else if (message.is_tagged("installed", 2) || message.is_tagged("accepted", 2)) {
    handle_installed(node, read_view_number(message[1]), OnDisk{message[0].is_atom("installed")});
  } else if (message.is_tagged("active", 2)) {
    if (view_ && view_->number == read_view_number(message[1])) synced_.insert(node);
  } else if (message.is_tagged("renew", 2)) {
    handle_renew(node, read_view_number(message[1]));
  } else if (message.is_tagged("excluded", 2)) {
    handle_excluded(node, read_view_number(message[1]));
  } else if (message.is_atom("probe")) {
    if (around_.departing || around_.up.contains(self_)) send(node, atom("alive"));
  } else if (message.is_atom("alive")) {
    candidates_.answered(node);
  } else if (message.is_atom("hands_off")) {
    candidates_.hands_off(node);
    update_candidates();
  } else if (message.is_atom("goodbye")) {
    candidates_.said_goodbye(node);
  } else {
    throw BadTerm("expected a message of the protocol");
  }
}

// ---- agreeing --------------------------------------------------------------------------------

bool Views::wants_view() const {
  return takes_part() && (outdated_ || phase_ == Phase::none || phase_ == Phase::excluded ||
                          phase_ == Phase::installed || promised_ > view_->number || proposal_);
}

bool Views::has_members(const NodeSet& nodes) const {
  return view() && std::ranges::equal(view_->members, nodes, {}, &View::Member::node);
}

void Views::advance() {
  confirm_stored();
  if (!takes_part() || leader() != self_) proposal_.reset();
  if (!takes_part()) return;
  answer_prepare();
  if (leader() != self_) return ask_for_view();
  change_voters();
  propose();
}

void Views::ask_for_view() {
  if (!outdated_ || asked_ == leader() || !around_.reachable.contains(leader())) return;
  asked_ = leader();
  send(leader(), tuple(atom("renew"), to_term(std::max(promised_, floor()))));
}

bool Views::may_grant_lease(const Term& node, ViewNumber its_view) const {
  const View::Member* const member = view() ? view_->find(node) : nullptr;
  return member != nullptr && member->since <= its_view && promised_members_.contains(node) &&
         candidates_.nodes().contains(node);
}

// A member that has said goodbye, or yields to another cluster, has given up its lease.
bool Views::breaks_lease(const NodeSet& members) const {
  return std::ranges::any_of(around_.lease_holders, [&](const Term& node) {
    return !members.contains(node) && around_.reachable.contains(node) &&
           !candidates_.has_departed(node);
  });
}

void Views::answer_prepare() {
  if (!prepare_ || breaks_lease(prepare_->members)) return;
  const NodeSet &members = prepare_->members, &alive = candidates_.nodes();
  const auto is_known = [&](const Term& node) {
    return node == self_ || (alive.contains(node) && around_.reachable.contains(node));
  };
  const auto is_dropped = [&](const Term& node) {
    return view() && view_->find(node) && !members.contains(node);
  };
  // The prepare waits until this member agrees about who is alive. Otherwise the leader alone could
  // exclude a member that still serves.
  if (!std::ranges::all_of(members, is_known) || std::ranges::any_of(alive, is_dropped)) return;

  const Prepare prepare = *std::exchange(prepare_, std::nullopt);
  // Epochs derive from the view number, so it has to exceed every epoch in the store.
  const ViewNumber taken = std::max(promised_, view_of(around_.highest_epoch));
  // The leader has repeated its prepare while the promise waits for the disk.
  if (unsent_promise_ && unsent_promise_->node == prepare.leader && prepare.number == promised_)
    return;
  if (prepare.number <= taken) return send(prepare.leader, tuple(atom("renew"), to_term(taken)));
  promise(prepare.number, prepare.members);
  const bool may_amend = has_members(prepare.members) && view_->number == prepare.known;
  Promise given = own_promise(prepare.known, may_amend ? amendments_.pending() : kAllSupervisors);
  if (!quorum_) given.replica = ReplicaId::none;
  const Term number = to_term(prepare.number), body = to_term(given);
  unsent_promise_ = views::Send{prepare.leader, tuple(atom("promise"), number, body)};
  confirm_stored();
  // The leader needs every answer, but only a quorum of disks, so a slow disk delays no view.
  if (unsent_promise_ && prepare.leader != self_)
    send(prepare.leader, tuple(atom("offer"), number, body));
}

void Views::promise(ViewNumber number, const NodeSet& members) {
  promised_ = number;
  promised_members_ = members;
  outdated_ = is_promise_void_ = false;
  asked_ = Term();
  ticks_waited_ = 0;
  unsent_promise_.reset();
  reserve(number);
}

Promise Views::own_promise(ViewNumber leader_knows, const ViewScope& scope) const {
  const ViewNumber installed = view_ ? view_->number : record_.installed;
  const bool tells_view = view_ && installed != leader_knows;
  return {.installed = installed,
          .complete = complete_,
          .view = tells_view ? std::optional(view_within(*view_, {})) : std::nullopt,
          .voters = record_.voters,
          .weights = weights_within(around_.weights, scope),
          .retires = around_.retires,
          .replica = record_.replica,
          .is_copy = record_.directory != birth_.directory,
          .stops = around_.stops,
          .cluster_size = around_.cluster_size,
          .founding = founding(),
          .forced_out = forced_out_,
          .scope = scope};
}

void Views::refused(std::string why) {
  refusals_ = why == refusal_ ? std::min(refusals_ + 1, kMaxBackOff) : 0;
  refusal_ = std::move(why);
}

// This member has installed no view since its promise, which named the one that is amended.
void Views::handle_amend(View view, SupervisorSet changed) {
  if (!has_members(view.nodes())) return;
  for (View::Member& member : view.members)
    member.weights = amend(view_->find(member.node)->weights, changed, member.weights);
  handle_install(std::move(view), std::move(changed));
}

void Views::handle_install(View view, ViewScope scope) {
  const View::Member* const own = view.find(self_);
  if (!own || !takes_part() || is_promise_void_ || view.number != promised_ ||
      (view_ && view_->number == promised_))
    return;
  // `since` changes when a view has passed without this member, even one that it never heard of.
  const bool continues = view_ && view_->find(self_)->since == own->since;
  const bool same_ring = view_ && view.voters.exist() && view_->voters.ring == view.voters.ring;
  // Every write that is acknowledged from memory reaches all members of its view.
  if (continues && complete_ == view_->number) complete_ = view.number;
  is_admitted_ = is_admitted_ && continues;
  view_ = std::move(view);
  amendments_.installed(view_->number, scope);
  phase_ = Phase::installed;
  ticks_waited_ = 0;
  synced_.clear();
  refusal_.clear();
  refusals_ = 0;
  if (view_->voters.exist() || record_.voters.exist()) record_view();
  for (const Term& node : around_.reachable) tell_if_excluded(node);
  // Only a quorum of the same ring can have taken its children over. Otherwise both instances are
  // valid, and are merged.
  const bool fenced = same_ring && !continues && !mutated(Mutation::no_fencing);
  effects_.emplace_back(views::Installed{fenced, std::move(scope)});
  unsent_promise_.reset();
  owed_installed_ = view_->nodes();
  handle_installed(self_, view_->number, OnDisk::no);
  confirm_stored();
  for (const Term& node : owed_installed_)
    if (node != self_) send(node, tuple(atom("accepted"), to_term(view_->number)));
  // A confirmation may overtake its view, so those of later views stay.
  std::erase_if(confirmed_,
                [this](const auto& each) { return each.second.number < view_->number; });
  update_candidates();
}

void Views::handle_installed(const Term& node, ViewNumber number, OnDisk on_disk) {
  confirmed_[node] = {number, on_disk};
  if (phase_ != Phase::installed || confirmed_.size() < view_->members.size()) return;
  // Every member must have stopped acting on the old view, and enough disks must remember that.
  if (confirmers(OnDisk::no).size() < view_->members.size() ||
      !are_enough_disks(confirmers(OnDisk::yes), *view_))
    return;
  phase_ = Phase::catching_up;
  ticks_of_last_install_ = std::exchange(ticks_installing_, 0);
}

NodeSet Views::confirmers(OnDisk at_least) const {
  NodeSet nodes;
  for (const auto& [node, last] : confirmed_)
    if (last.number == view_->number && last.on_disk >= at_least && view_->find(node) != nullptr)
      nodes.insert(nodes.end(), node);
  return nodes;
}

void Views::tell_if_excluded(const Term& node) {
  const ViewNumber installed = view_ ? view_->number : record_.installed;
  if (installed != ViewNumber::none && !(view_ && view_->find(node)))
    send(node, tuple(atom("excluded"), to_term(installed)));
}

void Views::handle_excluded(const Term& node, ViewNumber number) {
  highest_ = std::max(highest_, number);
  // Only a member of its own view can tell this one that the view has been replaced.
  if (!view() || !view_->find(node) || number <= view_->number) return;
  outdate();
  if (view_->voters.exist() && !mutated(Mutation::no_fencing)) phase_ = Phase::excluded;
}

void Views::send(const Term& node, Term message) {
  effects_.emplace_back(views::Send{node, std::move(message)});
}

// ---- the disk --------------------------------------------------------------------------------

void Views::reserve(ViewNumber number) {
  if (number <= record_.reserved) return;
  record_.reserved = number + kReservedViews;
  // With voters, a copy remains one until a view has admitted it.
  if (!voters().exist()) record_.directory = birth_.directory;
  persist();
}

void Views::persist() {
  effects_.emplace_back(views::Persist{record_});
  if (!birth_.has_disk) stored_ = record_;
}

void Views::stored(ViewRecord record) {
  stored_ = std::move(record);
  advance();
}

// A disk that is down must not stop a ring without voters.
bool Views::may_skip_disk() const { return around_.disks.is_down && !quorum_; }

void Views::confirm_stored() {
  if (unsent_promise_ && (stored_.reserved >= promised_ || may_skip_disk()))
    effects_.emplace_back(*std::exchange(unsent_promise_, std::nullopt));
  if (!view_) return owed_installed_.clear();
  // A view without voters is never written.
  const bool is_stored = !view_->voters.exist() || stored_.installed == view_->number;
  for (const Term& node : std::exchange(owed_installed_, {})) {
    if (!is_stored && !may_skip_disk()) owed_installed_.insert(node);
    else if (node == self_) handle_installed(self_, view_->number, OnDisk::yes);
    else send(node, tuple(atom("installed"), to_term(view_->number)));
  }
}

// Another view would only have to be written too.
bool Views::only_awaits_disks() const {
  return phase_ == Phase::installed && !outdated_ && !proposal_ && promised_ == view_->number &&
         confirmers(OnDisk::no).size() == view_->members.size();
}

bool Views::is_identity_stored() const {
  return stored_.replica == record_.replica && stored_.cluster == record_.cluster &&
         stored_.voters.ring == voters().ring;
}

void Views::disown_replica() {
  record_.replica = birth_.replica;
  is_promise_void_ = true;
  outdate();
  asked_ = Term();
  persist();
}

// ---- the leader ------------------------------------------------------------------------------

void Views::handle_renew(const Term& node, ViewNumber above) {
  highest_ = std::max(highest_, above);
  if (!candidates_.nodes().contains(node)) return;
  // A member that has yet to answer the prepare will put its news into the promise.
  const bool is_asked = proposal_ && proposal_->number > above &&
                        proposal_->members.contains(node) && !proposal_->promises.contains(node);
  if (is_asked) send_prepare(node);
  else renewal_asked_ = true;
}

// A member whose disk is slow or fails holds up no change, as long as a quorum has synced.
void Views::change_voters() {
  if (phase_ != Phase::active || proposal_ || !voters().exist()) return;
  if (view_->members.front().node != self_) return;
  Voters now = voters();
  if (now.cluster_size == 0) now.cluster_size = intentions_.cluster_size;
  intentions_.failing = around_.disks.failing;
  intentions_.left = around_.left;
  const auto joint = now.changing() ? now : next_change(now, intentions_, around_.removed);
  if (joint && joint->has_quorum(synced_)) renewal_asked_ = true;
}

void Views::propose() {
  const NodeSet& members = candidates_.nodes();
  const bool same_members = proposal_ ? proposal_->members == members : has_members(members);
  // The leader promises last, so its own news gets into a proposal that is under way.
  const bool own_news = outdated_ && (!proposal_ || proposal_->refused);
  // Another leader has got a promise from this member since the proposal began.
  const bool overtaken = proposal_ && !proposal_->refused && proposal_->number <= promised_;
  if (same_members && !own_news && !overtaken && !renewal_asked_) return conclude();
  // Impatient members would use up the numbers faster than slow disks reserve them.
  if (same_members && proposal_ && proposal_->awaits_disks && proposal_->number == highest_ &&
      !overtaken)
    return conclude();

  proposal_.reset();
  renewal_asked_ = true;
  const auto is_reachable = [this](const Term& node) {
    return node == self_ || around_.reachable.contains(node);
  };
  // A view needs the promise of each member, so it waits for the connection or the verdict.
  if (!std::ranges::all_of(members, is_reachable)) return;
  renewal_asked_ = false;
  highest_ = floor() + 1;
  proposal_ = Proposal{highest_, members};
  reserve(highest_);
  for (const Term& node : members)
    if (node != self_) send_prepare(node);
  conclude();
}

void Views::send_prepare(const Term& node) {
  send(node, tuple(atom("prepare"), to_term(proposal_->number),
                   to_term(view_ ? view_->number : ViewNumber::none), to_term(proposal_->members)));
}

void Views::handle_promise(const Term& node, ViewNumber number, Promise promise, OnDisk on_disk) {
  if (!proposal_ || proposal_->number != number || !proposal_->members.contains(node)) return;
  if (promise.scope) {
    // The next prepare tells the member that this one has another view by now.
    if (!view() || view_->number != promise.installed || !view_->find(node)) {
      proposal_.reset();
      renewal_asked_ = true;
      return;
    }
    promise.weights = amend(view_->find(node)->weights, *promise.scope, promise.weights);
  }
  proposal_->promises.insert_or_assign(node, std::move(promise));
  if (on_disk == OnDisk::yes) proposal_->reserved.insert(node);
}

void Views::conclude() {
  // The leader's own promise is the missing one.
  if (!proposal_ || proposal_->refused ||
      proposal_->promises.size() + 1 < proposal_->members.size() ||
      breaks_lease(proposal_->members))
    return;
  Promises& promises = proposal_->promises;
  promises.insert_or_assign(self_, own_promise(ViewNumber::none, kAllSupervisors));
  const NodeSet beams = around_.electorate.beams_among(proposal_->members);
  auto next = next_view(proposal_->number, promises,
                        {quorum_, around_.nodes, around_.new_ring,
                         view_ ? view_->number : ViewNumber::none, synced_, around_.removed, beams,
                         around_.disks.behind, complete_ == ViewNumber::none ? founded_ring_ : 0,
                         around_.disks.failing, record_.cluster != ClusterId::none,
                         around_.disks.are_synced, around_.left, around_.keeps_states});
  if (stored_.reserved >= proposal_->number || may_skip_disk()) proposal_->reserved.insert(self_);
  proposal_->awaits_disks = next && !are_enough_disks(proposal_->reserved, next->view);
  if (proposal_->awaits_disks) return;
  promise(proposal_->number, proposal_->members);
  if (!next) {
    // The proposal stays, so that the same members are not asked again at once.
    proposal_->refused = true;
    for (const auto& [node, promise] : promises)
      if (node != self_ && promise.replica != ReplicaId::none)
        send(node, tuple(atom("refused"), to_term(proposal_->number), binary(next.error())));
    return refused(next.error());
  }
  intentions_ = intentions_of(promises, beams);
  if (std::ranges::none_of(promises, [](const auto& each) { return each.second.voters.exist(); }))
    founded_ring_ = next->view.voters.ring;
  if (next->succession != Succession::continues) begin_cluster(*next, promises);
  const ViewScope scope = scope_of(*proposal_);
  proposal_.reset();
  for (std::string& warning : next->warnings)
    effects_.emplace_back(views::Warn{std::move(warning)});
  const Term install =
      scope ? tuple(atom("amend"), to_term(view_within(next->view, *scope)), to_term(*scope))
            : tuple(atom("install"), to_term(next->view));
  for (const View::Member& member : next->view.members)
    if (member.node != self_) send(member.node, install);
  handle_install(std::move(next->view), scope);
}

ViewScope Views::scope_of(const Proposal& proposal) const {
  if (!has_members(proposal.members)) return kAllSupervisors;
  ViewScope scope = amendments_.pending();
  for (const auto& [node, promise] : proposal.promises) {
    // A member that has missed a view has nothing to apply an amendment to.
    if (promise.installed != view_->number) return kAllSupervisors;
    if (node != self_) widen(scope, promise.scope);
  }
  return scope;
}

// ---- the cluster and its operators -----------------------------------------------------------

Term to_term(const ClusterClaim& claim) {
  return tuple(id_term(claim.cluster), enum_atom(claim.stage, kStages),
               Term::boolean(claim.is_empty), Term::boolean(claim.has_rival),
               to_term(claim.lineage));
}

ClusterClaim read_cluster_claim(const Term& term) {
  if (!term.is_tuple(5)) throw BadTerm("expected {Cluster, Stage, IsEmpty, HasRival, Lineage}");
  const auto fields = term.elements();
  ClusterClaim claim{.cluster = ClusterId{fields[0].to_int64()},
                     .stage = read_enum<ClusterClaim::Stage>(fields[1], kStages),
                     .is_empty = fields[2].is_atom("true"),
                     .has_rival = fields[3].is_atom("true"),
                     .lineage = read_lineage(fields[4])};
  if (claim.lineage.exists() && claim.lineage.cluster != claim.cluster)
    throw BadTerm("expected the lineage of the claimed cluster");
  return claim;
}

ClusterClaim Views::claim() const {
  using enum ClusterClaim::Stage;
  if (!quorum_ || record_.cluster == ClusterId::none) return {};
  if (is_superseded()) return {record_.cluster, yields};

  ClusterClaim claim{.cluster = record_.cluster, .lineage = record_.lineage};
  const bool has_view = has_been_active() && phase_ != Phase::excluded && refusal_.empty();
  if (voters().exist()) claim.stage = has_view && !around_.stands_down ? serves : has_voters;
  else if (record_.origin == Origin::learner) claim.stage = learns;
  return claim;
}

void Views::meet(const Lineage& other, const SignsOfLife& own) {
  if (!quorum_ || !other.exists() || is_superseded()) return;

  std::optional<Lineage> next;
  if (other.cluster == record_.cluster) {
    next = record_.lineage.has_parent() ? record_.lineage : other;
    for (const Lineage* const each : {&other, &std::as_const(record_.lineage)})
      next->ancestors.insert(each->ancestors.begin(), each->ancestors.end());
  } else {
    next = follow_or_outlive(other, own);
  }
  if (next && std::exchange(record_.lineage, *next) != *next) persist();
}

// Returns the lineage to keep. With that of `other` and its own id, this member is superseded.
std::optional<Lineage> Views::follow_or_outlive(const Lineage& other, const SignsOfLife& own) {
  const bool is_overruled = other.overrules(record_.cluster);
  // An heir's replica id is also that of the directory from which it was copied.
  const auto heir = other.heirs.find(self_);
  const bool is_heir =
      record_.is_heir_in(other) &&
      (is_overruled || (heir != other.heirs.end() && heir->second == record_.replica));
  if (is_heir && (!is_overruled || promised_ >= other.first_view)) {
    record_.cluster = other.cluster;
    return other;
  }
  if (!is_overruled) return std::nullopt;

  // The verdict has to outlast the next restart, which interrupts the service.
  if (!other.supersedes(record_.cluster, record_.lineage, own)) {
    Lineage kept = record_.lineage;
    kept.cluster = record_.cluster;
    kept.ancestors.try_emplace(other.cluster);
    return kept;
  }

  // A member without a vote has not been named. It follows, unless it has seen a later view.
  const Lineage::Ancestor& known = other.ancestors.at(record_.cluster);
  const bool is_unnamed =
      !known.voters.empty() && !known.voters.contains(record_.replica) && voters().exist();
  if (is_unnamed && record_.installed > known.view) return std::nullopt;
  if (is_heir || is_unnamed) record_.cluster = other.cluster;
  return other;
}

void Views::keep_apart() {
  if (!quorum_ || record_.cluster == ClusterId::none || record_.lineage.exists()) return;
  record_.lineage.cluster = record_.cluster;
  persist();
}

void Views::set_cluster(ClusterId cluster) {
  record_.cluster = cluster;
  if (record_.lineage.cluster != cluster) record_.lineage = {};
}

// The record goes to the disk with the view.
void Views::begin_cluster(const NextView& next, const Promises& promises) {
  if (record_.cluster == ClusterId::none || mutated(Mutation::same_cluster)) return;

  // The clock may be behind, or may not have moved since the last new id.
  const ClusterId after{static_cast<std::int64_t>(record_.cluster) + 1};
  Lineage lineage{.cluster = std::max(cluster_of_ring(around_.new_ring), after),
                  .parent = record_.cluster,
                  .first_view = next.view.number,
                  .ring = next.view.voters.ring};
  for (const auto& [node, promise] : promises) lineage.heirs.emplace(node, promise.replica);
  if (mutated(Mutation::merge_superseded)) {
    lineage.cluster = ClusterId{static_cast<std::int64_t>(record_.cluster) - 1};
  } else if (next.succession == Succession::supersedes) {
    lineage.ancestors = record_.lineage.ancestors;
    if (lineage.ancestors.size() >= kMaxAncestors)
      lineage.ancestors.erase(lineage.ancestors.begin());
    lineage.ancestors.emplace(record_.cluster, next.overruled);
    // The old cluster would remove a survivor by the name that it knows.
    for (const auto& [node, promise] : promises)
      if (const Term former = promise.voters.name_of(promise.replica); !former.is_nil())
        lineage.heirs.emplace(former, promise.replica);
  }

  record_.cluster = lineage.cluster;
  record_.lineage = std::move(lineage);
}

void Views::meet(const ClusterClaim& other) {
  using enum ClusterClaim::Stage;
  if (!quorum_ || other.cluster == ClusterId::none || other.stage == yields) return;
  const bool is_new = record_.cluster == ClusterId::none;
  if (!is_new && record_.cluster != other.cluster) return;
  if (is_new && cluster_of_ring(voters().ring) != other.cluster) leave_voters();
  const bool learns_now = !voters().exist() && record_.origin == Origin::fresh &&
                          other.stage != unfounded && !around_.older_members;
  if (!is_new && !learns_now) return;
  record_.cluster = other.cluster;
  if (learns_now) record_.origin = Origin::learner;
  persist();
}

void Views::set_quorum(bool quorum) {
  has_obsolete_voters_ = false;
  if (std::exchange(quorum_, quorum) == quorum) return;
  if (!quorum_) give_up_quorum();
  outdate();
  asked_ = Term();
  refusal_.clear();
}

void Views::give_up_quorum() {
  if (!voters().exist()) return;
  effects_.emplace_back(views::Warn{
      "this member ran under quorum before: its voters and their guarantees are dropped"});
  dissolve_voters();
}

void Views::count_as_cluster(std::int64_t ring) {
  if (record_.cluster != ClusterId::none || voters().exist()) return;
  record_.installed = view_ ? view_->number : record_.reserved;
  record_.voters = {ring, record_.installed, {self_}};
  record_.cluster = cluster_of_ring(ring);
  persist();
}

void Views::become_learner_of(ClusterId cluster) {
  leave_voters();
  set_cluster(cluster);
  record_.origin = Origin::learner;
  persist();
}

// A view that this member has promised may be the founding of another cluster.
void Views::leave_voters() {
  phase_ = Phase::none;
  view_.reset();
  complete_ = record_.installed = ViewNumber::none;
  record_.voters = {};
  is_promise_void_ = true;
  outdate();
  is_ordered_to_found_ = false;
  asked_ = Term();
  refusal_.clear();
}

// Members come and go without the voters' consent from here on.
void Views::dissolve_voters() {
  const bool had_voters = std::exchange(record_.voters, {}).exist();
  if (!had_voters && (!quorum_ || record_.origin == Origin::dissolved)) return;
  record_.origin = Origin::dissolved;
  persist();
}

Founding Views::founding() const {
  if (is_ordered_to_found_) return Founding::ordered;
  if (record_.origin == Origin::dissolved) return Founding::resumed;
  if (record_.origin == Origin::learner) return Founding::forbidden;
  if (around_.resumes) return Founding::resumed;
  return around_.awaits_bootstrap ? Founding::manual : Founding::allowed;
}

// Of two copies of a directory, the one without the vote becomes a replica of its own.
void Views::record_view() {
  record_.installed = view_->number;
  record_.voters = view_->voters;
  record_.directory = birth_.directory;
  record_.origin = Origin::fresh;
  if (const Term name = voters().name_of(record_.replica); !name.is_nil() && name != self_)
    if (std::exchange(record_.replica, birth_.replica) != birth_.replica) outdate();
  // A member that gives no replica id merges with any cluster, so the ring names the result.
  // A successor has kept the ring of its ancestors, and must not get their id back.
  if (voters().exist() && voters().replicas.empty() && voters().ring != record_.lineage.ring)
    set_cluster(cluster_of_ring(voters().ring));
  persist();
}

void Views::bootstrap() {
  if (has_been_active() && (voters().exist() || !quorum_)) return;
  is_ordered_to_found_ = true;
  asked_ = Term();
  renew();
}

void Views::remove_voter(const Term& node) {
  forced_out_.insert(node);
  asked_ = Term();
  renew();
}

BrokenInvariant Views::check_invariants() const {
  if (view_ && view_->find(self_) == nullptr) return "a member has a view without itself";
  if (view_ && view_->number > promised_) return "a view is newer than the last promise";
  if (phase_ == Phase::none) return std::nullopt;

  if (!view_) return "a member has a phase but no view";
  if (promised_ > record_.reserved) return "a promised number is not reserved";
  if (complete_ > view_->number) return "a member vouches for a view that it has not installed";
  if (voters().exist() && view_->voters.exist() && record_.installed != view_->number)
    return "a view with voters is not recorded";
  if (phase_ != Phase::catching_up && phase_ != Phase::active) return std::nullopt;

  const auto has_installed = [this](const auto& each) {
    return each.second.number >= view_->number;
  };
  if (std::ranges::count_if(confirmed_, has_installed) < std::ssize(view_->members))
    return "a view is in use before all its members have confirmed it";
  if (phase_ == Phase::active && complete_ != view_->number)
    return "a member is active before it has caught up";
  return std::nullopt;
}

}  // namespace supervisorring
