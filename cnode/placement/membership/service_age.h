// ServiceAge: since when this member's cluster has served without interruption.
//
// A member that serves says so in its hellos. Another one takes that time over as long as the first
// keeps serving, so the age of a cluster outlasts a rolling restart.
#pragma once

#include <map>
#include <optional>

#include "cluster/member/peer_topic.h"
#include "cluster/views/cluster_claim.h"

namespace supervisorring {

class ServiceAge final : public PeerTopic {
 public:
  using WallTime = std::chrono::milliseconds;  // since 1970

  std::optional<WallTime> since() const { return since_; }

  // Call it after each change of a claim. `others` are those of the connected members.
  void observe(const ClusterClaim& own, const std::map<Term, ClusterClaim, Precedes>& others,
               std::chrono::microseconds wall) {
    const auto serves = [&](const ClusterClaim& claim) {
      return claim.stage == ClusterClaim::Stage::serves && claim.cluster == own.cluster;
    };
    std::erase_if(told_, [&](const auto& each) {
      return !others.contains(each.first) || !serves(others.at(each.first));
    });

    if (std::exchange(cluster_, own.cluster) != own.cluster || !serves(own)) since_.reset();
    if (serves(own) && !since_) since_ = std::chrono::floor<WallTime>(wall);
    for (const auto& [node, told] : told_) since_ = std::min(since_.value_or(told), told);
  }

  std::optional<Term::Pair> entry() const override {
    return since_ ? std::optional(Term::Pair{atom(kEntry), integer(since_->count())})
                  : std::nullopt;
  }
  Result<bool> on_hello(ProcessContext&, const Term& node, const Term& entries) override {
    if (const Term* const told = entries.find(kEntry); told != nullptr && told->is_int64())
      told_[node] = WallTime(told->to_int64());
    return true;
  }

 private:
  static constexpr const char* kEntry = "serves_since";

  ClusterId cluster_ = ClusterId::none;
  std::optional<WallTime> since_;
  std::map<Term, WallTime, Precedes> told_;
};

}  // namespace supervisorring
