// Codecs (codec.h) for the user's own types, from one declaration each.
//
//     #include <supervisorring/described.h>
//
//     struct Job { std::string name; double gain = 1; std::optional<int> steps; };
//     SR_STRUCT(Job, "Elixir.Job", name, gain, steps);
//
// A declaration follows the type, in the same namespace. A struct needs a default constructor.
// This header needs Boost 1.78 or later.
//
// Only the listed fields are sent or saved, so a field that neither the declaration nor
// SR_NOT_SAVED lists is a compile error. So is a class whose fields the compiler cannot count,
// which can happen if it has both inherited fields and a constructor or a virtual function.
#pragma once

#include <boost/version.hpp>
// Boost.Describe came with 1.77. Beside an older Boost, the one from our package is found.
#if BOOST_VERSION / 100 == 1077 || !__has_include(<boost/describe/members.hpp>)
#error "supervisorring needs Boost 1.78 or later; on Debian 12, install libboost1.81-dev"
#endif

#include <boost/describe/class.hpp>
#include <boost/describe/enum.hpp>
#include <boost/describe/enumerators.hpp>
#include <boost/describe/members.hpp>
#include <boost/preprocessor/seq/enum.hpp>
#include <boost/preprocessor/seq/transform.hpp>
#include <boost/preprocessor/variadic/to_seq.hpp>

#include "supervisorring/codec.h"
#include "supervisorring/elixir_types.h"
#include "supervisorring/unlisted_fields.h"

// The enumerators are atoms of the same names. Encoding one that is not listed throws BadTerm.
//
//     enum class Status { open, paid };
//     SR_ENUM(Status, open, paid);
#define SR_ENUM(Type, ...) BOOST_DESCRIBE_ENUM(Type, __VA_ARGS__) static_assert(true)

// An Elixir struct; `module` is its name in Erlang, such as "Elixir.Job". In a request, a field
// that is a std::optional may be absent, and other keys are ignored. In a state, any absent field
// keeps its default, and other keys are saved again (stored_form.h).
//
// A reply or a message has only the listed keys, even if the request had more. Elixir then raises
// KeyError for the others, so list every field of the defstruct. A Term holds one that you ignore.
#define SR_STRUCT(Type, module, ...) \
  SR_DESCRIBED("SR_STRUCT", Type, ::supervisorring::detail::AsStruct{module}, __VA_ARGS__)

// As SR_STRUCT, for a map with atom keys.
//
//     struct Point { int x = 0, y = 0; };
//     SR_MAP(Point, x, y);  // %{x: 0, y: 0}
#define SR_MAP(Type, ...) \
  SR_DESCRIBED("SR_MAP", Type, ::supervisorring::detail::AsMap{}, __VA_ARGS__)

// A keyword list. An absent key keeps the default of its field, and an unknown key is an error.
//
//     struct Paging { int limit = 50; };
//     SR_KEYWORDS(Paging, limit);  // [limit: 50]
#define SR_KEYWORDS(Type, ...) \
  SR_DESCRIBED("SR_KEYWORDS", Type, ::supervisorring::detail::AsKeywords{}, __VA_ARGS__)

// The state of an Actor: a map with atom keys and '__version__'. An absent key keeps the default of
// its field. An Actor saves the keys that it does not know as they were (stored_form.h), and a
// newer version is an error. A map without '__version__' has version 1. An Actor that loads an
// Elixir struct saves it as one, but its new and upgraded states are plain maps.
//
//     struct Route { std::vector<Point> stops; };
//     SR_STATE(Route, 1, stops);  // %{__version__: 1, stops: []}
//
// A struct at any depth can gain a field, which has its default in older states. That needs
// upgrade() only for an SR_KEYWORDS inside a list, and for an alternative of a variant whose old
// fields also fit another one. saved_term.h says how values are saved.
#define SR_STATE(Type, version, ...) \
  SR_DESCRIBED("SR_STATE", Type, ::supervisorring::detail::AsState{version}, __VA_ARGS__)

// As SR_STATE, for a state that is always this Elixir struct, also when it is new or upgraded.
//
//     struct Bill { Status status = Status::open; };
//     SR_STRUCT_STATE(Bill, "Elixir.Bill", 1, status);
#define SR_STRUCT_STATE(Type, module, version, ...)                                           \
  SR_DESCRIBED("SR_STRUCT_STATE", Type, (::supervisorring::detail::AsState{version, module}), \
               __VA_ARGS__)

// Lists the fields that the declaration leaves out on purpose. They have their defaults in each
// decoded value. For private fields, write `friend SR_NOT_SAVED(...)` below them in the class.
//
//     struct Page { std::string body; std::optional<int> cached_words; };
//     SR_STATE(Page, 1, body);
//     SR_NOT_SAVED(Page, cached_words);
#define SR_NOT_SAVED(Type, ...)                                                          \
  __attribute__((unused)) constexpr auto supervisorring_not_saved(Type**) {              \
    SR_BIND_FIELDS(Type);                                                                \
    return ::supervisorring::detail::NotSaved<                                           \
        SrBound, BOOST_PP_SEQ_ENUM(BOOST_PP_SEQ_TRANSFORM(                               \
                     SR_TYPE_OF_FIELD, Type, BOOST_PP_VARIADIC_TO_SEQ(__VA_ARGS__)))>(); \
  }                                                                                      \
  static_assert(true)
#define SR_TYPE_OF_FIELD(step, Type, field) decltype(Type::field)

// Gives a field, a handler or an enumerator an atom that is no C++ name. An enumerator is written
// without `&`. A handler also keeps its C++ name, which is the one that typed calls from C++ send.
//
//     struct Order { bool is_paid = false; };
//     SR_MAP(Order, is_paid);
//     SR_RENAME(&Order::is_paid, "paid?");
#define SR_RENAME(what, name)                                 \
  [[maybe_unused]] constexpr const char* supervisorring_name( \
      ::supervisorring::detail::Constant<what>) {             \
    return name;                                              \
  }                                                           \
  static_assert(true)

#define SR_DESCRIBED(macro, Type, form, ...)                                  \
  BOOST_DESCRIBE_STRUCT(Type, (), (__VA_ARGS__))                              \
  [[maybe_unused]] constexpr auto supervisorring_form(Type*) { return form; } \
  SR_CHECK_FIELDS(macro, Type)                                                \
  static_assert(true)

// The template is instantiated at the end of the file, so SR_NOT_SAVED may follow. What warns is
// the conversion of #Type, since g++ is silent about every token that comes from an installed
// header. The pragma keeps it a warning under -Werror, except for clang in a macro's argument.
// clang-format off
#define SR_CHECK_FIELDS(macro, Type)                                                             \
  _Pragma("GCC diagnostic push")                                                                 \
  _Pragma("GCC diagnostic warning \"-Wdeprecated-declarations\"")                                \
  template <class SrType>                                                                        \
  void supervisorring_check(Type**, SrType*) {                                                   \
    using SrList = ::supervisorring::detail::FieldList;                                          \
    constexpr SrList kSrList = ::supervisorring::detail::field_list<SrType>();                   \
    static_assert(kSrList != SrList::incomplete,                                                 \
                  macro " does not list every field of " #Type ", and an unlisted field is "     \
                  "lost: add it there or to SR_NOT_SAVED");                                      \
    static_assert(kSrList != SrList::unknown,                                                    \
                  macro " cannot count the fields of " #Type ", and an unlisted field is lost: " \
                  "list private fields in `friend SR_NOT_SAVED`, and give a class with "         \
                  "inherited fields no constructor and no virtual function");                    \
    struct SrAmbiguous {                                                                         \
      [[deprecated("a variant or optional in " #Type " has different values with the same "      \
                   "term, which only a C++ state keeps apart: use alternatives that "            \
                   "SR_STRUCT names")]] SrAmbiguous(const char*) {}                              \
    };                                                                                           \
    constexpr bool kSrConfuses = ::supervisorring::detail::has_ambiguous_field<SrType>();        \
    []() -> ::std::conditional_t<kSrConfuses, SrAmbiguous, const char*> { return #Type; }();     \
  }                                                                                              \
  _Pragma("GCC diagnostic pop")                                                                  \
  [[maybe_unused]] inline void supervisorring_check(Type** sr_type) {                            \
    supervisorring_check(sr_type, *sr_type);                                                     \
  }
// clang-format on

namespace supervisorring {

// As the member `later_fields` of a struct, it holds the stored fields that a later release has
// added. So the old class can change and move that struct after a rollback, and a new struct has
// none. Do not list the member. Comparisons ignore it.
//
//     struct Person { std::string name; LaterFields later_fields; };
//     SR_MAP(Person, name);
class LaterFields {
 public:
  LaterFields() = default;
  explicit LaterFields(std::vector<Term::Pair> pairs) {
    if (!pairs.empty()) map_ = Term::map(std::move(pairs));
  }
  std::span<const Term::Pair> pairs() const {
    return map_.is_map() ? map_.pairs() : std::span<const Term::Pair>();
  }
  bool operator==(const LaterFields&) const { return true; }
  std::strong_ordering operator<=>(const LaterFields&) const { return std::strong_ordering::equal; }

 private:
  Term map_;
};

namespace detail {

template <class T>
concept HasLaterFields = std::same_as<decltype(T::later_fields), LaterFields>;

template <class T>
std::span<const Term::Pair> later_fields_of([[maybe_unused]] const T& value) {
  if constexpr (HasLaterFields<T>) return value.later_fields.pairs();
  else return {};
}

struct AsStruct {
  std::string_view module;
};
struct AsMap {};
struct AsKeywords {};
struct AsState {
  std::int64_t version;
  std::string_view module = {};  // It is empty for a plain map.
};

template <auto Value>
using Constant = std::integral_constant<std::remove_const_t<decltype(Value)>, Value>;

template <class Named>
constexpr const char* name_or(Named named, const char* declared) {
  if constexpr (requires { supervisorring_name(named); }) return supervisorring_name(named);
  else return declared;
}
template <class Field>
constexpr const char* key_of(Field) {
  return name_or(Constant<Field::pointer>(), Field::name);
}
template <class Enumerator>
constexpr const char* atom_of(Enumerator) {
  return name_or(Constant<Enumerator::value>(), Enumerator::name);
}

template <class T, class Form>
concept Described = std::same_as<decltype(supervisorring_form(static_cast<T*>(nullptr))), Form>;
template <class T>
SR_PER_LIBRARY inline constexpr auto kFormOf = supervisorring_form(static_cast<T*>(nullptr));

template <class T>
inline constexpr bool kIsOptional = false;
template <class T>
inline constexpr bool kIsOptional<std::optional<T>> = true;

inline constexpr std::string_view kStructKey = "__struct__";
inline constexpr std::string_view kVersionKey = "__version__";

template <class T>
using Fields = boost::describe::describe_members<T, boost::describe::mod_public>;

template <class Type, class Class>
std::type_identity<Type> type_of_member(Type Class::*);
template <class Field>
using TypeOfField = typename decltype(type_of_member(Field::pointer))::type;

template <class T>
constexpr FieldList field_list() {
  using namespace boost::mp11;
  using Declared = decltype(supervisorring_not_saved(static_cast<T**>(nullptr)));
  using Later = mp_if_c<HasLaterFields<T>, mp_list<LaterFields>, mp_list<>>;
  using Listed = mp_append<typename Declared::Listed, mp_transform<TypeOfField, Fields<T>>, Later>;
  return judge_fields<T, typename Declared::Bound>(Listed());
}

// Tells whether the types show that a value of each has the same term.
template <class A, class B>
constexpr bool share_a_term() {
  using namespace boost::mp11;
  using Binaries = mp_list<std::string, Binary>;
  if constexpr (Described<A, AsMap> && Described<B, AsMap>) {
    std::size_t common = 0;
    mp_for_each<Fields<A>>([&](auto a) {
      mp_for_each<Fields<B>>([&](auto b) {
        common += std::string_view(key_of(a)) == key_of(b) &&
                  std::is_same_v<TypeOfField<decltype(a)>, TypeOfField<decltype(b)>>;
      });
    });
    return common == mp_size<Fields<A>>::value && common == mp_size<Fields<B>>::value;
  } else if constexpr (std::is_arithmetic_v<A> && std::is_arithmetic_v<B>) {
    return std::is_integral_v<A> == std::is_integral_v<B> &&
           std::is_same_v<A, bool> == std::is_same_v<B, bool>;
  } else {
    return std::is_same_v<A, B> ||
           (mp_contains<Binaries, A>::value && mp_contains<Binaries, B>::value);
  }
}

// It looks into containers, but not into structs, whose own declarations warn.
template <class T>
inline constexpr bool kIsAmbiguous = false;
template <template <class...> class Container, class... T>
inline constexpr bool kIsAmbiguous<Container<T...>> = (kIsAmbiguous<T> || ...);
template <class T>
inline constexpr bool kIsAmbiguous<std::optional<T>> =
    kIsOptional<T> || std::is_same_v<T, std::monostate> || kIsAmbiguous<T>;
template <class T, class... Rest>
inline constexpr bool kIsAmbiguous<std::variant<T, Rest...>> =
    kIsAmbiguous<T> || (share_a_term<T, Rest>() || ...) || kIsAmbiguous<std::variant<Rest...>>;

template <class T>
constexpr bool has_ambiguous_field() {
  return kIsAmbiguous<boost::mp11::mp_transform<TypeOfField, Fields<T>>>;
}

template <class T, class Visitor>
void for_each_field(Visitor&& visit) {
  static_assert(boost::describe::has_describe_members<T>::value,
                "a derived struct needs its own SR_MAP, SR_STRUCT, SR_KEYWORDS, SR_STATE or "
                "SR_STRUCT_STATE, which also lists the fields of its base");
  boost::mp11::mp_for_each<Fields<T>>(std::forward<Visitor>(visit));
}

template <class T>
SR_PER_LIBRARY std::vector<Term::Pair> encode_fields(const T& value) {
  std::vector<Term::Pair> pairs;
  for_each_field<T>([&](auto field) {
    static const Term kName = atom(key_of(field));
    pairs.emplace_back(kName, as_term(value.*field.pointer));
  });
  for (const Term::Pair& later : later_fields_of(value)) pairs.push_back(later);
  return pairs;
}

template <class Enumerator>
SR_PER_LIBRARY const Term& term_of_enumerator(Enumerator each) {
  static const Term kName = atom(atom_of(each));
  return kName;
}

template <class T>
SR_PER_LIBRARY const Term::Pair& struct_tag() {
  static const Term::Pair kTag(atom(kStructKey), atom(kFormOf<T>.module));
  return kTag;
}

template <class T>
SR_PER_LIBRARY const Term::Pair& version_tag() {
  static const Term::Pair kTag(atom(kVersionKey), integer(kFormOf<T>.version));
  return kTag;
}

template <class Field>
bool decode_field(Field& field, std::string_view name, const Term& term, Mismatch& mismatch) {
  std::optional<Field> value = decode_as<Field>(term, mismatch);
  if (!value) {
    mismatch.in_field(name);
    return false;
  }
  field = *std::move(value);
  return true;
}

template <class T>
LaterFields undeclared_fields(const Term& map) {
  std::vector<Term::Pair> later;
  for (const auto& [key, value] : map.pairs()) {
    bool is_known = !key.is_atom() || key.is_atom(kStructKey) || key.is_atom(kVersionKey);
    for_each_field<T>([&](auto field) { is_known = is_known || key.is_atom(key_of(field)); });
    if (!is_known) later.emplace_back(key, value);
  }
  return LaterFields(std::move(later));
}

// Takes each field from the map.
template <class T>
std::optional<T> decode_fields(const Term& map, Mismatch& mismatch) {
  std::optional<T> value(std::in_place);
  std::size_t keys = Described<T, AsStruct> ? 1 : 0;
  const char* absent = nullptr;
  for_each_field<T>([&](auto field) {
    if (!value) return;
    auto& member = (*value).*field.pointer;
    if (const Term* found = map.find(std::string_view(key_of(field)))) {
      ++keys;
      if (!decode_field(member, key_of(field), *found, mismatch)) value.reset();
    } else if (!kIsOptional<std::remove_reference_t<decltype(member)>> &&
               !mismatch.allows_absent_keys) {
      mismatch.because("the key is missing");
      value = mismatch.in_field(key_of(field));
    } else {
      absent = key_of(field);
    }
  });
  if (!value || keys == map.size()) return value;

  if (mismatch.exactness == Mismatch::Exactness::required || !mismatch.allows_other_keys)
    return mismatch.because("the map has other keys");
  // The keys of an Elixir struct cannot be misspelled.
  if (absent != nullptr && !mismatch.allows_renamed_keys && Described<T, AsMap>) {
    mismatch.because("the key is missing");
    return mismatch.in_field(absent);
  }
  if constexpr (HasLaterFields<T>) {
    if (absent == nullptr && mismatch.keeps_later_fields)
      value->later_fields = undeclared_fields<T>(map);
  }
  return value;
}

// Sets the field that `key` names.
template <class T>
bool decode_entry(T& value, const Term& key, const Term& term, Mismatch& mismatch) {
  std::optional<bool> decoded;
  for_each_field<T>([&](auto field) {
    if (key.is_atom(key_of(field)))
      decoded = decode_field(value.*field.pointer, key_of(field), term, mismatch);
  });
  if (decoded) return *decoded;
  std::string names;
  for_each_field<T>([&](auto field) { (names += names.empty() ? "" : ", ") += key_of(field); });
  mismatch.expected("one of the keys " + names, key);
  return false;
}

// The version of a saved state.
inline std::int64_t version_of(const Term& state) {
  const Term* version = state.is_map() ? state.find(kVersionKey) : nullptr;
  return version != nullptr ? version->to_int64() : 1;
}

}  // namespace detail

template <class T>
requires boost::describe::has_describe_enumerators<T>::value struct Codec<T> {
  using Enumerators = boost::describe::describe_enumerators<T>;

  static Term encode(T value) {
    const Term* name = nullptr;
    boost::mp11::mp_for_each<Enumerators>([&](auto each) {
      if (name == nullptr && each.value == value) name = &detail::term_of_enumerator(each);
    });
    if (name == nullptr) throw BadTerm("an enum value that SR_ENUM does not list");
    return *name;
  }
  static std::optional<T> decode(const Term& term, Mismatch& mismatch) {
    std::optional<T> value;
    boost::mp11::mp_for_each<Enumerators>([&](auto each) {
      // A reference to Boost's constant would be shared between libraries.
      if (term.is_atom(detail::atom_of(each))) value = T{each.value};
    });
    if (value) return value;
    std::string names;
    boost::mp11::mp_for_each<Enumerators>(
        [&](auto each) { (names += names.empty() ? "" : ", ") += detail::atom_of(each); });
    return mismatch.expected("one of " + names, term);
  }
};

template <detail::Described<detail::AsStruct> T>
struct Codec<T> {
  using Builtin = detail::BuiltinCodec<T, detail::Shape::fields>;
  SR_PER_LIBRARY static constexpr std::string_view kModule = detail::kFormOf<T>.module;

  static Term encode(const T& value) { return assemble(detail::encode_fields(value)); }
  static Term assemble(std::vector<Term::Pair> pairs) {
    pairs.push_back(detail::struct_tag<T>());
    return Term::map(std::move(pairs));
  }
  static std::optional<T> decode(const Term& term, Mismatch& mismatch) {
    if (!detail::is_struct(term, kModule))
      return mismatch.expected("the struct " + std::string(kModule), term);
    return detail::decode_fields<T>(term, mismatch);
  }
};

template <detail::Described<detail::AsMap> T>
struct Codec<T> {
  using Builtin = detail::BuiltinCodec<T, detail::Shape::fields>;

  static Term encode(const T& value) { return assemble(detail::encode_fields(value)); }
  static Term assemble(std::vector<Term::Pair> pairs) { return Term::map(std::move(pairs)); }
  static std::optional<T> decode(const Term& term, Mismatch& mismatch) {
    if (!term.is_map()) return mismatch.expected("a map", term);
    return detail::decode_fields<T>(term, mismatch);
  }
};

template <detail::Described<detail::AsKeywords> T>
struct Codec<T> {
  using Builtin = detail::BuiltinCodec<T, detail::Shape::fields>;

  static Term encode(const T& value) { return assemble(detail::encode_fields(value)); }
  static Term assemble(std::vector<Term::Pair> pairs) {
    std::vector<Term> entries;
    entries.reserve(pairs.size());
    for (auto& [key, term] : pairs) entries.push_back(tuple(std::move(key), std::move(term)));
    return Term::list(std::move(entries));
  }
  // Of equal keys the first counts, as for Keyword.get/2.
  static std::optional<T> decode(const Term& term, Mismatch& mismatch) {
    if (!term.is_proper_list()) return mismatch.expected("a keyword list", term);
    T value{};
    for (std::size_t i = term.size(); i-- > 0;) {
      if (!term[i].is_tuple(2)) return mismatch.expected("a keyword list", term);
      if (!detail::decode_entry(value, term[i][0], term[i][1], mismatch)) return std::nullopt;
    }
    return value;
  }
};

template <detail::Described<detail::AsState> T>
struct Codec<T> {
  using Builtin = detail::BuiltinCodec<T, detail::Shape::fields>;
  SR_PER_LIBRARY static constexpr std::int64_t kVersion = detail::kFormOf<T>.version;
  SR_PER_LIBRARY static constexpr std::string_view kModule = detail::kFormOf<T>.module;

  static Term encode(const T& value) { return assemble(detail::encode_fields(value)); }
  static Term assemble(std::vector<Term::Pair> pairs) {
    pairs.push_back(detail::version_tag<T>());
    if (!kModule.empty()) pairs.push_back(detail::struct_tag<T>());
    return Term::map(std::move(pairs));
  }
  static std::optional<T> decode(const Term& term, Mismatch& mismatch) {
    if (!term.is_map()) return mismatch.expected("a map", term);
    const Term* version = term.find(detail::kVersionKey);
    if (version != nullptr && (!version->is_int64() || version->to_int64() > kVersion))
      return mismatch.expected("a version up to " + std::to_string(kVersion), *version);
    if (!kModule.empty() && !detail::is_struct(term, kModule))
      return mismatch.expected("the struct " + std::string(kModule), term);

    // Only a stored term allows absent keys, and its StoredForm judges the unknown ones.
    if (mismatch.allows_absent_keys && mismatch.allows_other_keys)
      return detail::decode_fields<T>(term, mismatch);
    T value{};
    for (const auto& [key, entry] : term.pairs())
      if (!key.is_atom(detail::kVersionKey) && !key.is_atom(detail::kStructKey) &&
          !detail::decode_entry(value, key, entry, mismatch))
        return std::nullopt;
    return value;
  }
};

}  // namespace supervisorring
