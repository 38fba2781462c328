#include "program/system/suspended_frees.h"

#include <gtest/gtest.h>
#include <malloc.h>

#include <string>

namespace supervisorring::os {
namespace {

// A sanitizer has an allocator of its own.
#if defined(__GLIBC__) && !defined(__SANITIZE_ADDRESS__) && !defined(__SANITIZE_THREAD__)
std::size_t mapped_after_a_large_string() {
  EXPECT_TRUE(std::string(std::size_t{64} << 20, 'x').ends_with('x'));
  return ::mallinfo2().hblkhd;
}

TEST(SuspendedFrees, HoldForTheStandardLibraryTooAndThenEnd) {
  const std::size_t before = mapped_after_a_large_string();
  {
    const SuspendedFrees suspended;
    EXPECT_GE(mapped_after_a_large_string(), before + (std::size_t{64} << 20));
  }
  const std::size_t after = ::mallinfo2().hblkhd;
  EXPECT_EQ(mapped_after_a_large_string(), after);
}
#endif

}  // namespace
}  // namespace supervisorring::os
