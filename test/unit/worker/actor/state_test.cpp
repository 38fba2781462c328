// What an Actor makes of a stored state. twin_SUITE has the property tests.
#include <gtest/gtest.h>

#include "supervisorring/actor.h"
#include "supervisorring/testing.h"
#include "term_test_kit.h"

namespace supervisorring {
namespace state_test {

using test::T;

// Returns what is saved when the state has become `current`, or why the load is refused.
std::string saved(const char* stored, const char* encoded, const char* current) {
  const auto form = detail::StoredForm::of(T(stored), T(encoded));
  return form ? to_text(form->restore(T(current))) : form.error();
}

TEST(StoredForm, ASpellingLastsUntilItsValueChanges) {
  EXPECT_EQ(saved("{1, 2, undefined}", "{1.0, 2.0, nil}", "{1.0, 3.0, nil}"), "{1,3.0,undefined}");
  EXPECT_EQ(saved("[{c, 3}, {a, 1}]", "[{a, 1}, {b, 0}, {c, 3}, {d, 0}]",
                  "[{a, 2}, {b, 0}, {c, 3}, {d, 4}]"),
            "[{c,3},{a,2},{d,4}]");
  EXPECT_EQ(
      saved("[#{n => 1}]", "[#{n => 1, x => nil}]", "[#{n => 0, x => nil}, #{n => 1, x => nil}]"),
      to_text(T("[#{n => 0, x => nil}, #{n => 1}]")));
  EXPECT_EQ(saved("0", "0.0", "-0.0"), "-0.0");
}

TEST(StoredForm, ANewVersionGetsItsNewFields) {
  const char* const upgraded = "#{'__version__' => 2, a => #{b => nil}}";
  EXPECT_EQ(saved("#{'__version__' => 1, a => #{}}", upgraded, upgraded), to_text(T(upgraded)));
}

TEST(StoredForm, ALossNamesItsPath) {
  EXPECT_EQ(saved("#{a => [{1}]}", "#{a => [{1.0}]}", "x"), "a[0][0]: 1 would be saved as 1.0");
  EXPECT_EQ(saved("#{1 => #{b => 2}}", "#{1 => #{}}", "x"),
            "[1].b: it would be dropped, since the C++ type lacks it");
}

TEST(StoredForm, AnUnknownFieldIsRefusedIfItMayBeARenamedOne) {
  EXPECT_FALSE(detail::StoredForm::of_state(T("#{count => 7}"), T("#{value => 0}")));
}

TEST(StoredForm, TheSignOfAZeroIsAChange) {
  EXPECT_FALSE(detail::is_identical(T("#{a => [{0.0}]}"), T("#{a => [{-0.0}]}")));
}

struct WithoutHooks : Actor<WithoutHooks> {
  void load(const Term& stored) { load_state(stored); }
  std::optional<Term> save() { return save_state(); }
};
SR_HANDLERS(WithoutHooks, load, save);

TEST(ActorState, AClassWithoutAStatePassesOnTheOneItWasGiven) {
  TestWorker<WithoutHooks> worker;
  worker.call(T("{load, #{cents => 7}}"));
  worker.move();
  EXPECT_EQ(worker.call(T("save")), T("#{cents => 7}"));
}

}  // namespace state_test
}  // namespace supervisorring
