// Record: what a replica has of one key. It is a multi-value register with dotted versions.
//
// A version that a replica has seen and does not have was replaced or deleted. A replica has seen
// what its own clock covers, or the record's. So two records can be merged one at a time, and a
// transfer may be interrupted anywhere. These are pure functions.
//
// Under `quorum` the version with the highest epoch counts. Under `keep_all` a write replaces only
// the versions on which its instance is based, so diverged ones stay until they are merged. A
// deletion under `quorum` and `restore --overwrite` raise the record's floor.
//
// A change carries only the side rows that it edits, and applies only to its base version. A
// replica without that version fetches the record.
#pragma once

#include "otp/util/shared_function.h"
#include "storage/embedded/clock.h"
#include "storage/embedded/limits.h"
#include "storage/interface/types.h"

namespace supervisorring::store {

struct HeldRows;  // branches.h
using HeldRowsPtr = std::shared_ptr<HeldRows>;

// Asks for the first page of a range of side rows. An empty `end` is no bound.
struct RowsWanted {
  std::string from = {}, end = {};
  std::size_t growth = 1;
};

// Stands for the side rows of a version that is transferred without them.
struct RowsApart {
  std::optional<SideRowEdits> patch = {};  // It may turn the receiver's rows into these.
  HeldRowsPtr held = {};                   // The source has a hold, and the receiver a draft.

  // These are the receiver's.
  std::optional<Dot> onto = {};  // After the patch, this branch has the rows.
  bool is_compared = false;      // A comparison of all rows has found no patch.
};

// The side rows of one version.
struct SideRows {
  std::size_t bytes = 0;
  std::uint64_t digest = 0;  // the sum of their checksums
  Dot branch;                // they are stored under this name, which differs between replicas
  // A record that is loaded or transferred has one of these.
  std::shared_ptr<const std::vector<SideRow>> all;
  std::shared_ptr<RowsApart> apart;

  bool exist() const { return bytes > 0; }
  bool are_here() const { return !exist() || all || (apart && apart->onto); }
  bool equals(const SideRows& other) const {
    return bytes == other.bytes && digest == other.digest;
  }
  void add(const SideRow&);
  void remove(const SideRow&);
  bool match(const std::vector<SideRow>&) const;
};

struct Version {
  Dot dot;
  Epoch epoch = Epoch::none;
  std::int64_t number = 0;     // it grows with each write, and a claim keeps it
  std::optional<Value> value;  // none for a mere claim
  SideRows side_rows;
  bool damaged = false;      // this replica lacks its value or its side rows
  bool is_unmarked = false;  // Its stored head says that its large value has no mark of deletion.

  bool is_loaded() const { return !damaged && (!value || value->bytes) && side_rows.are_here(); }
};
using Versions = std::vector<Version>;

// Counts the changes of one replica's table.
enum class Position : std::int64_t { none = 0 };
constexpr Position operator+(Position position, std::int64_t more) {
  return Position{static_cast<std::int64_t>(position) + more};
}
constexpr std::int64_t operator-(Position a, Position b) {
  return static_cast<std::int64_t>(a) - static_cast<std::int64_t>(b);
}

struct Record {
  Key key;
  Versions versions;          // by dot. Several are concurrent, and none make a tombstone
  Clock seen;                 // the changes of this key, except for those behind the horizon
  Epoch floor = Epoch::none;  // versions of lower epochs are void, even if they were never seen
  bool lost = false;          // only its key is known, and `seen` is an upper bound or empty
  Position position = Position::none;  // of its last change here

  const Version* find(const Dot&) const;
  bool is_damaged() const;
  bool is_absent() const { return versions.empty() && seen.empty() && !lost; }
  std::size_t value_bytes() const;
  std::size_t loaded_bytes() const;  // roughly what it takes in memory or in a message
  // Counts a loaded record. Rows that have yet to be read take the rest of the page.
  void spend(PageBudget&) const;
};
using RecordPtr = std::shared_ptr<const Record>;

// As the base of a change, this stands for a draft that its writer has offered. No version has this
// dot, so a replica without the draft fetches the record.
inline constexpr Dot kOfferedDraft{};

// One write. It is applied in its writer's order, and after the versions that it replaces.
struct Change {
  Dot dot;
  Key key;
  std::vector<Dot> replaces;
  Epoch floor = Epoch::none;
  std::optional<Version> version;  // none for a deletion
  // The version has the side rows of this one, which it replaces, after `edits`.
  std::optional<Dot> base;
  bool keeps_value = false;  // it also has the value of `base`, which is therefore not sent
  SideRowEdits edits;

  std::size_t size() const;
};

using HasSeen = SharedFunction<bool(const Dot&)>;

// Merges the record of a replica that has `their_clock`. Returns false if `mine` stays as it is.
// REQUIRES: neither record is lost.
bool merge(Record& mine, const HasSeen& by_me, const Record& theirs, const Clock& their_clock);
// Sorts the versions, and drops those below the floor.
void normalize(Record&);

}  // namespace supervisorring::store
