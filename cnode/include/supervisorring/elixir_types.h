// Codecs (codec.h) for the structs of Elixir's standard library. described.h includes this header.
//
// | C++                                              | Elixir                            |
// |--------------------------------------------------|-----------------------------------|
// | std::set, std::unordered_set                     | MapSet                            |
// | std::chrono::sys_time, system_clock::time_point  | DateTime in UTC                   |
// | std::chrono::local_time                          | NaiveDateTime                     |
// | std::chrono::year_month_day                      | Date                              |
// | std::chrono::duration                            | a number in the unit of that type |
//
// A time has the precision of its type, and at most microseconds.
//
// A new MapSet has the field `version` of Elixir 1.14. Define SR_MAPSET_WITHOUT_VERSION if your
// Elixir's MapSet lacks it, so that `==` holds there. Both forms are read.
//
// The codecs are constrained templates, so a specialization of your own takes precedence.
#pragma once

#include <chrono>
#include <concepts>
#include <optional>
#include <set>
#include <vector>

#include "supervisorring/codec.h"

namespace supervisorring {
namespace detail {

template <class T>
concept UniqueSet = std::same_as<typename T::key_type, typename T::value_type> && requires {
  typename T::insert_return_type;
};
template <class T>
concept ChronoDuration =
    std::same_as<T, std::chrono::duration<typename T::rep, typename T::period>>;
template <class T>
concept CalendarTime = std::same_as<T, std::chrono::sys_time<typename T::duration>> ||
    std::same_as<T, std::chrono::local_time<typename T::duration>>;

enum class CalendarStruct { date, naive_date_time, date_time };
// Times count from 1970. Throws BadTerm for a year that Elixir's calendar does not have.
Term encode_time(CalendarStruct, std::chrono::seconds, std::chrono::microseconds fraction,
                 int digits);
std::optional<std::chrono::microseconds> decode_time(CalendarStruct, const Term&);

inline bool is_struct(const Term& term, std::string_view module) {
  const Term* const name = term.is_map() ? term.find("__struct__") : nullptr;
  return name != nullptr && name->is_atom(module);
}

}  // namespace detail

template <detail::UniqueSet T>
struct Codec<T> {
  using Builtin = detail::BuiltinCodec<T, detail::Shape::set>;
  using Element = typename T::value_type;

  static Term encode(const T& set) {
    std::vector<Term::Pair> elements;
    elements.reserve(set.size());
    for (const Element& element : set) elements.emplace_back(as_term(element), Term());
    return assemble(std::move(elements));
  }
  static Term assemble(std::vector<Term::Pair> elements) {
    std::vector<Term::Pair> fields{{atom("__struct__"), atom("Elixir.MapSet")},
                                   {atom("map"), Term::map(std::move(elements))}};
#ifndef SR_MAPSET_WITHOUT_VERSION
    fields.emplace_back(atom("version"), integer(2));
#endif
    return Term::map(std::move(fields));
  }
  static std::optional<T> decode(const Term& term, Mismatch& mismatch) {
    const Term* const map = detail::is_struct(term, "Elixir.MapSet") ? term.find("map") : nullptr;
    if (map == nullptr || !map->is_map()) return mismatch.expected("a MapSet", term);
    T set;
    for (const Term::Pair& pair : map->pairs()) {
      std::optional<Element> element = detail::decode_as<Element>(pair.first, mismatch);
      if (!element) return mismatch.at_key(pair.first);
      set.insert(*std::move(element));
    }
    return set;
  }
};

template <detail::ChronoDuration T>
struct Codec<T> {
  static Term encode(T duration) { return as_term(duration.count()); }
  static std::optional<T> decode(const Term& term, Mismatch& mismatch) {
    const auto count = detail::decode_as<typename T::rep>(term, mismatch);
    return count ? std::optional(T(*count)) : std::nullopt;
  }
};

template <detail::CalendarTime T>
struct Codec<T> {
  using Builtin = detail::BuiltinCodec<T, detail::Shape::time>;
  using Unit = typename T::duration;
  static constexpr bool kIsUtc = std::same_as<typename T::clock, std::chrono::system_clock>;
  static constexpr auto kStruct =
      kIsUtc ? detail::CalendarStruct::date_time : detail::CalendarStruct::naive_date_time;

  static Term encode(T time) {
    using namespace std::chrono;
    constexpr int kDigits = Unit::period::den == 1 ? 0 : Unit::period::den == 1000 ? 3 : 6;
    const Unit since = time.time_since_epoch();
    if (abs(duration<double>(since)) >= duration<double>(seconds::max()))
      throw BadTerm("a time outside of the years -9999 to 9999");
    const auto whole = duration_cast<seconds>(since);
    return detail::encode_time(kStruct, whole, floor<microseconds>(since - whole), kDigits);
  }
  static std::optional<T> decode(const Term& term, Mismatch& mismatch) {
    using Wide = std::chrono::duration<long double>;
    if (term.is_tagged(detail::kTicksTag, 2)) {
      const auto ticks = detail::decode_as<typename Unit::rep>(term[1], mismatch);
      return ticks ? std::optional(T(Unit(*ticks))) : std::nullopt;
    }
    const auto time = detail::decode_time(kStruct, term);
    if (!time) return mismatch.expected(kIsUtc ? "a DateTime in UTC" : "a NaiveDateTime", term);
    // Programs use these two for "never", so the rounding must not change them.
    if constexpr (std::same_as<Unit, std::chrono::nanoseconds>) {
      if (time->count() == Unit::max().count() / 1000) return T::max();
      if (time->count() == Unit::min().count() / 1000 - 1) return T::min();
    }
    if (Wide(*time) < Wide(Unit::min()) || Wide(*time) > Wide(Unit::max()))
      return mismatch.expected("a year in the range of the C++ type", term.at("year"));
    return T(std::chrono::floor<Unit>(*time));
  }
};

template <std::same_as<std::chrono::year_month_day> T>
struct Codec<T> {
  // Throws BadTerm for an invalid date, such as one that is value-initialized.
  static Term encode(T date) {
    if (!date.ok()) throw BadTerm("a year_month_day that is no valid date");
    return detail::encode_time(detail::CalendarStruct::date,
                               std::chrono::sys_days(date).time_since_epoch(), {}, 0);
  }
  static std::optional<T> decode(const Term& term, Mismatch& mismatch) {
    const auto time = detail::decode_time(detail::CalendarStruct::date, term);
    if (!time) return mismatch.expected("a Date", term);
    return T(std::chrono::sys_days(std::chrono::floor<std::chrono::days>(*time)));
  }
};

}  // namespace supervisorring
