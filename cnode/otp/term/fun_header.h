// Reads the external bytes of a closure (NEW_FUN_EXT, FUN_EXT) without decoding its free variables,
// and those of a native record.
#pragma once

#include "supervisorring/term.h"

namespace supervisorring::detail {

struct FunHeader {
  std::string_view module;  // as written: Latin-1 or UTF-8 bytes
  std::uint32_t index = 0;  // NEW_FUN_EXT: OldIndex
  std::uint32_t uniq = 0;   // NEW_FUN_EXT: OldUniq
  std::uint32_t free_count = 0;
  bool readable = false;  // false for bytes that are no closure
};

FunHeader read_fun_header(BytesView external) noexcept;

// The module and name of a native record (RECORD_EXT), as written.
std::pair<std::string_view, std::string_view> read_record_name(BytesView external) noexcept;

// By module, index, uniq and number of free variables, as OTP does. The free variables themselves
// are compared by their bytes; OTP compares them as terms.
int compare_closures(BytesView a, BytesView b) noexcept;

}  // namespace supervisorring::detail
