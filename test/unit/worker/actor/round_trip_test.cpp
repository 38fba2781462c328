// From a C++ value through its saved bytes and back. ROUND_TRIP_SEEDS sets the number of seeds.
#include <cstdlib>
#include <list>
#include <unordered_set>

#include "random_values.h"
#include "supervisorring/actor.h"
#include "supervisorring/expected.h"
#include "supervisorring/external_format.h"
#include "supervisorring/testing.h"
#include "term_test_kit.h"

namespace supervisorring::round_trip {
namespace {

namespace chrono = std::chrono;
using random_values::Odd;
using random_values::Values;
using std::optional;
using std::string;
using std::variant;
using std::vector;
using Nanos = chrono::sys_time<chrono::nanoseconds>;

struct Trial {
  int since = 0;
  auto operator<=>(const Trial&) const = default;
};
SR_MAP(Trial, since);
struct Paying {
  int since = 0;
  auto operator<=>(const Paying&) const = default;
};
SR_MAP(Paying, since);
struct Grown {
  int since = 0, count = 7;
  auto operator<=>(const Grown&) const = default;
};
SR_MAP(Grown, since, count);
struct Named {
  optional<Odd> odd = Odd::ok;
  vector<Named> children;
  bool operator==(const Named&) const = default;
};
SR_STRUCT(Named, "Elixir.Named", odd, children);
struct Options {
  double gain = 1;
  bool operator==(const Options&) const = default;
};
SR_KEYWORDS(Options, gain);
struct Versioned {
  optional<Term> since;
  Options options;
  bool operator==(const Versioned&) const = default;
};
SR_STATE(Versioned, 3, since, options);

template <class T>
struct Holder : Actor<Holder<T>, T> {
  using Actor<Holder, T>::state;
  friend auto boost_public_member_descriptor_fn(Holder**) { return boost::mp11::mp_list<>(); }
  friend auto boost_protected_member_descriptor_fn(Holder**) { return boost::mp11::mp_list<>(); }
  friend auto boost_private_member_descriptor_fn(Holder**) { return boost::mp11::mp_list<>(); }
};

template <class T>
Term save(const T& value) {
  return decode_whole(external_form(detail::saved_term(value))).value();
}
template <class T>
T load(const Term& term) {
  Holder<T> holder;
  holder.load_state(term);
  EXPECT_EQ(holder.save_state(), save(holder.state));
  return holder.state;
}

template <class... Part>
void check_round_trips() {
  using T = std::tuple<Part...>;
  const char* const given = std::getenv("ROUND_TRIP_SEEDS");
  const std::uint64_t seeds = given != nullptr ? std::stoull(given) : 300;
  for (std::uint64_t seed = 1; seed <= seeds; ++seed) {
    const T value = Values(seed).make<T>();
    try {
      ASSERT_TRUE(load<T>(save(value)) == value) << "seed " << seed << ": " << to_text(save(value));
    } catch (const GenServer::Exit& exit) {
      FAIL() << "seed " << seed << ": " << to_text(exit.reason);
    }
  }
}

using Scalar =
    variant<std::int8_t, std::uint16_t, std::int64_t, std::uint64_t, float, double, bool, string,
            Odd, Atom, std::monostate, chrono::seconds, chrono::year_month_day, chrono::sys_seconds,
            chrono::sys_time<chrono::microseconds>, chrono::local_time<chrono::milliseconds>,
            chrono::sys_time<chrono::duration<std::int64_t, std::ratio<1, 60>>>, Trial, Paying>;
using Compound =
    variant<vector<bool>, std::deque<Scalar>, std::list<int>, Options, Versioned, Named, Trial,
            std::map<Atom, int>, Binary, Pid, Scalar, Term, optional<Odd>>;

TEST(RoundTrip, EveryTypeComesBackAloneNestedAndAsAKey) {
  check_round_trips<Scalar, Compound, optional<optional<Compound>>, std::array<Compound, 2>,
                    Expected<Scalar>, std::map<Scalar, Compound>, std::set<optional<Scalar>>,
                    std::map<std::pair<vector<bool>, double>, int>, std::unordered_set<Term>,
                    std::unordered_map<string, Named>>();
}

TEST(RoundTrip, OnlyAValueThatWouldChangeGetsATag) {
  const vector<variant<Trial, Paying, int, double>> values{Trial{1}, Paying{2}, 3, 4.0};
  EXPECT_EQ(save(values), test::T("[#{since => 1}, {'$variant', 1, #{since => 2}}, 3, 4.0]"));
  EXPECT_EQ(as_term(values[1]), test::T("#{since => 2}"));
  EXPECT_EQ(save(optional(Odd::nil)), test::T("{'$some', nil}"));
  EXPECT_EQ(save(Result<optional<Odd>>(optional(Odd::ok))), test::T("{ok, ok}"));
}

TEST(RoundTrip, NanosecondsAreRoundedUnlessThatDropsAnEntry) {
  using Times = std::set<Nanos>;
  const auto at = [](int ticks) { return Nanos(chrono::nanoseconds(ticks)); };
  const Times apart{Nanos::min(), at(1'001), Nanos::max()}, close{at(1'001), at(1'002)};
  EXPECT_EQ(save(apart), as_term(apart));
  EXPECT_TRUE(load<Times>(save(apart)) == Times({Nanos::min(), at(1'000), Nanos::max()}));
  EXPECT_TRUE(load<Times>(save(close)) == close);
  EXPECT_THROW(save(std::set{1.0L, 1 + std::numeric_limits<long double>::epsilon()}), BadTerm);
}

TEST(RoundTrip, AStructGainsAFieldWhereverItIs) {
  using Old = std::tuple<vector<Paying>, std::map<Paying, optional<int>>, variant<int, Paying>,
                         variant<Trial, Paying>>;
  using New = std::tuple<vector<Grown>, std::map<Grown, optional<int>>, variant<int, Grown>,
                         variant<Trial, Grown>>;
  const Old before{{Paying{1}}, {{Paying{2}, {}}, {Paying{3}, 1}}, Paying{4}, Paying{5}};
  const New after{{Grown{1}}, {{Grown{2}, {}}, {Grown{3}, 1}}, Grown{4}, Grown{5}};
  EXPECT_TRUE(load<New>(save(before)) == after);
  EXPECT_FALSE(from_term<Grown>(as_term(Paying{}))) << "a request still needs all fields";
  EXPECT_THROW(load<New>(test::T("{[], #{}, 1, #{}}")), GenServer::Exit);
}

struct Amplifier : Actor<Amplifier, Versioned> {
  double divide(double by) { return (state.options.gain /= by) > 0 ? 1 : 0; }
};
SR_HANDLERS(Amplifier, divide);

TEST(RoundTrip, AValueWithoutATermFailsItsRequestAndNamesItsField) {
  TestWorker<Amplifier> amplifier{AsServer()};
  EXPECT_FALSE(amplifier.call(test::T("{divide, 0}")));
  EXPECT_TRUE(amplifier.failed().at(0).message[1].bytes().starts_with("options.gain: "));
  EXPECT_TRUE(amplifier.call(test::T("{divide, 2}")));
}

}  // namespace
}  // namespace supervisorring::round_trip
