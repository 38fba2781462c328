// The stored format: how records, side rows and the header become the rows of a Disk.
//
// The head of a row has the record without its values, sealed with a checksum that also covers the
// key. The body has the values, whose checksums are in the head.
#pragma once

#include "storage/embedded/disk.h"
#include "storage/embedded/history.h"

namespace supervisorring::store {

// How much of the ring's data a replica has.
enum class CopyState : std::uint8_t {
  empty,    // it is new, and may found a store
  partial,  // its first copy is unfinished, or its file was damaged. It serves nothing
  whole,    // it has all that its clock covers
};

// A comparison of all keys with another replica. It can be resumed with any source.
struct Snapshot {
  Key next;
  Clock base;  // the keys before `next` have all that this covers
  std::size_t records = 0;
};

// What a replica knows from the last view with voters in which it was active.
struct Fence {
  Writer ring = Writer::none;  // Replicas that were active in one view have the same.
  Epoch epoch = Epoch::none;   // The replica has every write of that ring that committed below it.
};

// It is written in the same transaction as the records that it describes.
struct Header {
  CopyState copy_state = CopyState::empty;
  Clock clock;
  History history;
  std::int64_t ticks_since_aging = 0;
  std::optional<Snapshot> snapshot;
  Epoch highest_epoch = Epoch::none;
  Epoch highest_floor = Epoch::none;
  std::size_t records = 0, bytes = 0;  // without tombstones
  bool has_had_side_rows = false;
  Fence fence;
};

// Departed writers stand only at the beginning of the bytes, which seldom changes.
std::string encode_header(const Header&);
std::optional<Header> decode_header(std::string_view);

// REQUIRES: the values that are not damaged are loaded.
Row to_row(const Record&);
// The record is lost if the head is damaged.
Record from_row(Row);
// Loads the values, and marks the versions whose values are damaged.
void attach_body(Record&, const std::shared_ptr<const std::string>& body);

// Each side row repeats its key, so a longer one is replaced by an alias, which is its SHA-256.
inline constexpr std::size_t kMaxRepeatedKey = 256;
inline bool needs_alias(const Key& key) {
  return key.name.size() + key.part.size() > kMaxRepeatedKey;
}
Key key_of_side_rows(const Key&);
// No record has an empty name.
inline bool is_alias(const Key& stored) { return stored.name.empty() && !stored.part.empty(); }
// This row leads from the alias back to the key. It is in no branch.
StoredSideRow alias_row(const Key&);
std::optional<Key> key_named_by(const StoredSideRow&);

std::string branch_name(const Dot&);

// Where the side rows of one version are stored.
struct Branch {
  Key key;
  std::string name;

  static Branch of(const Key& key, const Dot& dot) {
    return {key_of_side_rows(key), branch_name(dot)};
  }
  SideRowId id_of(std::string row) const { return {key, name, std::move(row)}; }
};

StoredSideRow to_stored(const Branch&, const SideRow&);
std::optional<SideRow> from_stored(const StoredSideRow&);  // nullopt: it is damaged

// The markers of the branches that belong to no version are side rows of the empty key.
inline Branch markers() { return {{}, "loose"}; }
StoredSideRow marker_of(const Branch&);
std::optional<Branch> branch_marked_by(const StoredSideRow&);

}  // namespace supervisorring::store
