#include "cluster/views/view_leader.h"

#include <algorithm>

#include "cluster/crdt/mutation.h"
#include "cluster/views/amendments.h"

namespace supervisorring {

bool are_enough_disks(const NodeSet& disks, const View& view) {
  if (disks.size() == view.members.size()) return true;
  if (mutated(Mutation::await_all_disks)) return false;
  return view.voters.exist() ? view.voters.has_quorum(disks)
                             : 2 * disks.size() > view.members.size();
}

bool has_members(const View* view, const NodeSet& nodes) {
  return view != nullptr && std::ranges::equal(view->members, nodes, {}, &View::Member::node);
}

// ---- what the members say --------------------------------------------------------------------

void ViewLeader::handle_renew(const Term& node, ViewNumber above, const Member& member) {
  hear_of(above);
  if (!member.candidates.contains(node)) return;

  // A member that has yet to answer the prepare will put its news into the promise.
  const bool is_asked = proposal_ && proposal_->number > above &&
                        proposal_->members.contains(node) && !proposal_->promises.contains(node);
  if (is_asked) send_prepare(node, member.last);
  else is_renewal_asked_ = true;
}

void ViewLeader::handle_promise(const Term& node, ViewNumber number, Promise promise,
                                OnDisk on_disk, const View* current) {
  if (!proposal_ || proposal_->number != number || !proposal_->members.contains(node)) return;

  if (promise.scope) {
    // The next prepare tells the member that this one has another view by now.
    if (current == nullptr || current->number != promise.installed || !current->find(node))
      return start_over();
    promise.weights = amend(current->find(node)->weights, *promise.scope, promise.weights);
  }
  proposal_->promises.insert_or_assign(node, std::move(promise));
  if (on_disk == OnDisk::yes) proposal_->reserved.insert(node);
}

void ViewLeader::reconnected(const Term& node) {
  if (proposal_ && proposal_->members.contains(node)) start_over();
}

// ---- proposing -------------------------------------------------------------------------------

void ViewLeader::start_over() {
  proposal_.reset();
  is_renewal_asked_ = true;
}

// A member whose disk is slow or fails holds up no change, as long as a quorum has synced.
void ViewLeader::change_voters(const Member& member) {
  const Voters& stored = identity_.voters();
  if (proposal_ || !stored.exist() || member.view->members.front().node != self_) return;

  const VoterFacts facts = member.around.voter_facts();
  Voters now = with_current_marks(stored, intentions_, facts);
  // The record lacks the size beside a member without a replica id.
  now.cluster_size = intentions_.cluster_size;
  const auto joint = now.changing() ? now : next_change(now, intentions_, facts);
  // A later leader could not tell that the newcomers' marks are overdue.
  if ((joint && joint->has_quorum(synced_)) || now.marks.newcomers != stored.marks.newcomers)
    is_renewal_asked_ = true;
}

void ViewLeader::propose(const Member& member) {
  const NodeSet& members = member.candidates;
  const bool has_same_members =
      proposal_ ? proposal_->members == members : has_members(member.view, members);
  // The leader promises last, so its own news gets into a proposal that is under way.
  const bool has_own_news = member.has_news && (!proposal_ || proposal_->is_refused);
  // Another leader has got a promise from this member since the proposal began.
  const bool is_overtaken =
      proposal_ && !proposal_->is_refused && proposal_->number <= member.promised;
  if (has_same_members && !is_overtaken) {
    if (!has_own_news && !is_renewal_asked_) return;
    // Impatient members would use up the numbers faster than slow disks reserve them.
    if (proposal_ && proposal_->awaits_disks && proposal_->number == highest_) return;
  }

  // A view needs the promise of each member, so it waits for the connection or the verdict.
  start_over();
  const auto is_reachable = [&](const Term& node) {
    return node == self_ || member.around.reachable.contains(node);
  };
  if (!std::ranges::all_of(members, is_reachable)) return;

  is_renewal_asked_ = false;
  highest_ = floor(member.around.highest_epoch) + 1;
  proposal_ = Proposal{.number = highest_, .members = members};
  identity_.reserve(highest_);
  repeat_prepare(member.last);
}

void ViewLeader::repeat_prepare(ViewNumber last) {
  if (!proposal_) return;
  for (const Term& node : proposal_->members)
    if (node != self_ && !proposal_->promises.contains(node)) send_prepare(node, last);
}

void ViewLeader::send_prepare(const Term& node, ViewNumber last) {
  effects_.emplace_back(views::Send{node, tuple(atom("prepare"), to_term(proposal_->number),
                                                to_term(last), to_term(proposal_->members))});
}

// ---- concluding ------------------------------------------------------------------------------

const NodeSet* ViewLeader::awaits_own_promise() const {
  const bool awaits = proposal_ && !proposal_->is_refused &&
                      proposal_->promises.size() + 1 >= proposal_->members.size();
  return awaits ? &proposal_->members : nullptr;
}

ViewRules ViewLeader::rules_for(const Member& member) const {
  const views::Surroundings& around = member.around;
  const bool has_been_active = proposal_->promises.at(self_).complete != ViewNumber::none;
  return {.quorum = identity_.uses_voters(),
          .nodes = around.nodes,
          .new_ring = around.new_ring,
          .last = member.last,
          .synced = synced_,
          .voters = around.voter_facts(),
          .beams = around.electorate.beams_among(proposal_->members),
          .behind = around.disks.behind,
          .unused_ring = has_been_active ? 0 : founded_ring_,
          .is_founded = identity_.record().cluster != ClusterId::none,
          .syncs = around.disks.are_synced,
          .keeps_states = around.keeps_states};
}

std::optional<ViewLeader::Outcome> ViewLeader::conclude(const Member& member, Promise own,
                                                        ViewScope own_changes) {
  proposal_->promises.insert_or_assign(self_, std::move(own));
  Result<NextView> next = next_view(proposal_->number, proposal_->promises, rules_for(member));
  if (identity_.stored_record().reserved >= proposal_->number ||
      may_skip_disk(member.around, identity_))
    proposal_->reserved.insert(self_);

  proposal_->awaits_disks = next && !are_enough_disks(proposal_->reserved, next->view);
  if (proposal_->awaits_disks) return std::nullopt;
  return next ? install(std::move(*next), member, std::move(own_changes)) : refuse(next.error());
}

// The proposal stays, so that the same members are not asked again at once.
ViewLeader::Outcome ViewLeader::refuse(const std::string& why) {
  proposal_->is_refused = true;
  const Term refusal = tuple(atom("refused"), to_term(proposal_->number), binary(why));
  for (const auto& [node, promise] : proposal_->promises)
    if (node != self_ && promise.replica != ReplicaId::none)
      effects_.emplace_back(views::Send{node, refusal});
  return {.number = proposal_->number, .members = proposal_->members, .view = Error{why}};
}

ViewLeader::Outcome ViewLeader::install(NextView next, const Member& member,
                                        ViewScope own_changes) {
  const ViewScope scope = scope_of(member.view, std::move(own_changes));
  Proposal proposal = *std::exchange(proposal_, std::nullopt);
  const Promises& promises = proposal.promises;
  intentions_ = intentions_of(promises, member.around.electorate.beams_among(proposal.members));
  if (std::ranges::none_of(promises, [](const auto& each) { return each.second.voters.exist(); }))
    founded_ring_ = next.view.voters.ring;
  if (next.succession != Succession::continues)
    identity_.begin_cluster(next, promises, member.around.new_ring);

  for (std::string& warning : next.warnings) effects_.emplace_back(views::Warn{std::move(warning)});
  const Term message =
      scope ? tuple(atom("amend"), to_term(view_within(next.view, *scope)), to_term(*scope))
            : tuple(atom("install"), to_term(next.view));
  for (const Term& node : proposal.members)
    if (node != self_) effects_.emplace_back(views::Send{node, message});

  return {.number = proposal.number,
          .members = std::move(proposal.members),
          .view = std::move(next.view),
          .scope = scope};
}

ViewScope ViewLeader::scope_of(const View* current, ViewScope own_changes) const {
  if (!has_members(current, proposal_->members)) return kAllSupervisors;

  ViewScope scope = std::move(own_changes);
  for (const auto& [node, promise] : proposal_->promises) {
    // A member that has missed a view has nothing to apply an amendment to.
    if (promise.installed != current->number) return kAllSupervisors;
    if (node != self_) widen(scope, promise.scope);
  }
  return scope;
}

}  // namespace supervisorring
