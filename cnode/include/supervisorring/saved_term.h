// The term under which an Actor (actor.h) saves its state, so that it loads as the same value.
//
// It is that of as_term(), except where that would load as another value:
//
// | value                                                | term                        |
// |------------------------------------------------------|-----------------------------|
// | an alternative whose term an earlier one would take  | {'$variant', Index, Term}   |
// | an optional that holds a value whose term is nil     | {'$some', Term}             |
// | a time that microseconds cannot stand for            | {'$ticks', Count}           |
//
// The index counts the alternatives of the std::variant, so add new ones at the end. Two SR_MAP
// structs with the same fields need such a tag, and SR_STRUCT avoids it by saving the struct's
// name. Requests, replies, saved messages and the parts of a type with your own Codec get no tags.
// The compiler warns of the common cases.
//
// Two values are rounded: a time in nanoseconds is rounded down to microseconds, and a long double
// becomes a double. Times stay exact if they are keys that would become equal, and so do
// time_point::min() and max().
//
// A value that cannot be saved fails its request, and the error names the field. Examples are NaN,
// infinity, an enumerator that SR_ENUM does not list, and two keys that would load as one.
//
// This is apart from the codecs because it decodes, and a reply's type may have no decoder.
#pragma once

#include <algorithm>
#include <string>
#include <vector>

#include "supervisorring/described.h"
#include "supervisorring/stored_form.h"

namespace supervisorring::detail {

// Its text begins with the path of the field.
struct UnsavableField : BadTerm {
  using BadTerm::BadTerm;
};

class StateEncoder {
 public:
  // Throws BadTerm for a value that no term would bring back.
  template <class T>
  Term encode(const T& value) {
    if constexpr (!check_codec<T>()) return {};
    else if constexpr (HasShape<T, Shape::fields>) return encode_struct(value);
    else if constexpr (HasShape<T, Shape::optional>) return encode_optional(value);
    else if constexpr (HasShape<T, Shape::variant>) return encode_variant(value);
    else if constexpr (HasShape<T, Shape::list>) return encode_list(value);
    else if constexpr (HasShape<T, Shape::outcome>) return encode_outcome(value);
    else if constexpr (HasShape<T, Shape::time>) return encode_time_point(value);
    else if constexpr (HasShape<T, Shape::map> || HasShape<T, Shape::set>)
      return encode_keyed(value);
    else if constexpr (HasShape<T, Shape::tuple>)
      return std::apply([&](const auto&... each) { return tuple(encode(each)...); }, value);
    else return encode_leaf(value);
  }

 private:
  template <class T>
  static std::optional<T> loaded(const Term& term) {
    Mismatch mismatch;
    mismatch.exactness = Mismatch::Exactness::preferred;
    return decode_as<T>(term, mismatch);
  }

  template <class T>
  static Term encode_leaf(const T& value) {
    Term term = encode_as<T>(value);
    // With GNU extensions, __int128 is an integer type.
    if constexpr (std::is_integral_v<T> && sizeof(T) > sizeof(std::int64_t)) {
      if (loaded<T>(term) != value) throw BadTerm("an integer of more than 64 bits");
    }
    return term;
  }

  template <class T>
  SR_PER_LIBRARY Term encode_struct(const T& value) {
    std::vector<Term::Pair> pairs;
    for_each_field<T>([&](auto field) {
      static const Term kName = atom(key_of(field));
      try {
        pairs.emplace_back(kName, encode(value.*field.pointer));
      } catch (const UnsavableField& inner) {
        throw UnsavableField(std::string(key_of(field)) + "." + inner.what());
      } catch (const BadTerm& cause) {
        throw UnsavableField(std::string(key_of(field)) + ": " + cause.what());
      }
    });
    for (const Term::Pair& later : later_fields_of(value)) pairs.push_back(later);
    return Codec<T>::assemble(std::move(pairs));
  }

  template <class T>
  Term encode_optional(const T& value) {
    if (!value) return atom("nil");
    const Term term = encode(*value);
    return term.is_atom("nil") || term.is_tagged(kSomeTag, 2) ? tuple(atom(kSomeTag), term) : term;
  }

  template <class T>
  SR_PER_LIBRARY Term encode_variant(const T& value) {
    const Term term = std::visit([&](const auto& held) { return encode(held); }, value);
    const bool is_misread = term.is_tagged(kVariantTag, 3) ||
                            (value.index() > 0 && Codec<T>::exact_match(term, value.index()));
    return is_misread ? tuple(atom(kVariantTag), as_term(value.index()), term) : term;
  }

  template <class T>
  Term encode_list(const T& values) {
    std::vector<Term> terms;
    terms.reserve(values.size());
    for (const auto& value : values) terms.push_back(encode<typename T::value_type>(value));
    return Term::list(std::move(terms));
  }

  template <class T>
  Term encode_outcome(const T& outcome) {
    if (!outcome) return tuple(atom("error"), encode(outcome.error()));
    if constexpr (std::is_void_v<typename Codec<T>::Success>) return atom("ok");
    else return tuple(atom("ok"), encode(*outcome));
  }

  // The system's clock has nanoseconds, and Elixir is to read its times, so those are rounded.
  template <class T>
  Term encode_time_point(const T& time) {
    using Unit = typename T::duration;
    Term term = Codec<T>::encode(time);
    if (std::is_convertible_v<Unit, std::chrono::microseconds> ||
        (std::is_same_v<Unit, std::chrono::nanoseconds> && rounds_times_) ||
        loaded<T>(term) == time)
      return term;
    return tuple(atom(kTicksTag), as_term(time.time_since_epoch().count()));
  }

  // Keys may be equal once they are loaded, by a rounding or by a field that is not saved.
  template <class T>
  Term encode_keyed(const T& entries) {
    using Key = typename T::key_type;
    if constexpr (std::is_integral_v<Key> || std::is_same_v<Key, std::string>) {
      return encode_entries(entries, *this);
    } else {
      for (const bool rounds : {rounds_times_, false}) {
        StateEncoder for_keys;
        for_keys.rounds_times_ = rounds;
        Term term = encode_entries(entries, for_keys);
        const std::optional<T> again = loaded<T>(term);
        if (again && again->size() == entries.size()) return term;
      }
      throw BadTerm("an entry would be lost, since its key does not load as a distinct one");
    }
  }

  template <class T>
  Term encode_entries(const T& entries, StateEncoder& for_keys) {
    std::vector<Term::Pair> pairs;
    pairs.reserve(entries.size());
    if constexpr (HasShape<T, Shape::set>) {
      for (const auto& element : entries) pairs.emplace_back(for_keys.encode(element), Term());
      return Codec<T>::assemble(std::move(pairs));
    } else {
      for (const auto& [key, value] : entries)
        pairs.emplace_back(for_keys.encode(key), encode(value));
      return Term::map(std::move(pairs));
    }
  }

  bool rounds_times_ = true;
};

template <class T>
Term saved_term(const T& state) {
  return StateEncoder().encode(state);
}

// Decodes a state or a row, which may be older or newer than its type.
template <class T>
Result<T> from_stored(const Term& stored, bool keeps_later_fields) {
  Mismatch mismatch;
  mismatch.exactness = Mismatch::Exactness::preferred;
  mismatch.allows_absent_keys = true;
  mismatch.keeps_later_fields = keeps_later_fields;
  std::optional<T> value = decode_as<T>(stored, mismatch);
  if (!value) return Error{mismatch.text()};
  return *std::move(value);
}

// Returns the encoding of what the type makes of a stored term.
template <class T>
Result<Term> reencoded(const Term& stored, bool keeps_later_fields) {
  const Result<T> value = from_stored<T>(stored, keeps_later_fields);
  if (!value) return Error{value.error()};
  return saved_term(*value);
}

// Lists a new value of each struct inside a type. An earlier release learns from the list which of
// the fields that it lacks have their defaults.
class NestedDefaults {
 public:
  template <class T>
  SR_PER_LIBRARY static const Term& of() {
    static const Term kList = [] {
      NestedDefaults found;
      found.add_parts<T>();
      return Term::list(std::move(found.structs_));
    }();
    return kList;
  }

 private:
  template <class T>
  SR_PER_LIBRARY void add() {
    if constexpr (HasShape<T, Shape::fields>) {
      // A struct may contain itself.
      if (std::ranges::count(seen_, &kFormOf<T>) > 0) return;
      seen_.push_back(&kFormOf<T>);
      try {
        if (Term fresh = saved_term(T()); fresh.is_map()) structs_.push_back(std::move(fresh));
      } catch (const BadTerm&) {
        // No stored value can have a default that cannot be saved.
        return add_parts<T>();
      }
    }
    add_parts<T>();
  }

  template <class T>
  void add_parts() {
    if constexpr (HasShape<T, Shape::fields>)
      for_each_field<T>([&](auto field) { add<TypeOfField<decltype(field)>>(); });
    else if constexpr (HasShape<T, Shape::list> || HasShape<T, Shape::optional>)
      add<typename T::value_type>();
    else if constexpr (HasShape<T, Shape::map>) add<typename T::mapped_type>();
    else if constexpr (HasShape<T, Shape::tuple>)
      [&]<template <class...> class Tuple, class... Part>(Tuple<Part...>*) {
        (this->add<std::remove_cv_t<Part>>(), ...);
      }(static_cast<T*>(nullptr));
  }

  std::vector<const void*> seen_;
  std::vector<Term> structs_;
};

}  // namespace supervisorring::detail
