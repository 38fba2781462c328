// Splicer: turns the successive records of one server into what it sends to the store. A large
// record that has changed little becomes a delta. Checkpoints are always saved whole.
// erl/server/supervisorring_write.erl is the same on a BEAM.
//
// It compares each encoded record with the previous one. A delta consists of ranges of the old
// record and new bytes (otp/util/delta.h), so it stays small when changes lie far apart or shift
// the rest. A save has one of three forms:
//
//   Record                 It is small, is the instance's first, or has changed much.
//   {base, Record}         It has changed little, and the splicer has no head.
//   {splice, Head, Delta}  It has changed little since the save that returned Head.
//
// docs/internals/protocol.md has the answers. After `needs_whole`, the splicer repeats the write as
// a base. After four records in a row that have changed much, it compares only every sixteenth.
#pragma once

#include <cstddef>
#include <cstdint>
#include <optional>

#include "cluster/member/server_write.h"
#include "cluster/member/store_result.h"

namespace supervisorring {

class Splicer {
 public:
  // Below this size, the bytes are a small part of what a save costs.
  static constexpr std::size_t kLeastBytes = 8192;

  // `record` is a binary. REQUIRES: no write is open.
  ServerWrite::Record save(const Term& record);
  // Takes the store's answer. Returns the whole record if the write has to be sent again as that.
  std::optional<ServerWrite::Base> written(const StoreResult&);

 private:
  Term record_, head_;        // Each is [] if there is none to build on.
  std::uint32_t misses_ = 0;  // So many records in a row had no delta.
};

}  // namespace supervisorring
