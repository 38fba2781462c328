#include "placement/manager/members_view.h"

#include <algorithm>
#include <iterator>

namespace supervisorring {

MembersView::MembersView(Term self) : self_(std::move(self)) {}

void MembersView::look(Instant now) {
  views_differ_ = now < views_differ_until_;
  views_differ_until_ = now + kViewsDiffer;
  ring_ = owners_ && !leaving_.empty() && !follows_views_
              ? rings_->without(owners_, {leaving_.begin(), leaving_.end()})
              : owners_;
  owning_nothing_.clear();
  if (ring_ && ring_->size() < up_->size())
    std::ranges::copy_if(up_->members(), std::back_inserter(owning_nothing_),
                         [this](const Term& node) { return !ring_->has(node); });
}

std::vector<Term> MembersView::ring_changed(std::shared_ptr<const Ring> up,
                                            std::shared_ptr<const Ring> owners, Instant now) {
  up_ = std::move(up);
  owners_ = std::move(owners);
  std::erase_if(leaving_, [this](const Term& node) { return !up_->has(node); });
  look(now);
  std::vector<Term> lost;
  for (const Term& node : gone_)
    if (!up_->has(node)) lost.push_back(node);
  for (const Term& node : lost) gone_.erase(node);
  return lost;
}

bool MembersView::peer_is(const Term& node, PeerKind kind) {
  peers_[node] = kind;
  return gone_.erase(node) > 0;
}

bool MembersView::leaves(const Term& node, Instant now) {
  if (node == self_ || !is_up(node) || !leaving_.insert(node).second) return false;
  look(now);
  return true;
}

bool MembersView::stays(const Term& node, Instant now) {
  if (leaving_.erase(node) == 0) return false;
  look(now);
  return true;
}

bool MembersView::gone(const Term& node) {
  peers_.erase(node);
  if (!is_up(node)) return false;
  gone_.insert(node);
  return true;
}

PeerKind MembersView::kind_of(const Term& node) const {
  const auto it = peers_.find(node);
  return it == peers_.end() ? PeerKind::unknown : it->second;
}

}  // namespace supervisorring
