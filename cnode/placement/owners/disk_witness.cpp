#include "placement/owners/disk_witness.h"

#include "cluster/crdt/mutation.h"
#include "cluster/member/peer_messages.h"
#include "cluster/member/requests.h"
#include "storage/stores.h"

namespace supervisorring {

DiskWitness::DiskWitness(ViewDriver& views, const Stores& stores, const ViewRecord& record,
                         DiskMarks marks)
    : views_(views),
      stores_(stores),
      replica_at_start_(record.replica),
      mark_at_start_(mark_with(record)),
      marks_(std::move(marks)),
      in_file_(marks_) {
  compare_with(marks_, std::string("its file ") + kMarksFileName);
}

DiskMark DiskWitness::mark_with(const ViewRecord& record) const {
  DiskMark mark{.view = record.installed, .specs = stores_.lists.transactions()};
  if (stores_.records.has_disk())
    for (const store::Dot& dot : stores_.records.replica().disk().synced().dots())
      mark.checkpoints += std::min(dot.sequence, INT64_MAX - mark.checkpoints);
  return mark;
}

void DiskWitness::compare_with(const DiskMarks& marks, const std::string& witness) {
  const auto known = marks.find(replica_at_start_);
  if (known != marks.end() && !mark_at_start_.covers(known->second) &&
      !mutated(Mutation::trust_old_disk))
    views_.distrust_disk(witness);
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
    compare_with(read_disk_marks(*marks), std::string(node.atom_name()));
  } catch (const BadTerm& error) { return Error{std::string("marks: ") + error.what()}; }
  return true;
}

std::optional<Result<bool>> DiskWitness::handle(ProcessContext& /*context*/, const Term& node,
                                                const Term& body) {
  if (!body.is_tagged("marks", 2)) return std::nullopt;
  try {
    for (const auto& [replica, mark] : read_disk_marks(body[1]))
      if (views_.voters().name_of(replica) == node) marks_[replica] = mark;
  } catch (const BadTerm& error) {
    return Result<bool>(Error{std::string("marks: ") + error.what()});
  }
  return Result<bool>(true);
}

void DiskWitness::announce(ProcessContext& context) {
  const ViewRecord& record = views_.core()->stored_record();
  if (views_.voters().name_of(record.replica) != context.node_name()) return;
  const DiskMark mark = marks_[record.replica] = mark_with(record);
  const Term body = tuple(atom("marks"), to_term(DiskMarks{{record.replica, mark}}));
  for (auto& [node, told] : told_)
    if (std::exchange(told, mark) != mark)
      context.send_noconnect(tuple(kPeerName, node), peer_message(context.self(), body));
}

void DiskWitness::tick(ProcessContext& context) {
  if (views_.is_active()) {
    announce(context);
    std::erase_if(
        marks_, [this](const auto& each) { return views_.voters().name_of(each.first).is_nil(); });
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
