// Splicer: turns the successive records of one server into what it sends to the store. A large
// record that has changed little becomes a delta.
//
// docs/internals/splices.md has the protocol, and erl/server/supervisorring_splicer.erl is the same
// on a BEAM.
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
