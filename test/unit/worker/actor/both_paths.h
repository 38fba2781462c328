// Compares direct_codec.h with the codecs, on types that a seed composes at compile time. It serves
// direct_codec_test.cpp and test/sim/fuzz/direct_fuzz.cpp.
#pragma once

#include <deque>
#include <set>

#include "random_values.h"
#include "supervisorring/direct_codec.h"
#include "supervisorring/external_format.h"

namespace supervisorring::both_paths {

using boost::mp11::mp_at_c;
using boost::mp11::mp_list;

// The fields are not declared in the order of their keys, and '__struct__' sorts between them.
template <class A, class B, bool IsStruct>
struct Record {
  A zeta{};
  B Alpha{};  // NOLINT(readability-identifier-naming)

  BOOST_DESCRIBE_CLASS(Record, (), (zeta, Alpha), (), ())
  friend constexpr auto supervisorring_form(Record*) {
    if constexpr (IsStruct) return detail::AsStruct{"Elixir.Record"};
    else return detail::AsMap{};
  }
};

struct Tree {
  std::optional<int> weight;
  std::vector<Tree> children;
};
SR_MAP(Tree, weight, children);

struct Paging {
  int limit = 50;
};
SR_KEYWORDS(Paging, limit);

constexpr std::uint64_t scramble(std::uint64_t seed) {
  seed = (seed + 1) * 0x9E3779B97F4A7C15;
  return seed ^ (seed >> 29);
}

using Leaves = mp_list<std::int64_t, std::uint64_t, std::uint8_t, double, float, bool, std::string,
                       Binary, Atom, Term, random_values::Odd, std::optional<Pid>, Paging,
                       std::variant<int, double>, std::set<int>, std::chrono::sys_seconds>;

template <std::uint64_t Seed, int Depth>
struct RandomType {
  using A = typename RandomType<scramble(2 * Seed), Depth - 1>::Type;
  using B = typename RandomType<scramble(2 * Seed + 1), Depth - 1>::Type;
  using Choices =
      mp_list<std::vector<A>, std::deque<A>, std::array<A, 2>, std::optional<A>,
              std::map<int, A, std::greater<>>, std::unordered_map<std::string, A>,
              std::map<Atom, A>, std::pair<A, B>, Record<A, B, false>, Record<A, B, true>>;
  using Type = mp_at_c<Choices, Seed % boost::mp11::mp_size<Choices>::value>;
};
template <std::uint64_t Seed>
struct RandomType<Seed, 0> {
  using Type = mp_at_c<Leaves, Seed % boost::mp11::mp_size<Leaves>::value>;
};
// The first ten seeds give each kind of container at the top.
template <class Seed>
using TypeOfSeed = typename RandomType<Seed::value, 3>::Type;

using Types = boost::mp11::mp_append<
    mp_list<Tree, std::vector<double>, std::vector<std::uint8_t>, std::vector<bool>,
            std::vector<Expected<std::vector<Term>>>, std::vector<std::optional<std::vector<int>>>>,
    boost::mp11::mp_transform<TypeOfSeed, boost::mp11::mp_iota_c<10>>>;
inline constexpr std::size_t kTypes = boost::mp11::mp_size<Types>::value;

template <detail::Purpose For, class T>
std::optional<Bytes> written(const T& value) {
  detail::TermWriter out;
  detail::ValueWriter<For>(out).write_whole(value);
  return out.take();
}

// `bytes` are those of a tuple with the value as its only element.
template <class T>
std::optional<T> read(BytesView bytes) {
  auto value = detail::ValueReader(binary(bytes)).read_whole<std::tuple<T>>([](auto) {
    return std::optional<Term>();
  });
  if (!value) return std::nullopt;
  return std::get<0>(*std::move(value));
}

// The direct path may decline some values. These all return the rule that is broken, or null.
enum class MayDecline : bool { no, yes };

template <class T>
const char* check_writing(const T& value, MayDecline may_decline) {
  const Record<T, int, true> whole{value};
  const std::optional<Bytes> reply = written<detail::Purpose::reply>(whole);
  const std::optional<Bytes> state = written<detail::Purpose::state>(whole);

  if (may_decline == MayDecline::no && (!reply || !state)) return "a usual value is written";
  if (reply && *reply != external_form(as_term(whole))) return "a reply has the bytes of its term";
  if (state && *state != external_form(detail::saved_term(whole)))
    return "a state has the bytes of its saved term";
  return nullptr;
}

template <class T>
const char* check_reading(BytesView bytes, MayDecline may_decline) {
  const std::optional<T> direct = read<T>(bytes);
  const Result<Term> term = decode_whole(bytes);
  const auto decoded = term ? from_term<std::tuple<T>>(*term) : Error{term.error()};

  if (!direct) return decoded && may_decline == MayDecline::no ? "a usual value is read" : nullptr;
  if (!decoded) return "what the codecs refuse is not read";
  if (external_form(as_term(*direct)) != external_form(as_term(std::get<0>(*decoded))))
    return "both paths read the same value";
  return check_writing(*direct, may_decline);
}

struct Checks {
  Term (*make)(std::uint64_t seed);  // the arguments of a call with a random value
  const char* (*writing)(std::uint64_t seed);
  const char* (*reading)(BytesView bytes, MayDecline);
};

inline Checks checks_of_type(std::size_t index) {
  return boost::mp11::mp_with_index<kTypes>(index % kTypes, [](auto at) {
    using T = mp_at_c<Types, at>;
    using random_values::Values;
    return Checks{
        [](std::uint64_t seed) { return tuple(as_term(Values(seed).make<T>())); },
        [](std::uint64_t seed) { return check_writing(Values(seed).make<T>(), MayDecline::no); },
        &check_reading<T>};
  });
}

}  // namespace supervisorring::both_paths
