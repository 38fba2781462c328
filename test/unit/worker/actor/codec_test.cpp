// Conversions between C++ values and terms, and what they say about a term of the wrong shape.
#include <gtest/gtest.h>

#include "supervisorring/described.h"
#include "term_test_kit.h"

namespace supervisorring {
namespace codec_test {

using test::T;

enum class Level { low, high };
SR_ENUM(Level, low, high);

struct Job {
  Binary data;
  double gain = 0;
  std::optional<std::string> label;
};
SR_STRUCT(Job, "Elixir.Job", data, gain, label);

struct Batch {
  std::vector<Job> jobs;
  std::map<std::string, Level> levels;
};
SR_MAP(Batch, jobs, levels);

struct Options {
  int steps = 4;
  bool fast = false;
};
SR_KEYWORDS(Options, steps, fast);

struct Totals {
  std::int64_t jobs = 0;
  std::int64_t errors = 7;
};
SR_STATE(Totals, 2, jobs, errors);

// The term after it has been a `Value`, or the error.
template <class Value>
std::string through(std::string_view text) {
  const Result<Value> value = from_term<Value>(T(text));
  return value ? to_text(as_term(*value)) : value.error();
}

template <class Value>
void expect_unchanged(std::string_view text) {
  EXPECT_EQ(through<Value>(text), to_text(T(text)));
}

TEST(Codec, StandardTypesComeBackAsTheyWere) {
  expect_unchanged<bool>("false");
  expect_unchanged<std::int8_t>("-128");
  expect_unchanged<std::int64_t>("-9223372036854775808");
  expect_unchanged<std::uint64_t>("18446744073709551614");
  expect_unchanged<double>("-2.5");
  expect_unchanged<std::string>("<<0, 255>>");
  expect_unchanged<Atom>("'Elixir.A'");
  expect_unchanged<std::optional<int>>("nil");
  expect_unchanged<std::vector<bool>>("[true, false]");
  expect_unchanged<std::vector<int>>("[]");
  expect_unchanged<std::tuple<>>("{}");
  expect_unchanged<std::pair<Atom, Term>>("{ok, [a | b]}");
  expect_unchanged<std::unordered_map<int, std::string>>(R"(#{1 => <<"a">>, 2 => <<>>})");
  expect_unchanged<std::vector<std::variant<int, Level, std::string>>>(R"([1, high, <<"x">>])");
}

TEST(Codec, TakesWhatPeopleWriteForAValue) {
  EXPECT_EQ(through<double>("2"), "2.0");
  EXPECT_EQ(through<std::optional<int>>("undefined"), "nil");
  EXPECT_EQ(as_term("text"), binary("text"));
}

TEST(Codec, RefusesANumberThatTheTypeCannotHold) {
  EXPECT_EQ(through<std::uint8_t>("256"), "expected an integer from 0 to 255, got 256");
  EXPECT_EQ(through<int>("1.0"), "expected an integer, got 1.0");
  EXPECT_FALSE(from_term<std::uint64_t>(T("-1")));
  EXPECT_FALSE(from_term<std::uint64_t>(T("-18446744073709551614")));
  EXPECT_FALSE(from_term<std::uint64_t>(T("18446744073709551616")));
  EXPECT_FALSE(from_term<std::int64_t>(T("9223372036854775808")));
  EXPECT_FALSE(from_term<float>(T("1.0e300")));
}

TEST(Codec, AVectorOfDoublesFollowsTheRulesOfItsElements) {
  using Doubles = std::vector<double>;
  expect_unchanged<Doubles>("[]");
  expect_unchanged<Doubles>("[1.5, -0.0, 5.0e-324]");
  EXPECT_EQ(through<Doubles>("[1.5, 2]"), "[1.5,2.0]");

  EXPECT_EQ(through<Doubles>("[1.5, a]"), "[1]: expected a number, got a");
  EXPECT_EQ(through<Doubles>("[1.5 | 2.5]"), "expected a list, got [1.5|2.5]");
  EXPECT_EQ(through<Doubles>("{1.5}"), "expected a list, got {1.5}");
  EXPECT_THROW(as_term(Doubles{1.5, std::numeric_limits<double>::quiet_NaN()}), BadTerm);
}

TEST(Codec, AnErrorNamesThePlaceInTheTerm) {
  EXPECT_EQ(through<Batch>(R"(#{levels => #{}, jobs => [
                #{'__struct__' => 'Elixir.Job', data => <<>>, gain => 1},
                #{'__struct__' => 'Elixir.Job', data => <<>>, gain => high}]})"),
            "jobs[1].gain: expected a number, got high");
  EXPECT_EQ(through<Batch>(R"(#{jobs => [], levels => #{<<"a">> => medium}})"),
            R"(levels[<<"a">>]: expected one of low, high, got medium)");
  EXPECT_EQ(through<Batch>("#{jobs => [], levels => #{a => low}}"),
            "levels: a key: expected a binary, got a");
  EXPECT_EQ(through<Batch>("#{jobs => []}"), "levels: the key is missing");
  EXPECT_EQ(through<Job>("#{}"), "expected the struct Elixir.Job, got #{}");
  EXPECT_EQ((through<std::pair<int, Pid>>("{1, a}")), "[1]: expected a pid, got a");
  EXPECT_EQ(through<std::vector<int>>("[1 | 2]"), "expected a list, got [1|2]");
  EXPECT_EQ((through<std::variant<int, bool>>("a")),
            "no alternative matches (expected an integer, got a; expected true or false, got a)");
}

TEST(Codec, AStructHasItsModuleAndSharesItsBinaries) {
  const Term term = T(R"(#{'__struct__' => 'Elixir.Job', data => <<"abc">>, gain => 0.5,
                           label => nil})");
  const Result<Job> job = from_term<Job>(term);
  ASSERT_TRUE(job) << job.error();
  EXPECT_EQ(static_cast<const void*>(job->data.bytes().data()), term.at("data").bytes().data());
  EXPECT_EQ(as_term(*job), term);
}

TEST(Codec, KeywordsHaveDefaultsAndNoUnknownKeys) {
  EXPECT_EQ(through<Options>("[]"), "[{steps,4},{fast,false}]");
  EXPECT_EQ(through<Options>("[{steps, 1}, {steps, 2}]"), "[{steps,1},{fast,false}]");
  EXPECT_EQ(through<Options>("[{step, 1}]"), "expected one of the keys steps, fast, got step");
  EXPECT_EQ(through<Options>("[fast]"), "expected a keyword list, got [fast]");
}

// Users store this form, so these literals must stay readable.
TEST(Codec, AStateHasItsVersionAndDropsNothing) {
  EXPECT_EQ(as_term(Totals{1, 2}), T("#{'__version__' => 2, jobs => 1, errors => 2}"));
  EXPECT_EQ(as_term(*from_term<Totals>(T("#{jobs => 5}"))), as_term(Totals{5, 7}));
  EXPECT_EQ(through<Totals>("#{'__version__' => 3}"), "expected a version up to 2, got 3");
  EXPECT_EQ(through<Totals>("#{'__version__' => 1, done => 1}"),
            "expected one of the keys jobs, errors, got done");
}

}  // namespace codec_test
}  // namespace supervisorring
