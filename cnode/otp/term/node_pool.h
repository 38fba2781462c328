// Memory of small term nodes: a stock of free blocks in each thread, and one that all share.
//
// take_block() and give_block() are for blocks of up to kMostBytes. A message is often made on one
// thread and freed on another. malloc pays for that with locks; a stock hands over kBatch blocks at
// once. A full stock gives its blocks back to the system.
//
// With a sanitizer every block comes from operator new, so that a use after the end is seen.
#pragma once

#include <cstddef>
#include <cstdint>

namespace supervisorring::detail {

inline constexpr std::size_t kStep = 16;
inline constexpr std::size_t kMostBytes = 128;
// Sizes are counted in steps; a size of 0 is not used.
inline constexpr std::size_t kBlockSizes = kMostBytes / kStep + 1;
// A thread keeps at most two batches of each size, and all threads together kSharedBatches.
inline constexpr std::uint32_t kBatch = 256;
inline constexpr std::uint32_t kSharedBatches = 16;

// Blocks of one size that this thread has in stock.
struct Stock {
  void* first = nullptr;  // a block's first word is the next block
  // How many more fit. 0 until the first block is given back, and when the thread ends.
  std::uint32_t room = 0;
};
extern thread_local constinit Stock stocks[kBlockSizes];

// When the stock is empty, or full.
void* block_from_elsewhere(std::size_t steps);
void block_to_elsewhere(void* block, std::size_t steps) noexcept;

inline constexpr std::size_t steps_of(std::size_t bytes) { return (bytes + kStep - 1) / kStep; }

// REQUIRES: 0 < steps < kBlockSizes
inline void* take_block(std::size_t steps) {
  Stock& stock = stocks[steps];
  if (stock.first == nullptr) [[unlikely]]
    return block_from_elsewhere(steps);
  void* const block = stock.first;
  stock.first = *static_cast<void**>(block);
  ++stock.room;
  return block;
}
inline void give_block(void* block, std::size_t steps) noexcept {
  Stock& stock = stocks[steps];
  if (stock.room == 0) [[unlikely]]
    return block_to_elsewhere(block, steps);
  *static_cast<void**>(block) = stock.first;
  stock.first = block;
  --stock.room;
}

}  // namespace supervisorring::detail
