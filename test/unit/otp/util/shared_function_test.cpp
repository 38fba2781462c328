#include "otp/util/shared_function.h"

#include <gtest/gtest.h>

#include <functional>
#include <memory>

namespace supervisorring {
namespace {

TEST(SharedFunction, ItsCallableLivesUntilTheLastCopyEnds) {
  auto value = std::make_shared<int>(7);
  const std::weak_ptr<int> watched = value;
  SharedFunction<int()> first = [held = std::move(value)] { return *held; };
  SharedFunction<int()> second = first;

  first = nullptr;
  EXPECT_EQ(second(), 7);
  second = [] { return 1; };
  EXPECT_TRUE(watched.expired());
}

TEST(SharedFunction, TakesCapturesAndArgumentsThatCannotBeCopied) {
  const SharedFunction<int(std::unique_ptr<int>)> add =
      [own = std::make_unique<int>(1)](std::unique_ptr<int> other) { return *own + *other; };
  EXPECT_EQ(add(std::make_unique<int>(2)), 3);
}

TEST(SharedFunction, IsEmptyIfWhatItWrapsIs) {
  void (*const pointer)() = nullptr;
  EXPECT_FALSE(SharedFunction<void()>(pointer));
  EXPECT_FALSE(SharedFunction<void()>(std::function<void()>()));
  EXPECT_FALSE(SharedFunction<void()>(SharedFunction<int()>()));
  EXPECT_TRUE(SharedFunction<void()>([] {}));
}

}  // namespace
}  // namespace supervisorring
