// PolicyAgreement: keeps the ClusterIdentity at the ring's partition policy, and so begins the
// founding of a ring that has no setting.
//
// Each member announces in its hello under which policy it runs, and to which it is set.
// cluster/views/policy_choice.h decides. There is one for each node. It runs in the peer process.
#pragma once

#include "cluster/views/policy_choice.h"
#include "placement/membership/view_driver.h"

namespace supervisorring {

class PolicyAgreement final : public PeerTopic {
 public:
  PolicyAgreement(const MemberSettings& settings, const Peers& peers, ClusterIdentity& identity,
                  ElectorateTopic& electorate, ViewDriver& views)
      : settings_(settings),
        peers_(peers),
        identity_(identity),
        electorate_(electorate),
        views_(views) {}

  // Call it before the node starts if the ring file names no other node.
  void note_lone_past() { has_lone_past_ = true; }
  // Call it before ViewDriver::started().
  void started();
  // Returns true if the policy or the wish has changed. Send the new hellos before anything else
  // then.
  bool refresh(ProcessContext&);

  std::optional<Term::Pair> entry() const override;

 private:
  // Returns nullopt until every member that is up has said what it is.
  std::optional<PolicyFacts> facts() const;
  PolicyStance stance_of(const Term& node, const PeerInfo&) const;
  std::size_t nodes_that_may_run() const;
  std::optional<PartitionPolicy> wish() const;
  std::optional<bool> beams_keep_all() const;
  void change_to(ProcessContext&, PartitionPolicy, const PolicyFacts&);

  const MemberSettings& settings_;
  const Peers& peers_;
  ClusterIdentity& identity_;
  ElectorateTopic& electorate_;
  ViewDriver& views_;

  bool is_joining_ = true;
  bool has_lone_past_ = false;
  PartitionPolicy of_gossip_ = PartitionPolicy::keep_all;  // as the membership was told last
  std::optional<PartitionPolicy> wish_;                    // as the hellos have it
  bool have_beams_kept_all_ = false;  // Those that a C node has seen last had chosen that.
  // It has been in a view of a ring that saved without voters, so it knows who belonged to that.
  bool has_served_without_voters_ = false;
};

}  // namespace supervisorring
