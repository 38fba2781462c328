// Reads each kind of setting as people type it, for the flags and the library's options.
//
// A BEAM needs its settings before it has a port program, so erl/base/supervisorring_typed.erl has
// the same rules. The tests of both read test/compat/golden/typed_values.txt.
//
// White space, a byte order mark and one pair of quotes around a value are ignored. A boolean is
// true, yes, on or 1, or their opposites, and a flag takes one as in --sync=false. A blank value
// leaves the default of a setting, of a flag such as --exact=, and of an option of a supervisor,
// call or timer. A blank --allow or --operators is refused, and a blank supervisor or id never
// stands for all.
#pragma once

#include <chrono>
#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "otp/util/typed_text.h"

namespace supervisorring {

// Returns it in lower case, with dashes and without an atom's colon: `:Keep_All` is `keep-all`.
std::string typed_word(std::string_view);
// Takes decimal digits.
std::optional<std::int64_t> typed_number(std::string_view);
// Takes `5m`, `1.5s` or `1h30m`. A bare number counts in `unit`. Without one, it has to be 0.
std::optional<std::chrono::milliseconds> typed_time(std::string_view,
                                                    std::chrono::milliseconds unit = {});
// Splits each value at commas and white space.
std::vector<std::string> typed_list(const std::vector<std::string>&);

// Expands a leading `~`.
std::string intended_path(std::string_view);
// The same, unless a file has the literal name.
std::string typed_path(const std::string&);
// The same for paths with commas between them.
std::vector<std::string> typed_paths(const std::string&);

}  // namespace supervisorring
