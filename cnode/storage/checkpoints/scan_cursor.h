// The limits and the cursor of a scan that reads the embedded store page by page.
#pragma once

#include <optional>

#include "storage/interface/types.h"
#include "supervisorring/term.h"
#include "supervisorring/time.h"

namespace supervisorring {

inline constexpr std::size_t kScannedRecords = 2'000;
// It is below the timeouts of those who ask.
inline constexpr Duration kScanPatience = std::chrono::seconds(3);

// A cursor is `start`, or the next key. Any member can go on from it.
inline Term cursor_at(const store::Key& key) { return tuple(binary(key.name), binary(key.part)); }

inline std::optional<store::Key> key_at(const Term& cursor) {
  if (cursor.is_atom("start")) return store::Key{};
  if (!cursor.is_tuple(2) || !cursor[0].is_binary() || !cursor[1].is_binary()) return std::nullopt;
  return store::Key{std::string(cursor[0].bytes()), std::string(cursor[1].bytes())};
}

}  // namespace supervisorring
