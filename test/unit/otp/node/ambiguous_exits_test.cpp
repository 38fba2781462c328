#include "otp/node/ambiguous_exits.h"

#include <gtest/gtest.h>

namespace supervisorring {
namespace {

Term child(std::size_t number) { return tuple(atom("child"), Term::unsigned_integer(number)); }

TEST(AmbiguousExits, KeepsOnlyReasonsOnWhichCallersRepeat) {
  AmbiguousExits exits;
  exits.note(child(1), atom("noproc"));
  exits.note(child(2), tuple(atom("shutdown"), tuple(atom("moved"), child(9))));
  exits.note(child(3), atom("killed"));
  exits.note(child(4), tuple(atom("noproc"), atom("of_another_process")));
  EXPECT_TRUE(exits.contains(child(1)));
  EXPECT_TRUE(exits.contains(child(2)));
  EXPECT_FALSE(exits.contains(child(3)));
  EXPECT_FALSE(exits.contains(child(4)));
}

TEST(AmbiguousExits, ForgetsTheOldestWhenItIsFull) {
  AmbiguousExits exits;
  for (std::size_t number = 0; number <= AmbiguousExits::kCapacity; ++number)
    exits.note(child(number), atom("noproc"));
  EXPECT_FALSE(exits.contains(child(0)));
  EXPECT_TRUE(exits.contains(child(1)));
  EXPECT_TRUE(exits.contains(child(AmbiguousExits::kCapacity)));
}

}  // namespace
}  // namespace supervisorring
