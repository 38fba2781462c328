// Views that concern only some supervisors.
#include "view_members.h"

namespace supervisorring::views_test {
namespace {

class AmendedViews : public testing::Test, public ViewMembers {
 protected:
  void SetUp() override {
    found("abc");
    for (const char name : ring) run_supervisor(name, "bystander");
    settle();
    before = core('a').number_for(atom("bystander"));
    sent.clear();
  }
  bool is_bystander_concerned() {
    settle();
    expect_active(ring);
    return core('a').number_for(atom("bystander")) != before;
  }
  std::string runners(const char* supervisor) {
    return letters_of(core('c').view()->runners(atom(supervisor)));
  }

  ViewNumber before = ViewNumber::none;
};

TEST_F(AmendedViews, NoMessageOfAStartOrStopNamesAnotherSupervisor) {
  for (const char name : ring) run_supervisor(name, "added");
  EXPECT_FALSE(is_bystander_concerned());
  EXPECT_EQ(runners("added"), "abc");
  run_supervisor('b', "added", std::nullopt);
  EXPECT_FALSE(is_bystander_concerned());
  EXPECT_EQ(runners("added"), "ac");
  EXPECT_EQ(to_text(Term::list(sent), 1'000'000).find("bystander"), std::string::npos);
}

TEST_F(AmendedViews, ARestartAfterThePromiseGetsAViewOfItsOwn) {
  run_supervisor('a', "added");
  deliver({'a', 'b'});
  const ViewNumber promised = core('b').promised();
  core('b').renew(atom("added"));
  EXPECT_FALSE(is_bystander_concerned());
  EXPECT_GT(core('c').number_for(atom("added")), promised);
}

TEST_F(AmendedViews, ARenewalAfterThePromiseConcernsAllSupervisors) {
  run_supervisor('a', "added");
  deliver({'a', 'b'});
  core('b').renew();
  EXPECT_TRUE(is_bystander_concerned());
}

TEST_F(AmendedViews, ALostConnectionConcernsAllSupervisors) {
  disconnect('b', 'c');
  connect('b', 'c');
  run_supervisor('a', "added");
  EXPECT_TRUE(is_bystander_concerned());
}

TEST_F(AmendedViews, AMemberThatMissedAnAmendmentGetsTheWholeView) {
  run_supervisor('a', "added");
  for (const Link& link : {Link{'a', 'b'}, {'a', 'c'}, {'b', 'a'}, {'c', 'a'}}) deliver(link);
  ASSERT_TRUE(links.at({'a', 'c'}).front().is_tagged("amend", 3));
  links.at({'a', 'c'}).clear();
  run_supervisor('a', "later");
  EXPECT_TRUE(is_bystander_concerned());
  EXPECT_EQ(runners("added"), "a");
}

}  // namespace
}  // namespace supervisorring::views_test
