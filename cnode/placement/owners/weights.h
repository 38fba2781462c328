// Weights: a member of weight 2 owns twice as many children as one of weight 1.
//
// There is one for each node, on its thread. Members tell each other their weights by
// cluster/member/member_words.h; placement/owners/eligible.h gives each so many seats on the ring.
// Weights do not change while a node runs.
#pragma once

#include <vector>

#include "cluster/gossip/ring_view.h"
#include "cluster/member/member_words.h"
#include "cluster/member/peer_topic.h"
#include "cluster/member/settings.h"
#include "otp/util/shared_function.h"
#include "placement/owners/eligible.h"

namespace supervisorring {

class Weights : public PeerTopic {
 public:
  Weights(const RingView& ring, const MemberSettings& settings)
      : settings_(settings), words_(ring.self(), integer(1)) {}

  // Of this member, before the node starts. REQUIRES: 1 to kMaxWeight
  void set_own(unsigned weight) { words_.set_own(integer(weight)); }

  // A member has another weight than 1.
  bool any() const { return words_.any(); }
  unsigned of(const Term& node) const { return static_cast<unsigned>(words_.of(node).to_int64()); }

  void started();
  std::optional<Term::Pair> entry() const override;
  Result<bool> on_hello(ProcessContext&, const Term& node, const Term& entries) override;
  void gone(ProcessContext&, const Term& node) override { words_.gone(node); }
  void forget_if(const SharedFunction<bool(const Term& node)>& stranger) {
    words_.forget_if(stranger);
  }
  // `up`: all up members. Logs whether the weights count.
  void refresh(ProcessContext&, const std::vector<MemberFacts>& up);

 private:
  const MemberSettings& settings_;
  MemberWords words_;
  std::vector<Term> against_;  // they do not count because of these
};

}  // namespace supervisorring
