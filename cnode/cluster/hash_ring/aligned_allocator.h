// An allocator for large arrays of an over-aligned type that are replaced often.
//
// std::allocator would call aligned_alloc(). In glibc 2.36 that needs a free block of the size plus
// the alignment, and gives the excess to small allocations. A freed array is then too short for the
// next one of its size, so the heap can grow by one array with each replacement. This allocator
// keeps the excess, which makes a freed block fit again.
#pragma once

#include <cstddef>
#include <cstdint>
#include <new>

namespace supervisorring {

template <typename T>
struct AlignedAllocator {
  using value_type = T;

  // The byte before the array holds its offset in the block.
  T* allocate(std::size_t count) {
    static_assert(alignof(T) <= UINT8_MAX);
    auto* block = static_cast<std::uint8_t*>(::operator new(count * sizeof(T) + alignof(T)));
    const std::size_t offset = alignof(T) - reinterpret_cast<std::uintptr_t>(block) % alignof(T);
    block[offset - 1] = static_cast<std::uint8_t>(offset);
    return reinterpret_cast<T*>(block + offset);
  }

  void deallocate(T* array, std::size_t /*count*/) {
    auto* bytes = reinterpret_cast<std::uint8_t*>(array);
    ::operator delete(bytes - bytes[-1]);
  }

  bool operator==(const AlignedAllocator&) const = default;
};

}  // namespace supervisorring
