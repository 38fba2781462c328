// Replica: one member's part of the embedded store, in which every member has every record.
//
// A member applies its own writes at once and sends them to all others (outbox.h). What it has
// missed, it fetches in pages (catch_up.h), and what is damaged, from a good copy (repairs.h).
//
// Invariants:
//   - A member tells its clock before it answers anything in a new view. So a member that has
//     caught up with all members of a view has every write that committed in an earlier one.
//   - A partial replica is not read, confirms no write and is nobody's source.
//   - Memory depends on the limits, and not on the number of records or their side rows.
//
// It is a sans-IO state machine, but for the reads of its Disk. Call step() after the inputs and at
// next_timeout(), and tick() every kTick. Only the constructor throws DiskError.
#pragma once

#include "storage/embedded/catch_up.h"
#include "storage/embedded/outbox.h"
#include "storage/embedded/repairs.h"

namespace supervisorring::store {

struct Effects {
  std::vector<Send> sends;
  std::vector<Key> changed;  // by other members
  std::vector<RepairEnded> repairs;
};

class Replica {
 public:
  Replica(Member self, Writer, Disk&, const Limits& = {});
  Replica(const Replica&) = delete;
  Replica& operator=(const Replica&) = delete;

  // ---- reading. What cannot be read is a lost record -------------------------------------------
  // These return the local copy, with tombstones. Pass a barrier first to read what has committed.
  Records group(const std::string& name);
  RecordPtr find(const Key&);
  Record load(const Record&, Loads);
  // The result has the side rows of a current version as they are now, for as long as it is kept.
  HeldRowsPtr hold(const Key& key, const Version& version) {
    return copy_.table().branches().hold(key, version.side_rows);
  }
  Result<RowsPage> read(HeldRows&, const RowsWanted&);
  // Returns those side rows of a current version, in the order of their names.
  Result<std::vector<SideRow>> side_rows(const Key&, const Version&, const RowQuery&);
  Result<Records> scan(const Key& first, std::size_t count);
  // Returns the side rows after the cursor that are due by then, as far as they are on the disk.
  Result<std::vector<DueRow>> due(DueTime until, const DueRow& cursor, std::size_t count);
  // Takes the key of such a row, and returns that of its record, if there is one.
  std::optional<Key> owner_of(const Key& stored);

  // ---- writing many side rows: fill a draft, offer it, and then pass it to write() -------------
  HeldRowsPtr begin_draft(const Key& key) { return copy_.table().branches().begin_draft(key); }
  // Call it when disk().takes_page(). The names have to ascend.
  std::optional<Error> append(HeldRows& draft, const std::vector<SideRow>&);
  // The others fetch the draft beforehand, since later writes would have to wait for that.
  void offer(const HeldRowsPtr& draft, Instant now);
  bool is_being_fetched(const HeldRowsPtr& draft, Instant now) const;

  // ---- requests --------------------------------------------------------------------------------
  // The write has committed when committed() reaches the result. Error: it is not written.
  Result<Sequence> write(Write, Instant now);
  // Tells whether states are refused, because this disk fails and too few others have synced.
  bool lacks_disks(Instant now) const;
  Round barrier(Instant now) { return outbox_.add_barrier(now); }
  // The next barrier also waits for this write, if its writer is still in the view.
  void expect(const Dot&);
  // Its end is an effect. False: it cannot begin.
  bool repair(const Key&, Instant now);
  // Returns the messages by which all members hear of the writes so far.
  std::vector<Send> announce_writes();
  void ask_for_status(const Member&);
  // A peer that has confirmed the result has heard all that this member has sent so far.
  Round ping() { return outbox_.ping(); }
  void require(const LostWrites& writes) { catch_up_.require(writes); }
  // A check has found the disk sound.
  void trust_disk() { corruption_.reset(); }
  std::unique_ptr<Spool> make_spool() { return disk_.make_spool(); }
  // Erases a page without tombstones. Returns true when the disk is as new, and this object is then
  // of no further use. REQUIRES: it has no peers.
  bool erase_some();
  // Blocks until the disk has attempted all writes.
  void flush() { disk_writes_.flush(); }
  void hurry() { disk_writes_.hurry(); }
  void pause_disk(bool is_paused) { disk_writes_.pause(is_paused); }

  // ---- inputs ----------------------------------------------------------------------------------
  void set_group(Group);
  // The member is active in its view, which has voters and begins with that epoch.
  void activated(Epoch);
  void connected(const Member&);
  void disconnected(const Member& member) { peers_.all.erase(member); }
  void received(const Member&, Message, Instant now);
  void written(const std::optional<DiskError>&, Instant now);
  // The horizon stands still while the member cannot acknowledge writes.
  enum class Serves : bool { no, yes };
  void tick(Instant now, Serves = Serves::yes);
  void before_change(LocalCopy::Observer observer) { copy_.before_change(std::move(observer)); }

  // ---- outputs ---------------------------------------------------------------------------------
  Effects step(Instant now);
  std::optional<Instant> next_timeout() const;

  const Limits& limits() const { return limits_; }
  const Header& header() const { return copy_.header(); }
  const Clock& clock() const { return copy_.clock(); }
  Dot next_dot() const { return {writer_, outbox_.last() + 1}; }
  const Outbox& outbox() const { return outbox_; }
  const GroupCommit& disk() const { return disk_writes_; }
  const CatchUp& catch_up() const { return catch_up_; }
  const Repairs& repairs() const { return repairs_; }
  const Peers& peers() const { return peers_; }
  // Tells whether all is here that the member had at its last Status.
  bool has_all_of(std::string_view member) const;
  // Tells whether all is synced here that the member had when it connected.
  bool has_copied_from(std::string_view member) const;
  // The disk seems corrupt beyond single records. The others are told that it fails.
  const std::optional<std::string>& corruption() const { return corruption_; }
  DiskState disk_state() const;

 private:
  template <class Work>
  std::optional<Error> attempt(Work);
  void handle(const Member&, Peer&, Status&, Instant now);
  void handle(const Member&, Peer&, Changes&, Instant now);
  void handle(const Member&, Peer&, const Ack&, Instant now);
  void handle(const Member&, Peer&, const Fetch&, Instant now);
  void handle(const Member&, Peer&, Page&, Instant now);
  void handle(const Member&, Peer&, const Repair&, Instant now);
  void handle(const Member&, Peer&, Copy&, Instant now);
  void handle(const Member&, Peer&, Offer&, Instant now);
  void handle(const Member&, Peer&, const FetchRows&, Instant now);
  void handle(const Member&, Peer&, Rows&, Instant now);
  void take_page(const Member&, Peer&, const Page&, const Fence&, Instant now);
  void take_arrival(const Member&, Peer&, const Arrivals::Arrival&, Instant now);
  void fetch_rows(const Member&, Peer&, Instant now);

  enum class Asks : bool { no, yes };
  void send_status(const Member&, Peer&, Asks);
  bool is_congested() const { return disk_writes_.is_behind_by(limits_.backlog_of_changes); }
  bool is_on_its_way(const Dot&) const;
  bool apply(const Change&);
  void replay_inboxes(const Clock& of_page);
  void apply_inboxes(Instant now);
  bool apply_inbox(Peer&, Instant now);
  void acknowledge(const Member&, Peer&, Instant now);
  bool may_be_late(const Peer&, const Change&) const;
  void move_horizon();

  const Writer writer_;
  const Limits limits_;
  Disk& disk_;
  Group group_;
  Peers peers_;
  LocalCopy copy_;
  GroupCommit disk_writes_;
  Outbox outbox_;
  CatchUp catch_up_;
  Repairs repairs_;

  Clock recent_;  // the writers that have been heard of in this view
  std::pair<CopyState, DiskState> announced_;
  bool is_hurried_ = false;
  std::int64_t ticks_ = 0, row_requests_ = 0;
  Instant stepped_at_{};
  Sequence written_at_tick_ = 0;
  std::optional<std::string> corruption_;
};

}  // namespace supervisorring::store
