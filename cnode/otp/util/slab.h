// Slab: records of one kind, close to each other in memory, each found by its number.
//
// add() gives the number, and remove() frees it for another record. A record never moves. Memory
// comes in chunks, each as large as all before it together, and goes back with the last record.
// The slab does not know which numbers are in use: its owner removes them all before it ends.
#pragma once

#include <bit>
#include <cstddef>
#include <cstdint>
#include <memory>
#include <new>
#include <utility>
#include <vector>

#include "otp/util/check.h"

namespace supervisorring {

template <class T>
class Slab {
 public:
  Slab() = default;
  Slab(const Slab&) = delete;
  Slab& operator=(const Slab&) = delete;
  ~Slab() {
    detail::require(size_ == 0, "Slab: destroyed with records in it",
                    static_cast<long long>(size_));
  }

  template <class... Arguments>
  std::uint32_t add(Arguments&&... arguments) {
    const bool reuse = free_ != kNone;
    const std::uint32_t number = reuse ? free_ : used_;
    if (!reuse && chunk_of(number) == chunks_.size())
      chunks_.push_back(
          std::make_unique_for_overwrite<std::byte[]>(length_of(chunks_.size()) * sizeof(Place)));
    Place& place = at(number);
    if (reuse) free_ = place.next_free;
    else ++used_;
    ::new (static_cast<void*>(&place)) T(std::forward<Arguments>(arguments)...);
    ++size_;
    return number;
  }
  void remove(std::uint32_t number) {
    std::destroy_at(&(*this)[number]);
    if (--size_ == 0) {
      chunks_.clear();
      chunks_.shrink_to_fit();
      used_ = 0;
      free_ = kNone;
      return;
    }
    at(number).next_free = std::exchange(free_, number);
  }
  T& operator[](std::uint32_t number) { return *std::launder(reinterpret_cast<T*>(&at(number))); }
  const T& operator[](std::uint32_t number) const {
    return *std::launder(reinterpret_cast<const T*>(&at(number)));
  }
  std::size_t size() const { return size_; }

 private:
  static constexpr std::uint32_t kNone = 0xFFFF'FFFF;
  static constexpr unsigned kFirstBits = 3;
  union Place {
    std::uint32_t next_free;
    alignas(T) std::byte bytes[sizeof(T)];
  };
  static_assert(alignof(Place) <= __STDCPP_DEFAULT_NEW_ALIGNMENT__);

  // Chunks of 8, 8, 16, 32, ... places.
  static std::size_t chunk_of(std::uint32_t number) {
    return number >> kFirstBits == 0
               ? 0
               : static_cast<std::size_t>(std::bit_width(number)) - kFirstBits;
  }
  static std::size_t length_of(std::size_t chunk) {
    return std::size_t{1} << (kFirstBits + (chunk == 0 ? 0 : chunk - 1));
  }
  static std::size_t start_of(std::size_t chunk) { return chunk == 0 ? 0 : length_of(chunk); }
  Place& at(std::uint32_t number) const {
    const std::size_t chunk = chunk_of(number);
    return reinterpret_cast<Place*>(chunks_[chunk].get())[number - start_of(chunk)];
  }

  // These are bytes, so that all slabs share one instantiation of the vector.
  std::vector<std::unique_ptr<std::byte[]>> chunks_;
  std::uint32_t used_ = 0;      // numbers given for the first time
  std::uint32_t free_ = kNone;  // the number that is given next; the others follow in next_free
  std::size_t size_ = 0;
};

}  // namespace supervisorring
