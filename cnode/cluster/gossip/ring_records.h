// RingRecords: keeps the log, the ring files and the RingView up to date with both sets.
//
// Call record() after each change of the sets or of the phase, and format_changed() after one of
// the hash format. They leave effects only where something is new.
#pragma once

#include "cluster/gossip/hash_agreement.h"
#include "cluster/gossip/member_state.h"

namespace supervisorring {

class RingRecords {
 public:
  RingRecords(MemberState& me, const HashAgreement& hashing, const MembershipConfig&);

  // Takes what is in the sets for known, without a line in the log.
  void resume();
  // Gives the up members of before, if a member has come or gone since the last time.
  std::optional<std::vector<Term>> record(const std::string& why);
  bool is_recorded() const { return recorded_ == me_.versions(); }
  // How often record() has found members that had come or gone, and which the last time.
  std::uint64_t changes() const { return changes_; }
  const std::vector<Term>& last_changed() const { return last_changed_; }

  void format_changed();
  void persist_facts();
  void majority_is(Majority majority) { majority_ = majority, publish(); }
  void partitions_are(PartitionPolicy);
  void exclude(Exclusion);
  // --partitions quorum: nothing may run here.
  bool is_minority() const { return minority_; }

 private:
  // What RingView was shown last.
  struct Shown {
    std::optional<RingSets::Versions> members;  // membership_versions()
    RingState flags;                            // without members
    bool hides_self;                            // this member is up and not shown
    bool operator==(const Shown&) const = default;
  };
  void note_changed(const std::string& why);
  void persist_nodes();
  void publish();
  void tell_of_minority(std::size_t up);

  MemberState& me_;
  const HashAgreement& hashing_;
  PartitionPolicy partitions_;
  Majority majority_;

  RingSets::Versions recorded_;
  std::optional<RingSets::Versions> recorded_members_;  // membership_versions()
  std::uint64_t changes_ = 0;
  std::vector<Term> last_changed_;

  std::optional<std::uint64_t> nodes_in_file_;  // a version of node_set
  MapSetForm file_form_;
  std::optional<RingFacts> facts_in_file_;
  HashFormat format_;  // as last recorded
  std::optional<Shown> shown_;
  bool minority_ = false;
};

}  // namespace supervisorring
