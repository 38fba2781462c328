// PolicyAgreement: keeps MemberSettings::partitions at the ring's partition policy, and so founds a
// ring that has no setting.
//
// Each member announces in its hello under which policy it runs, and to which it is set.
// cluster/views/policy_choice.h decides. There is one for each node. It runs in the peer process.
#pragma once

#include "cluster/member/founder.h"
#include "cluster/views/policy_choice.h"
#include "placement/membership/view_driver.h"

namespace supervisorring {

class PolicyAgreement final : public PeerTopic, public Founder {
 public:
  PolicyAgreement(MemberSettings& settings, const Peers& peers, PostBox& peer_box,
                  ViewDriver& views, const Stores& stores, const Supervisors& supervisors)
      : settings_(settings),
        peers_(peers),
        peer_box_(peer_box),
        views_(views),
        stores_(stores),
        supervisors_(supervisors) {
    settings_.founder = this;
  }

  // Call it before the node starts if the ring file names no other node.
  void note_lone_past() { has_lone_past_ = true; }
  // Call it before ViewDriver::started().
  void started();
  // Returns true if the policy or the wish has changed. Send the new hellos before anything else
  // then.
  bool refresh(ProcessContext&);

  // An operator's order. Returns false if the member belongs to a cluster already.
  Result<bool> bootstrap(ProcessContext&);
  // Tells whether the node has a use for saved states.
  bool wants_to_save() const;

  bool awaits_founding() const override;
  std::string why_unfounded() const override;
  bool may_found() const override { return settings_.founds_itself() || is_ordered_to_found_; }
  void want_founding(ProcessContext&) override;

  std::optional<Term::Pair> entry() const override;

 private:
  // Returns nullopt until every member that is up has said what it is.
  std::optional<PolicyFacts> facts() const;
  PolicyStance stance_of(const Term& node, const PeerInfo&) const;
  std::size_t nodes_that_may_run() const;
  std::optional<PartitionPolicy> wish() const;
  std::optional<bool> beams_keep_all() const;
  void change_to(ProcessContext&, PartitionPolicy, const PolicyFacts&);
  bool has_states() const;

  MemberSettings& settings_;
  const Peers& peers_;
  PostBox& peer_box_;
  ViewDriver& views_;
  const Stores& stores_;
  const Supervisors& supervisors_;
  bool is_joining_ = true;
  bool has_lone_past_ = false;
  PartitionPolicy of_gossip_ = PartitionPolicy::keep_all;  // as the membership was told last
  std::optional<PartitionPolicy> wish_;                    // as the hellos have it

  bool has_wanted_founding_ = false;
  bool is_ordered_to_found_ = false;  // until the policy has changed
  bool have_beams_kept_all_ = false;  // Those that a C node has seen last had chosen that.
  // These are of the last complete facts.
  bool saves_without_voters_ = false, has_founders_ = true;
  // It has been in a view of a ring that saved without voters, so it knows who belonged to that.
  bool has_served_without_voters_ = false;
};

}  // namespace supervisorring
