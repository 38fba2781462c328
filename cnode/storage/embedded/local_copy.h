// LocalCopy: one replica's data, and what changes and pages do to it. It knows no peers.
//
// A fenced member may return with unacknowledged writes when the tombstones that void them are
// gone. So a replica stores its *fence*: the ring and the first epoch of the last view with voters
// in which it was active. When it compares keys with a replica of that ring that is behind its
// horizon, it treats each key that it lacks as having that epoch as its floor. Whichever of the two
// finds a version below it writes a deletion. Nothing is deleted if each is behind the other's
// horizon, because both have then served.
//
// Every read verifies its checksums. A background *scrub* reads all records after a start and
// whenever the horizon moves. Only the scrub notices a missing side row of a server that has lazy
// ones.
//
// Invariants:
//   - If the clock covers a change, then the record of its key reflects it.
//   - The clock takes over that of a source only with the last page.
//   - A damaged record is never taken for an absent one, and no change is applied on top of it.
//
// Every function may throw DiskError, and leaves the invariants intact if it does.
#pragma once

#include <utility>

#include "otp/util/shared_function.h"
#include "storage/embedded/edit_log.h"
#include "storage/embedded/messages.h"
#include "storage/embedded/table.h"

namespace supervisorring::store {

// What the holder of a key asks for.
struct Write {
  struct State {
    Epoch epoch = Epoch::none;
    std::int64_t number = 0;
    std::optional<Value> value;
  };
  Key key;
  std::optional<State> state;                // none: a deletion
  std::optional<std::vector<Dot>> replaces;  // none: all versions
  Epoch floor = Epoch::none;
  std::optional<Dot> base;  // the replaced version whose side rows stay
  SideRowEdits edits;
  bool needs_sync = false;  // Even without `sync`, it commits only on the disks of a quorum.
  HeldRowsPtr draft;        // It has all side rows, in place of `base` and `edits`.
};

// The side rows of a received version that have to be fetched before it can be taken.
struct MissingRows {
  Key key;
  SideRows* rows;
  std::optional<Dot> similar;  // a branch here that may have many of them
  bool may_patch = false;      // The version replaces that of this branch.
};

class LocalCopy {
 public:
  LocalCopy(Disk& disk, const Limits& limits) : table_(disk, limits), limits_(limits) {}

  Table& table() { return table_; }
  const Table& table() const { return table_; }
  const Header& header() const { return table_.header(); }
  const Clock& clock() const { return header().clock; }

  // Returns the record with the values and side rows of the versions that `known` does not cover.
  Record inspect(const Record&, const Clock& known = {}, Loads = Loads::one_page);
  // The same, and damage makes it a suspect. So it does for the next function.
  Record load(const Record&, const Clock& known = {}, Loads = Loads::one_page);
  RowsPage read(HeldRows&, const RowsWanted&);

  // ---- changes ---------------------------------------------------------------------------------
  // Applies a write of this member. Error: nothing has changed. REQUIRES: it is not partial.
  Result<Change> write(const Dot&, Write);
  // Tells whether the changes that have to precede it are here.
  bool is_ready(const Change&) const;
  // False: the whole record is needed instead. REQUIRES: it is its writer's next change.
  bool apply(const Change&);
  // Keeps a draft for the change that will take it.
  void keep_offered(HeldRowsPtr draft);

  // The observer sees each record just before it is replaced, and may load it.
  using Observer = SharedFunction<void(const Record&)>;
  void before_change(Observer observer) { before_change_ = std::move(observer); }

  // ---- catching up -----------------------------------------------------------------------------
  Page page_for(const Fetch&);
  // Finds a branch for each version whose rows are apart and needed, and returns the first that has
  // none. A version that is taken without one is damaged. REQUIRES: take() follows at once.
  std::optional<MissingRows> place_rows(Record& theirs, const Clock& their_clock);
  // Returns the branch of some version of that key.
  std::optional<Dot> any_branch_of(const Key&);
  // False: it does not continue the snapshot, and was ignored.
  bool take(const Page&, const Fence& of_source);
  bool continues_snapshot(const Page&) const;
  // Advances the base of the unfinished snapshot by a change, and returns false if it cannot.
  // REQUIRES: the snapshot's next page covers the change, and is taken next.
  bool replay(const Change&);
  // Tells whether the changes of that writer are here up to this one, in the keys copied so far.
  bool has_reached(const Dot&) const;
  // Tells whether the tombstones may be gone that would void the late writes of that replica.
  bool has_left_behind(const Fence&, const Clock&) const;
  // Returns the deletions of such writes, which take() has found here or in its page.
  std::vector<Write> take_late_writes() { return std::exchange(late_writes_, {}); }
  // Returns false if this record has to wait for a later copy.
  bool take(const Copy&);

  // ---- housekeeping ----------------------------------------------------------------------------
  // Checks the next records for damage, and drops the tombstones behind the horizon. A pass begins
  // at the start, and after each age().
  void scrub();
  void age();
  // Ends the drafts and holds that nobody needs any more.
  void tick();
  // Forgets the clock and some records. The copy is partial until it is empty.
  void erase_page();
  // Moves the horizon past these changes, so that records and the history drop their writers.
  void retire(const Clock& changes) { table_.change_header().history.raise_horizon(changes); }

  // Returns the keys that have changed, other than by write().
  std::vector<Key> take_changed() { return std::exchange(changed_, {}); }
  // Returns the keys that were found damaged.
  std::vector<Key> take_suspects() { return std::exchange(suspects_, {}); }

 private:
  // A version below this epoch is void if its key is absent here, or at the source.
  struct AbsentFloors {
    Epoch here, there;
  };

  struct Offered {
    HeldRowsPtr draft;
    std::int64_t ticks_left;
  };

  std::optional<SideRowEdits> patch_for(const Key&, const Version&, const Clock& known);
  bool leads_to(const Key&, const SideRows& from, const SideRowEdits&, const SideRows& to);
  HeldRowsPtr take_offered(const Key&, const SideRows&);
  bool mend_later_versions(Record&, const Copy&);
  bool scrub_rows();
  AbsentFloors absent_floors(const Page&, const Fence& of_source) const;
  bool has_seen(const Key&, const Dot&) const;
  Clock needed_by(const Record& lost) const;
  bool is_forgettable(const Dot&) const;
  bool apply_to(const Record& old, const Change&);
  bool change_record(const Record& old, const Change&);
  bool inherit(const Record& old, const Version& base, const Change&, Version&);
  void put(const Record& old, Record);
  void merge_into(const Record& old, const Record& theirs, const Clock& their_clock,
                  AbsentFloors = {});
  void fill_snapshot(Page&, const Fetch&);
  void fill_delta(Page&, const Fetch&, Position start);
  void take_snapshot(const Page&, AbsentFloors);
  void adopt(const Clock&);

  Table table_;
  const Limits limits_;
  EditLog edit_log_{limits_};
  std::vector<Offered> offered_;
  std::optional<Key> scrub_from_ = Key{};
  std::vector<HeldRowsPtr> scrubbed_rows_;
  std::size_t new_tombstones_ = 0;
  std::vector<Key> changed_;
  std::vector<Key> suspects_;
  std::vector<Write> late_writes_;
  Observer before_change_;
};

}  // namespace supervisorring::store
