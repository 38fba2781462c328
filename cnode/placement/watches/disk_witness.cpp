#include "placement/watches/disk_witness.h"

#include "cluster/crdt/mutation.h"
#include "storage/stores.h"

namespace supervisorring {

DiskWitness::DiskWitness(ClusterIdentity& identity, const ViewDriver& views, const Stores& stores,
                         DiskMarks marks)
    : identity_(identity),
      views_(views),
      stores_(stores),
      replica_at_start_(identity.record().replica),
      mark_at_start_(mark_with(identity.record())),
      cluster_at_start_(identity.record().cluster),
      voters_at_start_(std::ssize(identity.voters().current)),
      knew_of_loss_(stores.lacks_checkpoints() || stores.has_lost_specs()),
      marks_(std::move(marks)),
      in_file_(marks_),
      marks_at_start_(marks_) {
  for (const auto& [node, replica] : identity.voters().replicas) unmet_.insert(replica);
  compare_with(marks_, std::string("its file ") + kMarksFileName);
}

DiskMark DiskWitness::mark_with(const ViewRecord& record) const {
  DiskMark mark{.view = record.installed, .specs = stores_.lists.transactions()};
  if (stores_.records.has_disk())
    mark.checkpoints = stores_.records.replica().disk().synced().changes();
  return mark;
}

void DiskWitness::compare_with(const DiskMarks& marks, const std::string& witness) {
  const auto known = marks.find(replica_at_start_);
  if (known != marks.end() && !mark_at_start_.covers(known->second) &&
      !mutated(Mutation::trust_old_disk))
    identity_.distrust_disk(witness);
}

std::optional<Term::Pair> DiskWitness::entry() const {
  return Term::Pair{atom("marks"), to_term(marks_)};
}

Result<bool> DiskWitness::on_hello(ProcessContext& /*context*/, const Term& node,
                                   const Term& entries) {
  told_.erase(node);
  const Term* const marks = entries.find("marks");
  if (marks == nullptr) return true;
  told_.try_emplace(node);
  try {
    DiskMarks theirs = read_disk_marks(*marks);
    compare_with(theirs, std::string(node.atom_name()));
    // The mark of an earlier view may be that of a file which has been replaced since.
    const auto& [view, checkpoints, specs] = theirs[replica_at_start_];
    if (views_.kinship_of(node) != Kinship::foreign && view >= mark_at_start_.view &&
        !mark_at_start_.covers({{}, checkpoints, specs}))
      knowing_more_[node] = view;
  } catch (const BadTerm& error) { return Error{std::string("marks: ") + error.what()}; }
  return true;
}

std::optional<Result<bool>> DiskWitness::handle(ProcessContext& /*context*/, const Term& node,
                                                const Term& body) {
  if (!body.is_tagged("marks", 2)) return std::nullopt;
  try {
    for (const auto& [replica, mark] : read_disk_marks(body[1]))
      if (identity_.voters().name_of(replica) == node) marks_[replica] = mark;
  } catch (const BadTerm& error) {
    return Result<bool>(Error{std::string("marks: ") + error.what()});
  }
  return Result<bool>(true);
}

void DiskWitness::announce(ProcessContext& context) {
  const ViewRecord& record = identity_.stored_record();
  if (identity_.voters().name_of(record.replica) != context.node_name()) return;
  const DiskMark mark = marks_[record.replica] = mark_with(record);
  const Term body = tuple(atom("marks"), to_term(DiskMarks{{record.replica, mark}}));
  for (auto& [node, told] : told_)
    if (views_.view()->find(node) != nullptr && std::exchange(told, mark) != mark)
      send_to_peer(context, node, body);
}

// One disk may have had writes that were never acknowledged, but not a majority of them.
void DiskWitness::check_first_view(ProcessContext& context) {
  const DiskMarks marks = std::exchange(marks_at_start_, {});
  // Old copies on most disks begin a new cluster, which goes on from the same data.
  const ViewRecord& record = identity_.record();
  const bool is_successor =
      record.lineage.ancestors.contains(cluster_at_start_) ||
      (record.lineage.has_parent() && record.lineage.parent == cluster_at_start_);
  if ((record.cluster != cluster_at_start_ && !is_successor) || !stores_.records.has_disk()) return;

  const std::int64_t changes = views_.disk().changes_at_activation;
  const auto had_more = [changes](const auto& each) { return each.second.checkpoints > changes; };
  const auto count = std::ranges::count_if(marks, had_more);
  if (2 * count > std::max(std::ssize(marks), voters_at_start_))
    report_loss(context,
                "the disks of most voters once had more checkpoints than the ring has now");
}

// A witness that came in time has made this member a new replica.
void DiskWitness::hear_late_witnesses(ProcessContext& context) {
  if (identity_.record().replica != replica_at_start_ || knew_of_loss_) return;
  // The ring had gone on without this member's vote, and has dropped its marks along with that.
  if (identity_.facts().has_vouched == false) return;

  const Voters& voters = identity_.voters();
  for (const auto& [node, view] : knowing_more_)
    if (view < first_announced_ ||
        (voters.replicas.contains(node) && unmet_.contains(voters.replicas.at(node))))
      report_loss(context,
                  "this node has served from a data directory that had gone back in time, as " +
                      std::string(node.atom_name()) + " shows");

  // A member without a vote cannot be recognized, and may get the marks of this run.
  std::erase_if(unmet_, [&](ReplicaId replica) {
    const Term node = voters.name_of(replica);
    return node.is_nil() || views_.view()->find(node) != nullptr;
  });
}

void DiskWitness::report_loss(ProcessContext& context, const std::string& proof) {
  if (!loss_.empty()) return;
  loss_ = proof + "; check the data or restore a backup, and restart the node to clear this";
  context.log(LogLevel::error, "acknowledged writes may be lost: " + loss_);
}

void DiskWitness::tick(ProcessContext& context) {
  if (views_.is_active()) {
    if (!first_announced_) first_announced_ = identity_.stored_record().installed;
    check_first_view(context);
    hear_late_witnesses(context);
    announce(context);
    std::erase_if(marks_, [this](const auto& each) {
      return identity_.voters().name_of(each.first).is_nil();
    });
  }
  // Under load the marks change all the time, and their file is to take little of the disk's time.
  constexpr int kWritesPerSave = 20;
  const Instant now = context.time().now;
  if (now - saved_at_ >= kWritesPerSave * stores_.records.replica().disk().timer().usual(now))
    save(context);
}

void DiskWitness::save(ProcessContext& context) {
  if (marks_ == in_file_) return;
  saved_at_ = context.time().now;
  in_file_ = marks_;
  context.persist(kMarksFileName, write_marks_file(marks_));
}

}  // namespace supervisorring
