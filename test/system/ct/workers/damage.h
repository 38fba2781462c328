// Faults as real programs have them. Each function ends its process.
#pragma once

#include <cstdlib>
#include <cstring>
#include <string>

// NOLINTBEGIN: all of this is wrong on purpose
namespace damage {

// The return address then points nowhere, so no unwinder gets past this frame.
[[gnu::noinline]] inline int overrun_stack(std::size_t bytes) {
  char buffer[16];
  char* volatile into = buffer;
  const volatile std::size_t size = bytes;
  std::memset(into, 'A', size);
  return buffer[0];
}

[[gnu::noinline]] inline int call_wild_pointer() {
  int (*volatile function)() = reinterpret_cast<int (*)()>(0x4141414141);
  return function() + 1;
}

// glibc notices it while it holds the lock of the heap.
[[gnu::noinline]] inline void overrun_heap() {
  char* volatile blocks[3];
  for (auto& block : blocks) block = static_cast<char*>(std::malloc(5000));
  std::free(blocks[1]);
  const volatile std::size_t size = 5100;
  std::memset(blocks[0], 'x', size);
  std::free(blocks[0]);
  blocks[1] = static_cast<char*>(std::malloc(7000));
  std::free(blocks[2]);
  std::abort();
}

// So large a block goes back to the kernel at once.
[[gnu::noinline]] inline int use_after_free() {
  char* volatile block = static_cast<char*>(std::malloc(std::size_t{256} << 20));
  std::free(block);
  return static_cast<volatile char*>(block)[std::size_t{100} << 20];
}

[[gnu::noinline]] inline void free_twice() {
  void* volatile block = std::malloc(40);
  std::free(block);
  std::free(block);
  std::abort();
}

// Does nothing for any other name.
inline void by_name(const std::string& name) {
  if (name == "overrun_stack") overrun_stack(256);
  if (name == "overrun_whole_stack") overrun_stack(1'000'000);
  if (name == "wild_pointer") call_wild_pointer();
  if (name == "overrun_heap") overrun_heap();
  if (name == "use_after_free") use_after_free();
  if (name == "free_twice") free_twice();
}

}  // namespace damage
// NOLINTEND
