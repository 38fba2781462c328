// Conversions between C++ values and Erlang terms: as_term(value) and from_term<T>(term).
// described.h adds the user's own structs and enums, and elixir_types.h sets and times. Specialize
// Codec for other types.
//
// | C++                                 | Erlang                                              |
// |-------------------------------------|-----------------------------------------------------|
// | bool                                | true, false                                         |
// | integer types                       | an integer in the range of the type                 |
// | float, double                       | a float; integers are accepted                      |
// | std::string, Binary                 | a binary; Binary shares the bytes of the term       |
// | Atom, Pid, Term                     | an atom, a pid, any term                            |
// | std::optional                       | nil or the value; undefined is accepted             |
// | std::monostate                      | nil                                                 |
// | std::vector, deque, list, array     | a list                                              |
// | std::map, std::unordered_map        | a map                                               |
// | std::tuple, std::pair               | a tuple                                             |
// | std::variant                        | the first alternative that matches                  |
// | std::expected, Expected             | {ok, Value} or {error, Reason}                      |
// | Result                              | the same, with a binary as the reason               |
#pragma once

#include <array>
#include <boost/mp11/algorithm.hpp>
#include <compare>
#include <concepts>
#include <deque>
#include <expected>
#include <limits>
#include <map>
#include <optional>
#include <string>
#include <tuple>
#include <type_traits>
#include <unordered_map>
#include <utility>
#include <variant>
#include <vector>

#include "supervisorring/result.h"
#include "supervisorring/term.h"

// g++ has all libraries of a process share the static data of a template, by the names of its
// arguments. Two libraries may each have a `struct State`, so whatever has such data for a user's
// type needs this mark. That includes std::visit. test/unit/compiler/statics.sh checks it.
#define SR_PER_LIBRARY [[gnu::visibility("hidden")]]

namespace supervisorring {

// Why a term is not a value of a type, and where in the term.
class Mismatch {
 public:
  // These return nullopt, so that a decoder can return their result.
  std::nullopt_t expected(std::string_view what, const Term& got) {
    constexpr std::size_t kShown = 100;
    if (is_quiet) return std::nullopt;
    return because("expected " + std::string(what) + ", got " + to_text(got, kShown));
  }
  std::nullopt_t because(std::string cause) {
    path_.clear();
    cause_ = std::move(cause);
    return std::nullopt;
  }
  std::nullopt_t in_field(std::string_view name) {
    return is_quiet ? std::nullopt : in("." + std::string(name));
  }
  std::nullopt_t at_index(std::size_t index) { return in("[" + std::to_string(index) + "]"); }
  std::nullopt_t at_key(const Term& key) {
    constexpr std::size_t kShown = 40;
    return in("[" + to_text(key, kShown) + "]");
  }

  // For example "jobs[2].gain: expected a number, got high".
  std::string text() const {
    if (path_.empty()) return cause_;
    return path_.substr(path_.front() == '.' ? 1 : 0) + ": " + cause_;
  }

  // A state is decoded with `preferred`, so that a variant first looks for an alternative that
  // holds the term exactly. It tries them with `required`.
  enum class Exactness : std::uint8_t { ignored, preferred, required };
  Exactness exactness = Exactness::ignored;
  // A state may be older than its structs, so their absent fields keep their defaults.
  bool allows_absent_keys = false;
  // The keys tell the alternatives of a variant in a state apart.
  bool allows_other_keys = true;
  // A saved message that both lacks a key and has another one may be misspelled.
  bool allows_renamed_keys = true;
  // Only a state, a row or a saved message fills a struct's LaterFields.
  bool keeps_later_fields = false;
  // Nobody is going to read the text. Most alternatives of a variant fail, and that is no error.
  bool is_quiet = false;

 private:
  std::nullopt_t in(const std::string& step) {
    path_.insert(0, step);
    return std::nullopt;
  }

  std::string path_, cause_;
};

// A specialization has `static Term encode(const T&)` and
// `static std::optional<T> decode(const Term&, Mismatch&)`.
template <class T>
struct Codec;

namespace detail {

// saved_term.h and direct_codec.h look inside a type whose Codec has this as its `Builtin`. It
// names the type, so that a user's codec that derives from one of ours is still taken for the
// user's.
enum class Shape : std::uint8_t {
  optional,
  variant,
  list,
  tuple,
  outcome,
  map,
  set,
  fields,
  time,
  real,
  integer
};
template <class T, Shape>
struct BuiltinCodec;
template <class T, Shape S>
concept HasShape = std::same_as<typename Codec<T>::Builtin, BuiltinCodec<T, S>>;

// saved_term.h explains these.
inline constexpr std::string_view kSomeTag = "$some", kVariantTag = "$variant",
                                  kTicksTag = "$ticks";

// Codec itself stays undefined, so that a program can test whether a type has one.
template <class T>
constexpr bool check_codec() {
  constexpr bool kHasCodec = requires { sizeof(Codec<T>); };
  constexpr bool kIsView = std::is_pointer_v<T> || std::is_same_v<T, std::string_view> || requires {
    T::extent;
  };
  static_assert(kHasCodec || !kIsView,
                "a string_view, span or pointer owns no data: use std::string or std::vector, or "
                "Binary to share the bytes of the message");
  static_assert(kHasCodec || !std::is_enum_v<T>, "this enum needs SR_ENUM, in its own namespace");
  static_assert(kHasCodec || std::is_enum_v<T>,
                "this type has no Codec: a struct needs SR_MAP, SR_STRUCT or SR_KEYWORDS, and the "
                "state of an Actor SR_STATE or SR_STRUCT_STATE, in its own namespace");
  return kHasCodec;
}

template <class T>
Term encode_as(const T& value) {
  if constexpr (check_codec<T>()) return Codec<T>::encode(value);
  else return {};
}

template <class T>
std::optional<T> decode_as(const Term& term, Mismatch& mismatch) {
  if constexpr (check_codec<T>()) return Codec<T>::decode(term, mismatch);
  else return std::nullopt;
}

}  // namespace detail

// Returns the term of a value. Throws BadTerm if it has none, as for NaN.
//
//     const Term kPoint = as_term(std::pair(3, 4.5));  // {3, 4.5}
template <class T>
Term as_term(const T& value) {
  if constexpr (std::is_convertible_v<const T&, std::string_view>) return binary(value);
  else return detail::encode_as<T>(value);
}

// Converts a term, or returns an error that says which part of it does not fit the type.
//
//     Result<std::vector<int>> numbers_in(const Term& list) {
//       return from_term<std::vector<int>>(list);
//     }
template <class T>
Result<T> from_term(const Term& term) {
  Mismatch mismatch;
  std::optional<T> value = detail::decode_as<T>(term, mismatch);
  if (!value) return Error{mismatch.text()};
  return *std::move(value);
}

// ---- terms of a known type ------------------------------------------------------------------

class Atom {
 public:
  Atom() : Atom("nil") {}
  explicit Atom(std::string_view name) : term_(atom(name)) {}
  std::string_view name() const { return term_.atom_name(); }
  const Term& term() const { return term_; }
  bool operator==(const Atom&) const = default;
  bool operator<(const Atom& other) const { return name() < other.name(); }

 private:
  Term term_;
};

// A binary whose copies share their bytes. A decoded Binary refers to the bytes of the message, so
// it is not aligned, and may keep the whole message in memory.
//
//     Binary silence(std::size_t samples) { return Binary::adopt(std::vector<float>(samples)); }
class Binary {
 public:
  Binary() : Binary(BytesView()) {}
  explicit Binary(BytesView bytes) : term_(binary(bytes)) {}
  // Refers to bytes that `owner` keeps alive, as Term::binary_view() does.
  Binary(BytesView bytes, std::shared_ptr<const void> owner)
      : term_(Term::binary_view(bytes, std::move(owner))) {}
  // Takes over a std::string, a std::vector or a similar buffer without copying its elements.
  template <class Buffer>
  requires(!std::is_reference_v<Buffer> &&
           std::is_trivially_copyable_v<typename Buffer::value_type>) static Binary
      adopt(Buffer&& buffer) {
    auto owner = std::make_shared<const Buffer>(std::forward<Buffer>(buffer));
    const BytesView bytes(reinterpret_cast<const char*>(owner->data()),
                          owner->size() * sizeof(typename Buffer::value_type));
    return {bytes, std::move(owner)};
  }
  BytesView bytes() const { return term_.bytes(); }
  const Term& term() const { return term_; }
  bool operator==(const Binary&) const = default;

 private:
  friend struct Codec<Binary>;
  struct Checked {};
  Binary(Checked, Term term) : term_(std::move(term)) {}
  Term term_;
};

// A field of this type has to be a std::optional<Pid>, since there is no default pid.
class Pid {
 public:
  // Throws BadTerm for a term that is not a pid.
  explicit Pid(Term pid) : term_(std::move(pid)) { term_.pid_id(); }
  const Term& term() const { return term_; }
  bool operator==(const Pid&) const = default;

 private:
  Term term_;
};

namespace detail {
template <class T>
concept TypedTerm = std::same_as<T, Atom> || std::same_as<T, Binary> || std::same_as<T, Pid>;
}  // namespace detail

// These three types can be the keys of any set or map. This order and their std::hash are
// templates, so that those of your own take precedence.
template <detail::TypedTerm T>
std::strong_ordering operator<=>(const T& a, const T& b) {
  return compare(a.term(), b.term()) <=> 0;
}

// For GoogleTest, as in term.h.
template <detail::TypedTerm T>
void PrintTo(const T& value, std::ostream* out) {  // NOLINT(readability-identifier-naming)
  *out << to_text(value.term());
}

template <>
struct Codec<Term> {
  static Term encode(const Term& term) { return term; }
  static std::optional<Term> decode(const Term& term, Mismatch&) { return term; }
};

template <>
struct Codec<Atom> {
  static Term encode(const Atom& value) { return value.term(); }
  static std::optional<Atom> decode(const Term& term, Mismatch& mismatch) {
    if (!term.is_atom()) return mismatch.expected("an atom", term);
    return Atom(term.atom_name());
  }
};

template <>
struct Codec<Binary> {
  static Term encode(const Binary& value) { return value.term(); }
  static std::optional<Binary> decode(const Term& term, Mismatch& mismatch) {
    if (!term.is_binary()) return mismatch.expected("a binary", term);
    return Binary(Binary::Checked{}, term);
  }
};

template <>
struct Codec<Pid> {
  static Term encode(const Pid& value) { return value.term(); }
  static std::optional<Pid> decode(const Term& term, Mismatch& mismatch) {
    if (!term.is_pid()) return mismatch.expected("a pid", term);
    return Pid(term);
  }
};

// ---- scalars --------------------------------------------------------------------------------

template <>
struct Codec<bool> {
  static Term encode(bool value) { return Term::boolean(value); }
  static std::optional<bool> decode(const Term& term, Mismatch& mismatch) {
    if (term.is_atom("true")) return true;
    if (term.is_atom("false")) return false;
    return mismatch.expected("true or false", term);
  }
};

template <std::integral T>
struct Codec<T> {
  using Builtin = detail::BuiltinCodec<T, detail::Shape::integer>;

  static Term encode(T value) {
    if constexpr (std::is_signed_v<T>) return integer(value);
    else return Term::unsigned_integer(value);
  }
  static std::optional<T> decode(const Term& term, Mismatch& mismatch) {
    using Limits = std::numeric_limits<T>;
    if (term.is_int64() && std::in_range<T>(term.to_int64()))
      return static_cast<T>(term.to_int64());
    if (!term.is_integer()) return mismatch.expected("an integer", term);
    if constexpr (std::is_unsigned_v<T> && sizeof(T) == sizeof(std::uint64_t)) {
      if (!term.is_int64() && !term.is_negative() && term.magnitude().size() == sizeof(T)) {
        T value = 0;
        for (std::size_t i = sizeof(T); i-- > 0;)
          value = value << 8 | static_cast<unsigned char>(term.magnitude()[i]);
        return value;
      }
    }
    return mismatch.expected(
        "an integer from " + std::to_string(Limits::min()) + " to " + std::to_string(Limits::max()),
        term);
  }
};

// Erlang has no infinity and no NaN: to encode one throws BadTerm.
template <std::floating_point T>
struct Codec<T> {
  using Builtin = detail::BuiltinCodec<T, detail::Shape::real>;

  static Term encode(T value) { return Term::real(static_cast<double>(value)); }
  static std::optional<T> decode(const Term& term, Mismatch& mismatch) {
    const bool is_strict = mismatch.exactness == Mismatch::Exactness::required;
    if (term.is_int64() && !is_strict) return static_cast<T>(term.to_int64());
    if (term.is_integer()) return mismatch.expected("a float or an integer of 64 bits", term);
    if (!term.is_real()) return mismatch.expected("a number", term);
    const double value = term.to_double();
    if (value > std::numeric_limits<T>::max() || value < std::numeric_limits<T>::lowest())
      return mismatch.expected("a number in the range of a 32-bit float", term);
    if (is_strict && static_cast<T>(value) != value)
      return mismatch.expected("a 32-bit float", term);
    return static_cast<T>(value);
  }
};

template <>
struct Codec<std::string> {
  static Term encode(const std::string& value) { return binary(value); }
  static std::optional<std::string> decode(const Term& term, Mismatch& mismatch) {
    if (!term.is_binary()) return mismatch.expected("a binary", term);
    return std::string(term.bytes());
  }
};

template <std::same_as<std::monostate> T>
struct Codec<T> {
  static Term encode(T) { return atom("nil"); }
  static std::optional<T> decode(const Term& term, Mismatch& mismatch) {
    if (!term.is_atom("nil")) return mismatch.expected("nil", term);
    return T{};
  }
};

// ---- standard containers --------------------------------------------------------------------

template <class T>
struct Codec<std::optional<T>> {
  using Builtin = detail::BuiltinCodec<std::optional<T>, detail::Shape::optional>;

  static Term encode(const std::optional<T>& value) {
    return value ? detail::encode_as<T>(*value) : atom("nil");
  }
  static std::optional<std::optional<T>> decode(const Term& term, Mismatch& mismatch) {
    using Decoded = std::optional<std::optional<T>>;
    const bool is_undefined = term.is_atom("undefined");
    if (term.is_atom("nil") || (is_undefined && mismatch.exactness == Mismatch::Exactness::ignored))
      return Decoded(std::in_place);
    std::optional<T> value =
        detail::decode_as<T>(term.is_tagged(detail::kSomeTag, 2) ? term[1] : term, mismatch);
    if (!value && !is_undefined) return std::nullopt;
    return Decoded(std::in_place, std::move(value));
  }
};

namespace detail {

template <class T>
concept DoubleEnded = requires(T& list) {
  typename T::allocator_type;
  list.pop_front();
  list.pop_back();
};
template <class T>
concept FixedArray = std::same_as<T, std::array<typename T::value_type, std::tuple_size<T>::value>>;

// A program may have a Codec<double> of its own, which then has to see each element.
template <class List>
concept PlainDoubles =
    std::same_as<List, std::vector<double>> && HasShape<typename List::value_type, Shape::real>;

template <class List>
struct ListCodec {
  using Builtin = BuiltinCodec<List, Shape::list>;
  using T = typename List::value_type;

  static Term encode(const List& values) {
    if constexpr (PlainDoubles<List>) return list_of_doubles(values);

    std::vector<Term> terms;
    terms.reserve(values.size());
    for (const auto& value : values) terms.push_back(detail::encode_as<T>(value));
    return Term::list(std::move(terms));
  }
  static std::optional<List> decode(const Term& term, Mismatch& mismatch) {
    if constexpr (PlainDoubles<List>) {
      if (auto doubles = doubles_in(term)) return doubles;
    }

    if (!term.is_proper_list()) return mismatch.expected("a list", term);
    List values;
    if constexpr (!DoubleEnded<List>) values.reserve(term.size());
    for (const Term& element : term.elements()) {
      std::optional<T> value = decode_as<T>(element, mismatch);
      if (!value) return mismatch.at_index(values.size());
      values.push_back(*std::move(value));
    }
    return values;
  }
};

template <class Map>
struct MapCodec {
  using Builtin = BuiltinCodec<Map, Shape::map>;
  using Key = typename Map::key_type;
  using Value = typename Map::mapped_type;

  static Term encode(const Map& map) {
    std::vector<Term::Pair> pairs;
    pairs.reserve(map.size());
    for (const auto& [key, value] : map)
      pairs.emplace_back(detail::encode_as<Key>(key), detail::encode_as<Value>(value));
    return Term::map(std::move(pairs));
  }
  static std::optional<Map> decode(const Term& term, Mismatch& mismatch) {
    if (!term.is_map()) return mismatch.expected("a map", term);
    Map map;
    for (const auto& [key_term, value_term] : term.pairs()) {
      std::optional<Key> key = decode_as<Key>(key_term, mismatch);
      if (!key) return mismatch.because("a key: " + mismatch.text());
      std::optional<Value> value = decode_as<Value>(value_term, mismatch);
      if (!value) return mismatch.at_key(key_term);
      map.emplace(*std::move(key), *std::move(value));
    }
    return map;
  }
};

// Decodes `terms[I]` as the element I of `Tuple`. `failed` receives the index that does not match.
template <class Tuple, std::size_t... I>
std::optional<Tuple> decode_elements([[maybe_unused]] const Term* terms,
                                     [[maybe_unused]] Mismatch& mismatch,
                                     [[maybe_unused]] std::size_t& failed,
                                     std::index_sequence<I...>) {
  [[maybe_unused]] std::tuple<std::optional<std::tuple_element_t<I, Tuple>>...> values;
  const bool all =
      ((failed = I,
        std::get<I>(values) = decode_as<std::tuple_element_t<I, Tuple>>(terms[I], mismatch),
        std::get<I>(values).has_value()) &&
       ...);
  if (!all) return std::nullopt;
  return std::optional<Tuple>(std::in_place, *std::move(std::get<I>(values))...);
}

template <class Tuple>
struct TupleCodec {
  using Builtin = BuiltinCodec<Tuple, Shape::tuple>;
  static constexpr std::size_t kSize = std::tuple_size_v<Tuple>;

  static Term encode(const Tuple& values) {
    return std::apply([](const auto&... value) { return tuple(as_term(value)...); }, values);
  }
  static std::optional<Tuple> decode(const Term& term, Mismatch& mismatch) {
    if (!term.is_tuple(kSize))
      return mismatch.expected("a tuple of size " + std::to_string(kSize), term);
    std::size_t failed = 0;
    auto values = decode_elements<Tuple>(term.elements().data(), mismatch, failed,
                                         std::make_index_sequence<kSize>());
    if (!values) return mismatch.at_index(failed);
    return values;
  }
};

}  // namespace detail

template <class T>
struct Codec<std::vector<T>> : detail::ListCodec<std::vector<T>> {};
// These two are constrained, so a specialization of the user's takes precedence.
template <detail::DoubleEnded T>
struct Codec<T> : detail::ListCodec<T> {};
template <detail::FixedArray T>
struct Codec<T> {
  using Builtin = detail::BuiltinCodec<T, detail::Shape::list>;

  static Term encode(const T& values) { return detail::ListCodec<T>::encode(values); }
  static std::optional<T> decode(const Term& term, Mismatch& mismatch) {
    T values{};
    if (!term.is_proper_list() || term.size() != values.size())
      return mismatch.expected("a list of length " + std::to_string(values.size()), term);
    for (std::size_t i = 0; i < values.size(); ++i) {
      auto value = detail::decode_as<typename T::value_type>(term[i], mismatch);
      if (!value) return mismatch.at_index(i);
      values[i] = *std::move(value);
    }
    return values;
  }
};
template <class... P>
struct Codec<std::map<P...>> : detail::MapCodec<std::map<P...>> {};
template <class... P>
struct Codec<std::unordered_map<P...>> : detail::MapCodec<std::unordered_map<P...>> {};
template <class... T>
struct Codec<std::tuple<T...>> : detail::TupleCodec<std::tuple<T...>> {};
template <class A, class B>
struct Codec<std::pair<A, B>> : detail::TupleCodec<std::pair<A, B>> {};

template <class... T>
struct Codec<std::variant<T...>> {
  using Variant = std::variant<T...>;
  using Builtin = detail::BuiltinCodec<Variant, detail::Shape::variant>;

  SR_PER_LIBRARY static Term encode(const Variant& value) {
    return std::visit([](const auto& held) { return as_term(held); }, value);
  }
  static std::optional<Variant> decode(const Term& term, Mismatch& mismatch) {
    if (term.is_tagged(detail::kVariantTag, 3) && term[1].is_int64()) {
      const auto index = static_cast<std::size_t>(term[1].to_int64());
      return first_match(term[2], mismatch, index, index + 1);
    }
    if (mismatch.exactness != Mismatch::Exactness::preferred) return first_match(term, mismatch);
    if (auto exact = exact_match(term, sizeof...(T))) return exact;
    Mismatch attempt = mismatch;
    attempt.allows_absent_keys = attempt.allows_other_keys = false;
    if (auto complete = first_match(term, attempt)) return complete;
    attempt.allows_absent_keys = mismatch.allows_absent_keys;
    auto older = first_match(term, attempt);
    if (!older) return mismatch.because(attempt.text());
    if (first_match(term, attempt, older->index() + 1))
      return mismatch.because("it lacks fields of several alternatives, so it needs an upgrade");
    return older;
  }
  // Tries the alternatives before `end`.
  static std::optional<Variant> exact_match(const Term& term, std::size_t end) {
    Mismatch strict;
    strict.is_quiet = true;
    strict.exactness = Mismatch::Exactness::required;
    return first_match(term, strict, 0, end);
  }

 private:
  static std::optional<Variant> first_match(const Term& term, Mismatch& mismatch,
                                            std::size_t begin = 0, std::size_t end = sizeof...(T)) {
    const bool was_quiet = std::exchange(mismatch.is_quiet, true);
    std::optional<Variant> found = try_each(term, mismatch, begin, end);
    mismatch.is_quiet = was_quiet;
    if (found || was_quiet) return found;
    return try_each(term, mismatch, begin, end);
  }

  static std::optional<Variant> try_each(const Term& term, Mismatch& mismatch, std::size_t begin,
                                         std::size_t end) {
    std::optional<Variant> found;
    std::string causes;
    boost::mp11::mp_for_each<boost::mp11::mp_iota_c<sizeof...(T)>>([&](auto index) {
      if (found || index < begin || index >= end) return;
      auto value = detail::decode_as<std::variant_alternative_t<index, Variant>>(term, mismatch);
      if (value) found.emplace(std::in_place_index<index>, *std::move(value));
      else if (!mismatch.is_quiet) causes += (causes.empty() ? "" : "; ") + mismatch.text();
    });
    if (!found && !mismatch.is_quiet)
      return mismatch.because("no alternative matches (" + causes + ")");
    return found;
  }
};

// ---- results --------------------------------------------------------------------------------

namespace detail {

// An Outcome is constructed from a Value, or from a Failure that holds a Reason.
template <class Outcome, class Value, class Reason, class Failure>
struct OkOrErrorCodec {
  using Builtin = BuiltinCodec<Outcome, Shape::outcome>;
  using Success = Value;
  static constexpr bool kIsOkOrError = true;

  static Term encode(const Outcome& outcome) {
    if (!outcome) return tuple(atom("error"), as_term(outcome.error()));
    if constexpr (std::is_void_v<Value>) return atom("ok");
    else return tuple(atom("ok"), as_term(*outcome));
  }
  static std::optional<Outcome> decode(const Term& term, Mismatch& mismatch) {
    if (term.is_tagged("error", 2)) {
      std::optional<Reason> reason = decode_as<Reason>(term[1], mismatch);
      if (!reason) return mismatch.at_index(1);
      return Outcome(Failure{*std::move(reason)});
    }
    if constexpr (std::is_void_v<Value>) {
      if (!term.is_atom("ok")) return mismatch.expected("ok or {error, _}", term);
      return Outcome();
    } else {
      if (!term.is_tagged("ok", 2)) return mismatch.expected("{ok, _} or {error, _}", term);
      std::optional<Value> value = decode_as<Value>(term[1], mismatch);
      if (!value) return mismatch.at_index(1);
      return Outcome(*std::move(value));
    }
  }
};

template <class T>
concept AnyResult = std::same_as<T, Result<boost::mp11::mp_first<T>>>;
template <class T>
concept AnyExpected =
    std::same_as<T, std::expected<typename T::value_type, typename T::error_type>>;

}  // namespace detail

// These two are constrained, so a specialization of the user's takes precedence.
template <detail::AnyResult T>
struct Codec<T> : detail::OkOrErrorCodec<T, boost::mp11::mp_first<T>, std::string, Error> {};
template <detail::AnyExpected T>
struct Codec<T> : detail::OkOrErrorCodec<T, typename T::value_type, typename T::error_type,
                                         typename T::unexpected_type> {};

}  // namespace supervisorring

template <supervisorring::detail::TypedTerm T>
// NOLINTNEXTLINE(bugprone-std-namespace-modification,cert-dcl58-cpp): T is one of our types
struct std::hash<T> {
  std::size_t operator()(const T& value) const { return value.term().hash(); }
};
