// PolicyAgreement: keeps MemberSettings::partitions at the ring's partition policy.
//
// Each member announces in its hello under which policy it runs, and to which it is set.
// cluster/views/policy_choice.h decides. There is one for each node. It runs in the peer process.
#pragma once

#include "cluster/views/policy_choice.h"
#include "placement/membership/view_driver.h"

namespace supervisorring {

class PolicyAgreement final : public PeerTopic {
 public:
  PolicyAgreement(MemberSettings& settings, const Peers& peers, ViewDriver& views,
                  const Stores& stores)
      : settings_(settings), peers_(peers), views_(views), stores_(stores) {}

  // Call it before the node starts if the ring file names no other node.
  void note_lone_past() { has_lone_past_ = true; }
  // Call it before ViewDriver::started().
  void started();
  // Returns true if the policy has changed. Send the new hellos before anything else then.
  bool refresh(ProcessContext&);

  std::optional<Term::Pair> entry() const override;
  Result<bool> on_hello(ProcessContext&, const Term&, const Term&) override { return true; }

 private:
  // Returns nullopt until every member that is up has said what it is.
  std::optional<PolicyFacts> facts() const;
  void change_to(ProcessContext&, PartitionPolicy);

  MemberSettings& settings_;
  const Peers& peers_;
  ViewDriver& views_;
  const Stores& stores_;
  bool is_joining_ = true;
  bool has_lone_past_ = false;
  PartitionPolicy of_gossip_ = PartitionPolicy::keep_all;  // as the membership was told last
};

}  // namespace supervisorring
