#include <gtest/gtest.h>
#include <sched.h>
#include <unistd.h>

#include <filesystem>
#include <fstream>

#include "program/system/system.h"

#ifdef SR_LINUX
namespace supervisorring {
namespace {

class UsableCores : public ::testing::Test {
 protected:
  void TearDown() override { std::filesystem::remove_all(root); }
  void write(const std::string& path, const std::string& text) const {
    std::filesystem::create_directories((root / path).parent_path());
    std::ofstream(root / path) << text;
  }

  const std::filesystem::path root = ::testing::TempDir() + "cores-" + std::to_string(::getpid());
  const unsigned all = os::usable_cores(root);
};

TEST_F(UsableCores, TheQuotaOfAnEnclosingGroupIsRoundedUp) {
  write("proc/self/cgroup", "0::/pod/app\n");
  write("sys/fs/cgroup/pod/app/cpu.max", "max 100000\n");
  EXPECT_EQ(os::usable_cores(root), all);

  write("sys/fs/cgroup/pod/cpu.max", "10000000000 1000\n");
  EXPECT_EQ(os::usable_cores(root), all);
  write("sys/fs/cgroup/pod/cpu.max", "110000 100000\n");
  EXPECT_EQ(os::usable_cores(root), std::min(all, 2U));
  write("sys/fs/cgroup/pod/cpu.max", "25000 100000\n");
  EXPECT_EQ(os::usable_cores(root), 1U);
}

TEST_F(UsableCores, AContainerOfVersion1SeesItsGroupAsTheRoot) {
  write("proc/self/cgroup", "6:cpuset:/\n5:cpu,cpuacct:/docker/1f\n");
  write("sys/fs/cgroup/cpu/cpu.cfs_period_us", "100000\n");
  write("sys/fs/cgroup/cpu/cpu.cfs_quota_us", "-1\n");
  EXPECT_EQ(os::usable_cores(root), all);

  write("sys/fs/cgroup/cpu/cpu.cfs_quota_us", "100000\n");
  EXPECT_EQ(os::usable_cores(root), 1U);
}

TEST_F(UsableCores, AGroupOfVersion1SharesItsLineWithAnotherController) {
  write("proc/self/cgroup", "6:cpuset:/\n5:cpu,cpuacct:/app\n");
  write("sys/fs/cgroup/cpu/app/cpu.cfs_period_us", "100000\n");
  write("sys/fs/cgroup/cpu/app/cpu.cfs_quota_us", "100000\n");
  EXPECT_EQ(os::usable_cores(root), 1U);
}

TEST_F(UsableCores, OnlyTheCoresOfTheAffinityMaskCount) {
  cpu_set_t before{};
  ASSERT_EQ(::sched_getaffinity(0, sizeof before, &before), 0);
  EXPECT_EQ(all, static_cast<unsigned>(CPU_COUNT(&before)));

  cpu_set_t one{};
  CPU_SET(::sched_getcpu(), &one);
  ASSERT_EQ(::sched_setaffinity(0, sizeof one, &one), 0);
  EXPECT_EQ(os::usable_cores(root), 1U);
  EXPECT_EQ(::sched_setaffinity(0, sizeof before, &before), 0);
}

}  // namespace
}  // namespace supervisorring
#endif
