// The phrases that the verdict, the commands and the dashboard share.
#pragma once

#include <cstdint>
#include <string>
#include <string_view>
#include <vector>

#include "supervisorring/term.h"

namespace supervisorring::phrase {

// "1,234 children"
std::string count(std::int64_t number, std::string_view one, std::string_view several);
// "a, b, c, d, e and 3 more"
std::string names(const std::vector<std::string>&);
// "2027-01-04T18:30:00Z"
std::string utc(std::int64_t since_1970_ms);
// Returns `ringnode` with these arguments, quoted for a shell.
std::string command(const std::vector<std::string>& arguments);
// Describes a load of placement/stats/server_loads.h.
std::string load(const Term&);

}  // namespace supervisorring::phrase
