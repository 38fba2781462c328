#include <gtest/gtest.h>
#include <supervisorring/testing.h>

#include "counter.h"

using namespace supervisorring;

TEST(Counter, CountsOnAfterItHasMoved) {
  TestWorker<Counter> counter;
  EXPECT_EQ(counter.call(atom("increment")), integer(1));
  counter.move();
  EXPECT_EQ(counter.call(atom("increment")), integer(2));
}
