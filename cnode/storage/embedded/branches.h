// Branches: the side rows of a Table's versions, and the two means of handling many in pages.
//
// No step reads, copies or erases more than a page of side rows (limits.h). The rows of a version
// lie in one *branch*, and the record's head has their size and digest.
//
// A *hold* reads a version's rows as they were, while writes go on. A row that changes meanwhile is
// first copied to a loose branch. Backups, the scrub and the source of a transfer use holds.
//
// A *draft* is a loose branch that is filled page by page, and that a version then takes over in
// one step. Restores, merges, long writes and the receiver of a transfer use drafts. A writer
// offers a draft to the other members before the write that takes it, so its later writes wait for
// no transfer.
//
// A deletion takes effect at once, and LooseBranches erases its rows later.
//
// Invariants:
//   - A branch belongs to at most one version, and a new one never gets the name of an old one.
//   - No row of a held branch is lost, even if its version is deleted.
//
// Reads throw DiskError. replace() changes nothing if it throws, and edit() does not throw.
#pragma once

#include <deque>
#include <map>
#include <memory>
#include <optional>
#include <set>
#include <string>
#include <vector>

#include "otp/util/shared_function.h"
#include "storage/embedded/side_table.h"

namespace supervisorring::store {

// A hold or a draft, which lasts as long as anybody has it. Only Branches changes it.
struct HeldRows {
  Key key;
  Branch branch;
  SideRows sum;
  std::optional<Branch> originals = {};  // of the rows that have changed
  bool lacks_original = false;           // It could not be read.
  bool is_deleted = false;               // No version continues the branch any more.

  // The rows before this name have been read in their order, or appended to a draft.
  std::string next = {};
  SideRows read_so_far = {};
};

// Which side rows come with a version that is loaded.
enum class Loads : std::uint8_t {
  eager_rows,  // all but the lazy ones, so the digest cannot show that one is missing
  few_rows,    // all, or a hold if they exceed Limits::few_row_bytes
  one_page,    // all, or a hold if they exceed a page
  all_rows,
};

// LooseBranches: erases the side rows that belong to no version, a page at a time.
//
// Invariant: such a branch has a marker, which is written in the transaction that makes it loose.
// So a kill leaves no rows behind.
class LooseBranches {
 public:
  LooseBranches(SideTable& rows, const Limits& limits) : rows_(rows), limits_(limits) {}

  void add(const Branch& branch) { rows_.put(marker_of(branch)); }
  void remove(const Branch& branch) { rows_.erase(marker_of(branch).id); }
  // Erases it at once if it fits into this step, and otherwise adds it.
  void discard(const Branch&);
  // A branch that was in use no longer is.
  void look_again() { next_.emplace(); }

  // Call it in each step. Returns true if it has erased a page. It throws DiskError.
  bool collect(const SharedFunction<bool(const Branch&)>& is_in_use);
  bool has_work() const { return next_ && rows_.is_written(last_page_); }

 private:
  // Returns true if no row is left.
  bool erase_some(const Branch&);

  SideTable& rows_;
  const Limits limits_;
  PageBudget budget_{limits_};                       // of this step
  std::optional<std::string> next_ = std::string();  // the first marker to look at
  Position last_page_ = Position::none;
};

class Branches {
 public:
  Branches(SideTable& rows, const Limits& limits)
      : rows_(rows), limits_(limits), loose_(rows, limits) {}

  // ---- the current rows. A damaged one is an error, and marks its branch -----------------------
  std::optional<SideRow> find(const Branch&, const std::string& name);
  std::vector<SideRow> read(const Branch&, const RowRange&);
  SideRows after_edits(const Key&, SideRows, const SideRowEdits&);

  // ---- the same without that error -------------------------------------------------------------
  // It marks a damaged version.
  void load(const Key&, Version&, Loads);
  // Returns the edits that give these rows their values, unless they are damaged or too large.
  std::optional<SideRowEdits> edits_to(const Branch&, const std::set<std::string>& names);
  RowsPage read_intact(const Branch&, const RowsWanted&);
  bool is_damaged(const SideRows& rows) const {
    return damaged_.contains(branch_name(rows.branch));
  }
  // Returns the key of the record whose rows are stored under this one, if there still is one.
  std::optional<Key> owner_of(const Key& stored);

  // ---- writing ---------------------------------------------------------------------------------
  Dot new_branch() { return {Writer::none, static_cast<Sequence>(rows_.advance())}; }
  // Stores the rows that come with the versions, and drops the branches that none continues.
  void replace(const Record& old, Record&);
  // REQUIRES: it directly follows the replace() that has brought the version with these edits.
  void edit(const Branch&, const SideRowEdits&);

  // ---- holds and drafts ------------------------------------------------------------------------
  HeldRowsPtr hold(const Key&, const SideRows&);
  // If the pages are read in their order, the last one is an error where a row was missing.
  RowsPage read(HeldRows&, const RowsWanted&);
  HeldRowsPtr begin_draft(const Key&);
  // The names have to ascend. REQUIRES: no version has taken the draft.
  void append(HeldRows& draft, const std::vector<SideRow>&);
  // Returns the number of appended pages that wait for the disk.
  std::size_t unwritten_pages() const;
  // Throws unless it is of this table, which may have been replaced since.
  void check_own(const HeldRows&) const;

  // ---- housekeeping ----------------------------------------------------------------------------
  // Call it in each step. Returns true if it has erased a page of loose rows.
  bool collect(const SharedFunction<RecordPtr(const Key&)>& record_of);
  bool has_garbage() const { return loose_.has_work(); }
  // Finds the holds and drafts that have ended.
  void tick();

 private:
  std::vector<HeldRowsPtr> holds_of(const Branch&) const;
  SideRow opened(const StoredSideRow&);
  [[noreturn]] void fail_as_damaged(const std::string& branch);
  std::vector<Branch> dropped_by(const Record& old, const Record&);
  void drop(const Branch&);
  void place(const Key&, SideRows&);
  void keep_original(const HeldRowsPtr&, const std::string& name);
  void restore_originals(const HeldRows&, RowsWanted, SideTable::Slice&);

  SideTable& rows_;
  const Limits limits_;
  LooseBranches loose_;
  // These are by the names of branches. A hold also stands under that of its originals.
  std::multimap<std::string, std::weak_ptr<HeldRows>> holds_;
  std::set<std::string> damaged_;
  std::deque<Position> appended_;
  bool has_collection_failed_ = false;
};

}  // namespace supervisorring::store
