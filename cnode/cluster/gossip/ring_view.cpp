#include "cluster/gossip/ring_view.h"

#include <algorithm>

namespace supervisorring {

RingView::RingView(Term self, std::shared_ptr<RingStore> rings)
    : self_(std::move(self)),
      ring_(Ring::make({})),
      rings_(rings ? std::move(rings) : std::make_shared<RingStore>()) {}

bool RingView::is_up(const Term& node) const {
  return std::ranges::binary_search(state_.up, node, precedes);
}

bool RingView::is_member(const Term& node) const {
  return std::ranges::binary_search(state_.nodes, node, precedes);
}

bool RingView::update(const RingState& state) {
  if (state == state_) return false;
  RingChange change;
  change.old_up = std::move(state_.up);
  change.old_nodes = std::move(state_.nodes);
  change.new_up = state.up;
  change.new_nodes = state.nodes;
  change.settled = state.settled;
  change.leaving = state.leaving;
  change.minority = state.minority;
  state_ = state;
  if (change.up_changed()) ring_ = rings_->ring_of(state_.up, ring_, change.old_up);
  for (const Callback& callback : subscribers_) callback(change);
  return true;
}

void RingView::subscribe(Callback callback) { subscribers_.push_back(std::move(callback)); }

}  // namespace supervisorring
