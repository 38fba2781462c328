#include "placement/owners/child_faults.h"

#include <gtest/gtest.h>

#include <fstream>
#include <iterator>

#include "test_paths.h"

namespace supervisorring {
namespace {

// It was written by a C node whose child had faulted, and holds the store's record as it is.
TEST(CrashFile, OfVersion1Loads) {
  std::ifstream file(test_paths::golden("store-1/crash"), std::ios::binary);
  const Bytes content(std::istreambuf_iterator<char>(file), {});
  const auto faults = read_crash_file(content);
  ASSERT_TRUE(faults) << faults.error();
  ASSERT_EQ(faults->size(), 1U);
  const ChildFault& fault = faults->front();
  EXPECT_EQ(fault.child.supervisor, atom("workers"));
  EXPECT_EQ(fault.child.id, atom("bad"));
  EXPECT_EQ(fault.kind, ChildFault::Kind::killed_in_first_start);
  EXPECT_TRUE(fault.text.starts_with("SIGSEGV in init on ")) << fault.text;
  EXPECT_EQ(write_crash_file(*faults), content);
  for (std::size_t size = 0; size < content.size(); ++size)
    EXPECT_FALSE(read_crash_file(content.substr(0, size)));
}

}  // namespace
}  // namespace supervisorring
