// The commit index of a quorum, from the progress of each replica.
#pragma once

#include <algorithm>
#include <cstdint>
#include <functional>
#include <vector>

namespace supervisorring {

// Returns the highest number that `count` of them reach, or all if there are fewer. A count of 0
// sets no limit. It reorders `numbers`. REQUIRES: there is a number, unless `count` is 0.
inline std::int64_t reached_by(std::size_t count, std::vector<std::int64_t>& numbers) {
  if (count == 0) return INT64_MAX;
  std::ranges::sort(numbers, std::greater());
  return numbers[std::min(count, numbers.size()) - 1];
}

}  // namespace supervisorring
