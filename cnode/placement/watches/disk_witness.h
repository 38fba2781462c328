// DiskWitness: finds out that this member has started with an older copy of its disk.
//
// Each voter tells the others how far its disk has come (cluster/views/disk_marks.h). All members
// store these marks and repeat them in their hellos. So a member hears what another one knows of
// its disk before it gets any data from it, or promises a view with it. If the ring
// has served without such writes by then, the member reports their loss.
//
// A member that has started below its mark draws a new replica id.
#pragma once

#include "cluster/views/disk_marks.h"
#include "placement/membership/view_driver.h"

namespace supervisorring {

class DiskWitness final : public PeerTopic {
 public:
  // The marks are those of the file. REQUIRES: the stores have been started, and
  // the node has not.
  DiskWitness(ClusterIdentity&, const ViewDriver&, const Stores&, DiskMarks);

  // Describes a loss that the marks prove, until the node stops. It is "" if there is none.
  const std::string& loss() const { return loss_; }
  // Writes the file, unless it is up to date.
  void save(ProcessContext&);

  std::optional<Term::Pair> entry() const override;
  Result<bool> on_hello(ProcessContext&, const Term& node, const Term& entries) override;
  std::optional<Result<bool>> handle(ProcessContext&, const Term& node, const Term& body) override;
  void gone(ProcessContext& /*context*/, const Term& node) override {
    told_.erase(node);
    knowing_more_.erase(node);
  }
  void tick(ProcessContext&) override;

 private:
  DiskMark mark_with(const ViewRecord&) const;
  void compare_with(const DiskMarks&, const std::string& witness);
  void announce(ProcessContext&);
  void check_first_view(ProcessContext&);
  void hear_late_witnesses(ProcessContext&);
  void report_loss(ProcessContext&, const std::string& proof);

  ClusterIdentity& identity_;
  const ViewDriver& views_;
  const Stores& stores_;
  const ReplicaId replica_at_start_;
  const DiskMark mark_at_start_;
  const ClusterId cluster_at_start_;
  const std::ptrdiff_t voters_at_start_;
  const bool knew_of_loss_;  // Such a member vouches for nothing anyway.
  DiskMarks marks_, in_file_;
  DiskMarks marks_at_start_;  // It is emptied in the first view.
  // These voters have been in no view with this run, so their marks are those of an earlier one.
  std::set<ReplicaId> unmet_;
  // Their hellos had writes of this disk that it lacked at the start, in a mark of that view.
  std::map<Term, ViewNumber, Precedes> knowing_more_;
  std::optional<ViewNumber> first_announced_;  // No mark of this run has an earlier view.
  std::string loss_;
  Instant saved_at_{};
  std::map<Term, DiskMark, Precedes> told_;  // It has the connected members that keep marks.
};

}  // namespace supervisorring
