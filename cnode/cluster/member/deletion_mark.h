// The mark in the record of a server that has no state. It is declared here because worker/ writes
// it, and storage/ looks for it so that a listing of ids has to read no other record.
#pragma once

#include <string_view>

namespace supervisorring {

inline constexpr const char* kDeletedMark = "$deleted";

// The user's data may have these bytes too, so only `false` is certain.
inline bool may_have_deleted_mark(std::string_view encoded) {
  return encoded.find(kDeletedMark) != std::string_view::npos;
}

}  // namespace supervisorring
