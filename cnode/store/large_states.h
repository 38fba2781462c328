// The stubs of large states (replica/large_values.h): {Epoch, Number, {Bytes, Hash}}.
//
// versions.h reads a stub as it reads the version itself, so no decision needs the disk.
#pragma once

#include <optional>

#include "supervisorring/term.h"

namespace supervisorring {

// A smaller state takes little more memory than its stub and its key.
inline constexpr std::size_t kMaxStateInMemory = 256;

std::optional<Term> stub_of_saved(const Term& value);
std::size_t size_behind_stub(const Term& value);  // 0 if it is no stub

}  // namespace supervisorring
