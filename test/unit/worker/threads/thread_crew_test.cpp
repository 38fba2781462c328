#include "worker/threads/thread_crew.h"

#include <gtest/gtest.h>
#include <pthread.h>

namespace supervisorring {
namespace {

TEST(ThreadCrew, HasLargeStacksWhereTheDefaultIsThatOfMacOs) {
  pthread_attr_t usual, small;
  ::pthread_getattr_default_np(&usual);
  ::pthread_attr_init(&small);
  ::pthread_attr_setstacksize(&small, std::size_t{512} << 10);
  ASSERT_EQ(::pthread_setattr_default_np(&small), 0);

  std::size_t stack_bytes = 0;
  ThreadCrew crew;
  crew.start([&stack_bytes] {
    pthread_attr_t own;
    ::pthread_getattr_np(::pthread_self(), &own);
    ::pthread_attr_getstacksize(&own, &stack_bytes);
    ::pthread_attr_destroy(&own);
  });
  ::pthread_setattr_default_np(&usual);

  ASSERT_TRUE(crew.join(std::chrono::minutes(1)));
  EXPECT_GE(stack_bytes, std::size_t{8} << 20);
}

}  // namespace
}  // namespace supervisorring
