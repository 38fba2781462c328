// Makes seeded values of any type that has a built-in codec, with a bias to the awkward ones.
#pragma once

#include <chrono>
#include <random>
#include <string>

#include "supervisorring/described.h"
#include "supervisorring/expected.h"

namespace supervisorring::random_values {

namespace chrono = std::chrono;
using detail::HasShape;
using detail::Shape;
using std::string;

enum class Odd : std::uint8_t { nil, undefined, ok };
SR_ENUM(Odd, nil, undefined, ok);

class Values {
 public:
  explicit Values(std::uint64_t seed) : random_(seed) {}

  template <class T>
  T make() {
    if constexpr (HasShape<T, Shape::optional>) {
      return below(3) == 0 ? T() : T(std::in_place, make<typename T::value_type>());
    } else if constexpr (HasShape<T, Shape::variant>) {
      constexpr std::size_t kCount = std::variant_size_v<T>;
      return boost::mp11::mp_with_index<kCount>(below(kCount), [&](auto index) {
        return T(std::in_place_index<index>, make<std::variant_alternative_t<index, T>>());
      });
    } else if constexpr (HasShape<T, Shape::outcome>) {
      return below(2) == 0 ? T(make<typename Codec<T>::Success>()) : T(Unexpected(make<Atom>()));
    } else if constexpr (HasShape<T, Shape::time>) {
      constexpr std::int64_t kTicks = 253'402'300'799;  // In seconds, it is the end of 9999.
      return T(typename T::duration(pick<std::int64_t>({0, -1, kTicks, -kTicks, make<int>()})));
    } else if constexpr (!std::is_arithmetic_v<T> && requires { typename Codec<T>::Builtin; }) {
      return compound<T>();
    } else {
      return leaf<T>();
    }
  }

 private:
  std::size_t below(std::size_t bound) { return random_() % bound; }
  template <class T>
  T pick(std::initializer_list<T> values) {
    return values.begin()[below(values.size())];
  }

  template <class T>
  T compound() {
    T value{};
    const auto fill = [&]<class... Part>(Part&... part) { ((part = make<Part>()), ...); };
    ++depth_;
    if constexpr (HasShape<T, Shape::fields>) {
      detail::for_each_field<T>([&](auto field) { fill(value.*field.pointer); });
    } else if constexpr (requires { std::tuple_size<T>::value; }) {
      std::apply(fill, value);
    } else {
      for (std::size_t left = depth_ < 6 ? below(4) : 0; left > 0; --left)
        if constexpr (HasShape<T, Shape::map>) fill(value[make<typename T::key_type>()]);
        else value.insert(value.end(), make<typename T::value_type>());
    }
    --depth_;
    return value;
  }

  template <class T>
  T leaf() {
    if constexpr (std::is_arithmetic_v<T>) {
      using Limits = std::numeric_limits<T>;
      return pick<T>({0, 1, Limits::max(), Limits::lowest(), Limits::denorm_min(),
                      static_cast<T>(-0.0), static_cast<T>(0.1), static_cast<T>(random_())});
    } else if constexpr (std::is_same_v<T, string> || std::is_same_v<T, Binary>) {
      return T(pick<string>({"", "nil", "größe", string("\0\xff", 2), string(300, 'x')}));
    } else if constexpr (std::is_same_v<T, Atom>) {
      return Atom(pick({"nil", "undefined", "true", "ok", "", "since", "__struct__"}));
    } else if constexpr (std::is_same_v<T, Term>) {
      return parse_term(pick({"nil", "undefined", "1", "1.0", "[]", "#{}", "{'$some', nil}",
                              "{'$variant', 0, 1}", "{'$ticks', 5}", "#{since => 1}", "[a | b]"}))
          .value();
    } else if constexpr (std::is_same_v<T, Pid>) {
      return Pid(Term::pid(atom("a@b"), make<std::uint8_t>(), 0, 7));
    } else if constexpr (std::is_same_v<T, Odd>) {
      return static_cast<Odd>(below(3));
    } else if constexpr (std::is_same_v<T, chrono::year_month_day>) {
      return chrono::year(pick({-9999, 0, 2024, 9999})) / pick({1, 12}) / pick({1, 31});
    } else if constexpr (detail::ChronoDuration<T>) {
      return T(make<typename T::rep>());
    } else {
      return T();
    }
  }

  std::mt19937_64 random_;
  int depth_ = 0;
};

}  // namespace supervisorring::random_values
