#include <gtest/gtest.h>
#include <unistd.h>

#include <filesystem>
#include <fstream>

#include "program/system/system.h"

#ifdef SR_LINUX
namespace supervisorring {
namespace {

class ContainerMemory : public ::testing::Test {
 protected:
  void TearDown() override { std::filesystem::remove_all(root); }
  void write(const std::string& path, const std::string& text) const {
    std::filesystem::create_directories((root / path).parent_path());
    std::ofstream(root / path) << text;
  }

  const std::filesystem::path root = ::testing::TempDir() + "cgroup-" + std::to_string(::getpid());
};

TEST_F(ContainerMemory, TheLimitOfAnEnclosingGroupCountsWithoutThePageCache) {
  write("proc/self/cgroup", "0::/pod/app\n");
  write("sys/fs/cgroup/pod/app/memory.max", "max\n");
  EXPECT_EQ(os::container_memory(root).limit, 0U);

  write("sys/fs/cgroup/pod/memory.max", "1000\n");
  write("sys/fs/cgroup/pod/memory.current", "990\n");
  write("sys/fs/cgroup/pod/memory.stat", "anon 600\ninactive_file 300\nactive_file 90\n");
  EXPECT_EQ(os::container_memory(root).left(), 400U);
}

TEST_F(ContainerMemory, AContainerOfVersion1SeesItsGroupAsTheRoot) {
  write("proc/self/cgroup", "5:cpu:/docker/1f\n4:memory:/docker/1f\n");
  write("sys/fs/cgroup/memory/memory.limit_in_bytes", "9223372036854771712\n");
  EXPECT_EQ(os::container_memory(root).limit, 0U);

  write("sys/fs/cgroup/memory/memory.limit_in_bytes", "1000\n");
  write("sys/fs/cgroup/memory/memory.usage_in_bytes", "900\n");
  write("sys/fs/cgroup/memory/memory.stat", "rss 1\nactive_file 7\ntotal_active_file 100\n");
  EXPECT_EQ(os::container_memory(root).left(), 200U);
}

TEST_F(ContainerMemory, AContainerOfVersion1HasTheLimitOfItsPod) {
  write("proc/self/cgroup", "4:memory:/pod/1f\n");
  write("sys/fs/cgroup/memory/memory.limit_in_bytes", "9223372036854771712\n");
  write("sys/fs/cgroup/memory/memory.usage_in_bytes", "900\n");
  write("sys/fs/cgroup/memory/memory.stat", "hierarchical_memory_limit 9223372036854771712\n");
  EXPECT_EQ(os::container_memory(root).limit, 0U);

  write("sys/fs/cgroup/memory/memory.stat", "rss 1\nhierarchical_memory_limit 1000\n");
  EXPECT_EQ(os::container_memory(root).left(), 100U);
}

TEST_F(ContainerMemory, TheMachineCountsUnlessAGroupHasALowerLimit) {
  write("proc/meminfo", "MemTotal:    100 kB\nMemFree:    5 kB\nMemAvailable:    30 kB\n");
  write("proc/self/cgroup", "0::/\n");
  EXPECT_EQ(os::memory_usage(root).used, 70U << 10);

  write("sys/fs/cgroup/memory.max", "9999999\n");
  EXPECT_EQ(os::memory_usage(root).limit, 100U << 10);
  write("sys/fs/cgroup/memory.max", "1000\n");
  EXPECT_EQ(os::memory_usage(root).limit, 1000U);
}

TEST_F(ContainerMemory, TheLowerOfTheThrottleAndTheLimitCounts) {
  write("proc/self/cgroup", "0::/\n");
  write("sys/fs/cgroup/memory.max", "max\n");
  write("sys/fs/cgroup/memory.high", "1000\n");
  EXPECT_EQ(os::container_memory(root).limit, 1000U);

  write("sys/fs/cgroup/memory.max", "800\n");
  EXPECT_EQ(os::container_memory(root).limit, 800U);
}

}  // namespace
}  // namespace supervisorring
#endif
