#include "cluster/serverring/patch.h"

#include <gtest/gtest.h>

#include "supervisorring/external_format.h"
#include "term_test_kit.h"

namespace supervisorring::serverring {
namespace {

using test::T;

constexpr std::size_t kAll = 1 << 20;

TEST(Patch, SaysOnlyWhatIsNotTheSame) {
  const auto patch = [](const char* from, const char* to) {
    return to_text(patch_between(T(from), T(to), kAll).patch);
  };
  EXPECT_EQ(patch("#{a => 1, b => 2}", "#{a => 1, b => 2}"), "{map,#{},[]}");
  EXPECT_EQ(patch("#{a => 1, b => 2}", "#{b => 3, c => 4}"),
            "{map,#{b => {set,3},c => {set,4}},[a]}");
  EXPECT_EQ(patch("#{a => #{b => 1, c => 2}, d => []}", "#{a => #{b => 1}, d => []}"),
            "{map,#{a => {map,#{},[c]}},[]}");
  EXPECT_EQ(patch("#{a => #{}}", "#{a => []}"), "{map,#{a => {set,[]}},[]}");
}

TEST(Patch, TurnsOneTermIntoTheOtherInPartsOfAnySize) {
  test::TermGenerator random(7);
  for (int i = 0; i < 300; ++i) {
    const auto any = [&] {
      return Term::map({{random.term(), random.term()},
                        {atom("m"), random.term(5)},
                        {atom("n"), Term::map({{random.term(), random.term()}})}});
    };
    Term now = any();
    const Term to = any();
    for (const std::size_t bytes : {std::size_t{1}, std::size_t{60}, kAll}) {
      Part part{{}, true};
      for (int parts = 0; part.more; ++parts) {
        ASSERT_LT(parts, 100);
        part = patch_between(now, to, bytes);
        now = patched(now, part.patch).value();
      }
      ASSERT_EQ(now, to);
    }
  }
}

TEST(Patch, ALargeMapGoesInParts) {
  std::vector<Term::Pair> pairs;
  for (int i = 0; i < 20'000; ++i) pairs.emplace_back(integer(i), binary(std::string(80, 'x')));
  const Term to = Term::map({{atom("large"), Term::map(std::move(pairs))}});
  Term now = Term::map({});
  int parts = 0;
  for (bool more = true; more; ++parts) {
    const Part part = patch_between(now, to, 256 << 10);
    EXPECT_LT(external_form(part.patch).size(), 512u << 10);
    now = patched(now, part.patch).value();
    more = part.more;
  }
  EXPECT_EQ(now, to);
  EXPECT_GT(parts, 5);
}

TEST(Patch, RefusesWhatDoesNotFit) {
  for (const char* patch :
       {"nonsense", "{map,1,[]}", "{map,#{},a}", "{map,#{a=>{map,#{},[]}},[]}", "{set}"})
    EXPECT_FALSE(patched(T("#{a => 1}"), T(patch)).ok()) << patch;
  Term deep = T("{set,1}");
  for (int i = 0; i < 5'000; ++i) deep = tuple(atom("map"), Term::map({{atom("a"), deep}}), Term());
  EXPECT_FALSE(patched(T("#{a => 1}"), deep).ok());
}

}  // namespace
}  // namespace supervisorring::serverring
