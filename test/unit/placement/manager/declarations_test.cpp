#include "placement/manager/declarations.h"

#include <gtest/gtest.h>

namespace supervisorring {
namespace {

// Member a declares to b and c.
class OwnDeclarations : public testing::Test {
 protected:
  OwnDeclarations() { holders.begin_view(ViewNumber{1}, {atom("b"), atom("c")}); }
  std::string sent() {
    std::string text;
    for (const MgrEffect& effect : effects.take()) {
      const auto& [node, body] = std::get<MgrSend>(effect);
      text += to_text(node) + ":";
      if (const auto* const holds = std::get_if<PeerHolds>(&body))
        text += std::to_string(holds->ids.size()) + (holds->last ? " " : "+ ");
      else text += "released ";
    }
    return text;
  }

  Instant now{std::chrono::seconds(100)};
  Term child = atom("child");
  ChildEffects effects{atom("s")};
  MembersView members{atom("a")};
  KnownChildren children{atom("a"), effects};
  NamedChildren names{children};
  LocalStatus status;
  OpenHandoffs open{atom("a"), handoff::Number{1}};
  Holders holders{members, effects};
  Retries retries{effects};
  Fallbacks fallbacks;
  ChildStarts starts{
      {status, members, children, names, open, declarations, fallbacks, holders, retries, effects}};
  Declarations declarations{
      {status, members, children, names, open, starts, fallbacks, holders, effects}};
};

TEST_F(OwnDeclarations, EveryMemberGetsOneAndALongOneComesInParts) {
  std::vector<Declarations::Held> held(2, {child, atom("b")});
  for (std::size_t id = 0; id < kMaxIdsInAMessage; ++id)
    held.push_back({Term::unsigned_integer(id), atom("b")});
  declarations.declare(held, now);
  EXPECT_EQ(sent(), "b:" + std::to_string(kMaxIdsInAMessage) + "+ b:1 c:0 ");
  EXPECT_TRUE(holders.has_declared());
}

TEST_F(OwnDeclarations, AChildIsReleasedOnceAndOnlyWhenItIsGone) {
  starts.begin(child, now);
  declarations.hold_for(child, atom("b"));
  declarations.release_if_gone(child, now);
  EXPECT_EQ(sent(), "");
  starts.forget_starting();
  declarations.release_if_gone(child, now);
  declarations.release_if_gone(child, now);
  EXPECT_EQ(sent(), "b:released ");
}

TEST_F(OwnDeclarations, AHandoffReplacesTheReleaseOnlyForItsTarget) {
  for (const char* const owner : {"b", "c"}) {
    declarations.hold_for(child, atom(owner));
    declarations.handed_off(child, atom("b"), now);
    declarations.release_if_gone(child, now);
  }
  EXPECT_EQ(sent(), "c:released ");
  EXPECT_EQ(declarations.went_to(child, now), atom("b"));
  EXPECT_EQ(declarations.went_to(child, now + kWentJustNow), Term());
}

}  // namespace
}  // namespace supervisorring
