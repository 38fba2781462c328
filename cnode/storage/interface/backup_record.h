// The records of a backup, which are the same for every backend.
//
//   version 2   {state, Key, Bytes, [SideRow], Checksum} | {child, Supervisor, Id, Bytes, Checksum}
//   version 1   {state, Key, State} | {child, Supervisor, Id, Spec}
//   an import   {state, Key, Bytes, [SideRow]}, since a BEAM cannot compute the checksum
//
// Key is as in storage/interface/keys.h. A state stays the bytes that its owner has encoded, and
// the checksum is derived from the one that the owner has computed.
#pragma once

#include <cstdint>
#include <optional>
#include <vector>

#include "cluster/gossip/ring_view.h"
#include "cluster/member/current_view.h"
#include "cluster/member/store_result.h"
#include "storage/interface/keys.h"
#include "storage/interface/types.h"
#include "supervisorring/result.h"
#include "supervisorring/term.h"

namespace supervisorring {

struct BackupRecord {
  // No file has `no_state`. Importing it removes the state and its side rows.
  enum class Kind : std::uint8_t { state, spec, no_state };
  Kind kind = Kind::state;
  ChildKey child;
  Term part;
  store::Value value;  // in the external term format
  std::vector<store::SideRow> side_rows = {};

  store::Key key() const { return {stored_name(child), stored_part(part)}; }
};

// The side rows of a large record may take longer to import than an ordinary write is given.
bool is_large(const BackupRecord&);
inline constexpr Duration kLargeImportTimeout = std::chrono::minutes(2);

// Returns it in the current version.
Term to_term(const BackupRecord&);
// Reads any version, and verifies the checksum.
Result<BackupRecord> read_backup_record(const Term&);

inline StoreResult import_has_ended() {
  return StoreResult::permanent("the import of a state with many rows was interrupted");
}

// Returns an error unless the member is in a view.
std::optional<StoreResult> why_no_backup(const RingView&, const CurrentView&);

}  // namespace supervisorring
