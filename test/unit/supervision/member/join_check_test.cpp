#include "supervision/member/join_check.h"

#include <gtest/gtest.h>

#include "term_test_kit.h"

namespace supervisorring {
namespace {

using test::T;

const auto kDefined = [](const Term& name) { return name.is_atom("s"); };
const auto kStarts = [](const ChildSpec& spec) { return spec.start[0].is_atom("m"); };

TEST(JoinCheck, ARingWithoutSupervisorsMayBeJoined) {
  EXPECT_TRUE(check_join({}, kDefined, kStarts));
}

TEST(JoinCheck, NamesTheMemberAndTheSupervisorThatIsNotDefinedHere) {
  const auto verdict = check_join({{atom("x@h"), atom("t"), {}}}, kDefined, kStarts);
  ASSERT_FALSE(verdict);
  EXPECT_NE(verdict.error().find("x@h runs"), std::string::npos);
}

TEST(JoinCheck, NamesTheFirstClassesThatAreMissingAndCountsTheRest) {
  std::string specs;
  for (int i = 0; i < 8; ++i)
    specs += (i ? "," : "") + std::string("{c") + std::to_string(i) + ",{other" +
             std::to_string(i) + ",f,[]},permanent,1,worker,[m]}";
  const auto verdict =
      check_join({{atom("x@h"), atom("s"), read_specs(T("[" + specs + "]"))}}, kDefined, kStarts);
  ASSERT_FALSE(verdict);
  EXPECT_NE(verdict.error().find("other0 for the child c0, other1 for the child c1"),
            std::string::npos)
      << verdict.error();
  EXPECT_NE(verdict.error().find("3 more"), std::string::npos);
}

TEST(JoinCheck, ABeamRunsWhatHasNoClassUnlessNoneCan) {
  const Shortfall ported{.has_some_class = true, .can_decline = true, .runs_on_beam = true};
  const auto share_with = [&](bool Shortfall::*fact, bool value) {
    Shortfall changed = ported;
    changed.*fact = value;
    return share_of(changed);
  };

  EXPECT_EQ(share_of(ported), Share::partial);
  EXPECT_EQ(share_with(&Shortfall::has_some_class, false), Share::none);
  EXPECT_EQ(share_with(&Shortfall::can_decline, false), Share::none);
  EXPECT_EQ(share_with(&Shortfall::holds_stranded_child, true), Share::none);
  EXPECT_EQ(share_of({.has_share = true, .can_decline = true}), Share::partial);
  EXPECT_EQ(share_of({.has_some_class = true}), Share::impossible);
  EXPECT_EQ(share_of({.runs_on_beam = true, .runs_on_legacy = true}), Share::impossible);
}

TEST(JoinCheck, ReadsALegacyManagersState) {
  const auto state =
      read_manager_state(T("#{sup_ref => s, child_specs => [{a,{m,f,[]},permanent,1,worker,[m]}, "
                           "{dyn_child_handler, h}, junk]}"));
  ASSERT_TRUE(state);
  EXPECT_EQ(state->children.size(), 1u);
  EXPECT_EQ(state->handlers, std::vector<Term>{atom("h")});
  for (const char* other :
       {"x", "#{}", "#{sup_ref => 1, child_specs => []}", "#{sup_ref => s, child_specs => x}"})
    EXPECT_FALSE(read_manager_state(T(other))) << other;
}

}  // namespace
}  // namespace supervisorring
