// The part of Views that the candidate with the first name plays.
#include <algorithm>

#include "cluster/views/views.h"

namespace supervisorring {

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
  const auto joint = now.changing() ? now : next_change(now, intentions_, around_.removed);
  if (joint && joint->has_quorum(synced_)) renewal_asked_ = true;
}

void Views::propose() {
  const NodeSet& members = candidates_.nodes();
  const bool same_members =
      proposal_ ? proposal_->members == members
                : view() && std::ranges::equal(view_->members, members, {}, &View::Member::node);
  // The leader promises last, so its own news gets into a proposal that is under way.
  const bool own_news = outdated_ && (!proposal_ || proposal_->refused);
  const bool overtaken = proposal_ && !proposal_->refused && proposal_->number <= promised_;
  if (same_members && !own_news && !overtaken && !renewal_asked_) return conclude();

  proposal_.reset();
  renewal_asked_ = true;
  const auto is_reachable = [this](const Term& node) {
    return node == self_ || around_.reachable.contains(node);
  };
  if (!std::ranges::all_of(members, is_reachable)) return;
  renewal_asked_ = false;
  highest_ = floor() + 1;
  proposal_ = Proposal{highest_, members};
  for (const Term& node : members)
    if (node != self_) send_prepare(node);
  conclude();
}

void Views::send_prepare(const Term& node) {
  send(node, tuple(atom("prepare"), to_term(proposal_->number),
                   to_term(view_ ? view_->number : ViewNumber::none), to_term(proposal_->members)));
}

void Views::handle_promise(const Term& node, ViewNumber number, Promise promise) {
  if (proposal_ && proposal_->number == number && proposal_->members.contains(node))
    proposal_->promises.insert_or_assign(node, std::move(promise));
}

void Views::conclude() {
  if (!proposal_ || proposal_->refused ||
      proposal_->promises.size() + 1 < proposal_->members.size())
    return;
  Promises& promises = proposal_->promises;
  promises.insert_or_assign(self_, promise(proposal_->number, ViewNumber::none));
  const NodeSet beams = around_.electorate.beams_among(proposal_->members);
  auto next =
      next_view(proposal_->number, promises,
                {quorum_, around_.nodes, around_.new_ring, view_ ? view_->number : ViewNumber::none,
                 synced_, around_.removed, beams});
  if (!next) {
    proposal_->refused = true;
    for (const auto& [node, promise] : promises)
      if (node != self_ && promise.replica != ReplicaId::none)
        send(node, tuple(atom("refused"), to_term(proposal_->number), binary(next.error())));
    return refused(next.error());
  }
  intentions_ = intentions_of(promises, beams);
  proposal_.reset();
  for (std::string& warning : next->warnings)
    effects_.emplace_back(views::Warn{std::move(warning)});
  const Term install = tuple(atom("install"), to_term(next->view));
  for (const View::Member& member : next->view.members)
    if (member.node != self_) send(member.node, install);
  handle_install(std::move(next->view));
}

}  // namespace supervisorring
