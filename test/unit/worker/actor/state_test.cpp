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

// A release that had only added a field could not be rolled back.
TEST(StoredForm, AFieldOfALaterReleaseLastsAsLongAsItsStruct) {
  const auto form = detail::StoredForm::of_state(T("#{a => #{1 => {#{n => 1, x => 2}}}, y => 3}"),
                                                 T("#{a => #{1 => {#{n => 1}}}}"));
  ASSERT_TRUE(form);
  const Term changed = T("#{a => #{1 => {#{n => 5}}}}");
  EXPECT_EQ(form->restore(changed), T("#{a => #{1 => {#{n => 5, x => 2}}}, y => 3}"));
  EXPECT_EQ(form->restore(T("#{a => #{}}")), T("#{a => #{}, y => 3}"));
  EXPECT_EQ(form->restore(changed), T("#{a => #{1 => {#{n => 5}}}, y => 3}"));
}

TEST(StoredForm, AFieldOfALaterReleaseStaysWithItsElementOfAList) {
  const auto form = detail::StoredForm::of_state(
      T("[#{id => 1, n => 0, x => a}, #{id => 2, n => 0, x => b}, #{id => 3, n => 0, x => c}]"),
      T("[#{id => 1, n => 0}, #{id => 2, n => 0}, #{id => 3, n => 0}]"));
  ASSERT_TRUE(form);

  EXPECT_EQ(form->restore(T("[#{id => 2, n => 0}, #{id => 3, n => 0}, #{id => 4, n => 0}]")),
            T("[#{id => 2, n => 0, x => b}, #{id => 3, n => 0, x => c}, #{id => 4, n => 0}]"));
  EXPECT_EQ(form->restore(T("[#{id => 4, n => 9}, #{id => 3, n => 8}, #{id => 2, n => 7}]")),
            T("[#{id => 4, n => 9}, #{id => 3, n => 8, x => c}, #{id => 2, n => 7, x => b}]"));
}

TEST(StoredForm, EqualElementsKeepTheirLaterFieldsWhenOneIsEdited) {
  const auto form =
      detail::StoredForm::of_state(T("[#{n => 0, x => a}, #{n => 0, x => b}, #{n => 0, x => c}]"),
                                   T("[#{n => 0}, #{n => 0}, #{n => 0}]"));
  ASSERT_TRUE(form);
  EXPECT_EQ(form->restore(T("[#{n => 0}, #{n => 5}, #{n => 0}]")),
            T("[#{n => 0, x => a}, #{n => 5, x => b}, #{n => 0, x => c}]"));
}

TEST(StoredForm, AFieldOfALaterReleaseDoesNotPassToAnUnrelatedElement) {
  const auto kept = [](const Term& current) {
    const auto form = detail::StoredForm::of_state(
        T("[#{id => 1, m => 1, n => 1, x => a}, #{id => 2, m => 2, n => 2, x => b}]"),
        T("[#{id => 1, m => 1, n => 1}, #{id => 2, m => 2, n => 2}]"));
    return form->restore(current);
  };

  const Term replaced = T("[#{id => 3, m => 3, n => 3}, #{id => 4, m => 4, n => 4}]");
  EXPECT_EQ(kept(replaced), replaced);
  const Term equal_by_chance = T("[#{id => 3, m => 3, n => 2}]");
  EXPECT_EQ(kept(equal_by_chance), equal_by_chance);
  EXPECT_EQ(kept(T("[#{id => 2, m => 8, n => 9}, #{id => 1, m => 1, n => 1}]")),
            T("[#{id => 2, m => 8, n => 9, x => b}, #{id => 1, m => 1, n => 1, x => a}]"));
}

TEST(StoredForm, AFieldOfALaterReleaseDoesNotPassToAnotherStruct) {
  const auto form = detail::StoredForm::of_state(T("#{'__struct__' => open, x => 1}"),
                                                 T("#{'__struct__' => open}"));
  ASSERT_TRUE(form);
  EXPECT_EQ(form->restore(T("#{'__struct__' => paid}")), T("#{'__struct__' => paid}"));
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
