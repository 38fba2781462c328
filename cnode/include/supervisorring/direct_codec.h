// Reads and writes large values in the external term format, without a Term for each container.
//
// It follows the shapes and fields that the built-in codecs declare, and knows only the usual form
// of each. Every other value or form goes through a Term and its Codec, at whatever depth it
// occurs. So only the codecs have the rules of conversion and the error texts.
//
// Invariant: a result is the one that the codecs give. Without a result, the caller has to use the
// codecs for the whole value, so a user's codec may see a part twice.
#pragma once

#include <algorithm>
#include <array>
#include <bitset>
#include <utility>
#include <vector>

#include "supervisorring/actor_base.h"
#include "supervisorring/described.h"
#include "supervisorring/saved_term.h"
#include "supervisorring/term_cursors.h"

namespace supervisorring::detail {

// ---- the types that have a direct form --------------------------------------------------------

template <class T>
constexpr bool has_struct_key() {
  if constexpr (Described<T, AsState>) return !kFormOf<T>.module.empty();
  else return Described<T, AsStruct>;
}

// The keys '__struct__' and '__version__' count as further fields, behind the others.
template <class T>
inline constexpr std::size_t kKeyCount =
    boost::mp11::mp_size<Fields<T>>() + has_struct_key<T>() + Described<T, AsState>;

struct KeyOfField {
  std::string_view key;
  std::size_t field = 0;
};

template <class T>
constexpr auto sorted_keys() {
  std::array<KeyOfField, kKeyCount<T>> keys{};
  std::size_t count = 0;
  const auto add = [&](std::string_view key) {
    std::size_t at = count;
    for (; at > 0 && key < keys[at - 1].key; --at) keys[at] = keys[at - 1];
    keys[at] = {key, count++};
  };
  boost::mp11::mp_for_each<Fields<T>>([&](auto field) { add(key_of(field)); });
  if (has_struct_key<T>()) add(kStructKey);
  if (Described<T, AsState>) add(kVersionKey);
  return keys;
}
template <class T>
SR_PER_LIBRARY inline constexpr auto kSortedKeys = sorted_keys<T>();

constexpr bool is_plain_atom(std::string_view name) {
  for (const char byte : name)
    if (static_cast<unsigned char>(byte) > 127) return false;
  return name.size() <= 255;
}

// SR_RENAME can give two fields one key, or a key that is no valid atom.
template <class T>
constexpr bool has_plain_keys() {
  const auto& keys = kSortedKeys<T>;
  for (std::size_t i = 0; i < keys.size(); ++i)
    if (!is_plain_atom(keys[i].key) || (i > 0 && keys[i].key == keys[i - 1].key)) return false;
  if constexpr (has_struct_key<T>()) return is_plain_atom(kFormOf<T>.module);
  else return true;
}

template <class T, class Form>
concept DirectFields = HasShape<T, Shape::fields> && Described<T, Form> &&
    boost::describe::has_describe_members<T>::value && has_plain_keys<T>();
template <class T>
concept DirectStruct = DirectFields<T, AsMap> || DirectFields<T, AsStruct>;

template <class T>
concept DirectInteger = HasShape<T, Shape::integer> && std::numeric_limits<T>::digits <= 63;

template <class T>
concept PlainDouble = std::same_as<T, double> && HasShape<T, Shape::real>;
template <class T>
concept DirectScalar =
    std::same_as<T, std::string> || PlainDouble<T> || HasShape<T, Shape::integer>;

// These keys have the same order and equality as their terms.
template <class T>
concept DirectMap = HasShape<T, Shape::map> &&
    (std::same_as<typename T::key_type, std::string> ||
     (HasShape<typename T::key_type, Shape::integer> && sizeof(typename T::key_type) <= 8));

// Its term is never one to which an optional gives a meaning, such as nil or {'$some', _}.
template <class T>
concept DirectContainer = HasShape<T, Shape::list> || DirectMap<T> || DirectStruct<T>;
template <class T>
concept DirectOptional = HasShape<T, Shape::optional> && DirectContainer<typename T::value_type>;

template <class T>
concept DirectOutcome = HasShape<T, Shape::outcome> && !std::is_void_v<typename Codec<T>::Success>;

// Tells whether the keys show that no term of `Held` is exactly one of `Earlier`.
template <class Earlier, class Held>
constexpr bool is_told_from() {
  if constexpr (!DirectStruct<Earlier>) {
    return false;
  } else {
    if constexpr (Described<Earlier, AsStruct> && Described<Held, AsStruct>) {
      if (kFormOf<Earlier>.module != kFormOf<Held>.module) return true;
    }
    return !std::ranges::includes(kSortedKeys<Earlier>, kSortedKeys<Held>, {}, &KeyOfField::key,
                                  &KeyOfField::key);
  }
}

// Such an alternative of a variant needs no tag in a state (saved_term.h).
template <class Variant, std::size_t... Earlier>
constexpr bool is_told_apart(std::index_sequence<Earlier...>) {
  return (is_told_from<std::variant_alternative_t<Earlier, Variant>,
                       std::variant_alternative_t<sizeof...(Earlier), Variant>>() &&
          ...);
}

// Tells whether the direct path is worth its compile time.
template <class T>
constexpr bool may_be_large() {
  constexpr auto kAny = []<template <class...> class List, class... Part>(List<Part...>*) {
    return (may_be_large<std::remove_cvref_t<Part>>() || ...);
  };
  if constexpr (DirectStruct<T> || DirectFields<T, AsState>)
    return kAny(static_cast<boost::mp11::mp_transform<TypeOfField, Fields<T>>*>(nullptr));
  else if constexpr (HasShape<T, Shape::tuple> || DirectOptional<T>)
    return kAny(static_cast<T*>(nullptr));
  else if constexpr (DirectOutcome<T>) return may_be_large<typename Codec<T>::Success>();
  else return DirectContainer<T>;
}

// ---- reading ----------------------------------------------------------------------------------

template <class T>
concept ReadInPlace = DirectScalar<T> || DirectOptional<T> ||(DirectContainer<T> && !FixedArray<T>);

class ValueReader {
 public:
  explicit ValueReader(const Term& bytes) : in_(bytes) {}

  // Reads all the bytes as a tuple. `omitted` may return a term for each missing element.
  template <class Tuple, class Omitted>
  std::optional<Tuple> read_whole(Omitted omitted) {
    std::optional<Tuple> values =
        read_tuple<Tuple>(omitted, std::make_index_sequence<std::tuple_size_v<Tuple>>());
    if (!in_.is_at_end()) return std::nullopt;
    return values;
  }

 private:
  template <class T>
  std::optional<T> read() {
    std::optional<T> value;
    if constexpr (ReadInPlace<T>) {
      if (read_in_place(value.emplace())) return value;
    } else if constexpr (HasShape<T, Shape::tuple>) {
      const auto read_elements = [&] {
        auto whole = read_tuple<T>([](auto) { return std::optional<Term>(); },
                                   std::make_index_sequence<std::tuple_size_v<T>>());
        if (whole) value.emplace(*std::move(whole));
        return value.has_value();
      };
      if (attempt(read_elements)) return value;
    }
    return read_by_codec<T>();
  }

  template <class T>
  std::optional<T> read_by_codec() {
    Term term;
    if (in_.has_failed() || !in_.term(term)) return std::nullopt;
    std::optional<T> value = decode_as<T>(term, mismatch_);
    if (!value) in_.fail();
    return value;
  }

  // If the form is not the usual one, this goes back to its beginning.
  template <class Reading>
  [[gnu::always_inline]] bool attempt(const Reading& reading) {
    if (depth_ == kMaxCursorDepth) return false;
    const TermReader::Place start = in_.place();
    ++depth_;
    const bool is_read = reading();
    --depth_;

    if (!is_read) in_.go_back(start);
    return is_read;
  }

  // Moving each string to its place took longer than reading it.
  // REQUIRES: a container or struct is new.
  template <class T>
  [[gnu::always_inline]] bool read_in_place(T& value) {
    if constexpr (std::is_same_v<T, std::string>) {
      return in_.binary(value);
    } else if constexpr (PlainDouble<T>) {
      return in_.real(value);
    } else if constexpr (HasShape<T, Shape::integer>) {
      return in_.integer(value);
    } else if constexpr (DirectOptional<T>) {
      return (in_.is_at(CursorTag::list) || in_.is_at(CursorTag::map)) &&
             attempt([&] { return read_onto(value); });
    } else if constexpr (DirectStruct<T>) {
      return attempt([&] { return read_struct(value); });
    } else if constexpr (DirectMap<T>) {
      return attempt([&] { return read_map(value); });
    } else {
      return attempt([&] { return read_list(value); });
    }
  }

  template <class T>
  bool read_onto(std::optional<T>& place) {
    std::optional<T> value = read<T>();
    if (!value) return false;
    place.emplace(*std::move(value));
    return true;
  }

  template <class Tuple, class Omitted, std::size_t... I>
  std::optional<Tuple> read_tuple([[maybe_unused]] Omitted omitted, std::index_sequence<I...>) {
    const std::optional<std::size_t> arity = in_.open_tuple();
    if (!arity || *arity > sizeof...(I)) return std::nullopt;

    [[maybe_unused]] std::tuple<std::optional<std::tuple_element_t<I, Tuple>>...> values;
    [[maybe_unused]] const auto fill = [&]<class T>(std::optional<T>& value, std::size_t index) {
      if (index < *arity) value = read<T>();
      else if (const auto term = omitted(std::type_identity<T>()))
        value = decode_as<T>(*term, mismatch_);
      return value.has_value();
    };
    if (!(fill(std::get<I>(values), I) && ...)) return std::nullopt;
    return std::optional<Tuple>(std::in_place, *std::move(std::get<I>(values))...);
  }

  template <class List>
  bool read_list(List& values) {
    const std::optional<std::size_t> length = in_.open_list();
    if (!length) return false;
    if constexpr (PlainDoubles<List>) return in_.floats(*length, values) && in_.close_list();
    if constexpr (!DoubleEnded<List>) values.reserve(*length);

    using T = typename List::value_type;
    for (std::size_t i = 0; i < *length; ++i) {
      if constexpr (ReadInPlace<T>) {
        if (read_in_place(values.emplace_back())) continue;
        values.pop_back();
      }
      std::optional<T> value = ReadInPlace<T> ? read_by_codec<T>() : read<T>();
      if (!value) return false;
      values.push_back(*std::move(value));
    }
    return in_.close_list();
  }

  template <class Map>
  bool read_map(Map& map) {
    const std::optional<std::size_t> pairs = in_.open_map();
    if (!pairs) return false;

    for (std::size_t i = 0; i < *pairs; ++i) {
      auto key = read<typename Map::key_type>();
      if (!key) return false;
      auto value = read<typename Map::mapped_type>();
      if (!value || !map.emplace(*std::move(key), *std::move(value)).second) return false;
    }
    return true;
  }

  // The usual form has each key once, in any order.
  template <class T>
  bool read_struct(T& value) {
    if (in_.open_map() != kKeyCount<T>) return false;

    std::bitset<kKeyCount<T>> seen;
    for (std::size_t pairs = 0; pairs < kKeyCount<T>; ++pairs) {
      const std::optional<std::string_view> key = in_.atom();
      if (!key) return false;
      const std::size_t field = read_field(value, *key);
      if (field == kKeyCount<T> || seen[field]) return false;
      seen[field] = true;
    }
    return true;
  }

  // Returns the index of the field, or the number of keys after a failure.
  template <class T>
  std::size_t read_field(T& value, std::string_view key) {
    std::size_t index = 0, found = kKeyCount<T>;
    for_each_field<T>([&](auto field) {
      constexpr std::string_view kKey = key_of(decltype(field)());
      const std::size_t own = index++;
      if (key == kKey && replace(value.*field.pointer)) found = own;
    });
    if constexpr (has_struct_key<T>()) {
      if (key == kStructKey && in_.atom() == kFormOf<T>.module) return index;
    }
    return found;
  }

  // A container has the field's default in it, so it cannot be read in place.
  template <class T>
  bool replace(T& member) {
    if constexpr (DirectScalar<T>) {
      if (read_in_place(member)) return true;
    }
    std::optional<T> value = read<T>();
    if (!value) return false;
    member = *std::move(value);
    return true;
  }

  TermReader in_;
  Mismatch mismatch_;
  int depth_ = 0;
};

// ---- writing ----------------------------------------------------------------------------------

// A value is written as as_term() or as saved_term() has it.
enum class Purpose : bool { reply, state };

template <Purpose For>
class ValueWriter {
 public:
  explicit ValueWriter(TermWriter& out) : out_(out) {}

  // A server's record has the version beside the state.
  template <class T>
  void write_whole(const T& value, [[maybe_unused]] WithVersion version = WithVersion::yes) {
    try {
      if constexpr (For == Purpose::reply) write(value);
      else if (has_usual_form(value)) write_struct(value, version);
      else out_.decline();
    } catch (const BadTerm&) { out_.decline(); }
  }

 private:
  template <class T>
  void write(const T& value) {
    if constexpr (std::is_same_v<T, std::string>) {
      out_.binary(value);
    } else if constexpr (DirectInteger<T>) {
      out_.integer(value);
    } else if constexpr (HasShape<T, Shape::real>) {
      out_.real(static_cast<double>(value));
    } else if constexpr (std::is_convertible_v<const T&, std::string_view>) {
      out_.decline();  // Whether it is a binary or has a codec depends on its container.
    } else {
      if constexpr (DirectContainer<T> || DirectOptional<T> || DirectOutcome<T> ||
                    HasShape<T, Shape::tuple>) {
        if (depth_ < kMaxCursorDepth && has_usual_form(value)) {
          ++depth_;
          write_usual_form(value);
          --depth_;
          return;
        }
      }
      if constexpr (HasShape<T, Shape::variant>) {
        if (write_alternative(value)) return;
      }
      if constexpr (For == Purpose::state) out_.term(saved_term(value));
      else out_.term(encode_as<T>(value));
    }
  }

  // Returns false unless the variant holds a struct whose term is that of the variant.
  template <class Variant>
  bool write_alternative(const Variant& value) {
    bool is_written = false;
    boost::mp11::mp_for_each<boost::mp11::mp_iota_c<std::variant_size_v<Variant>>>([&](auto index) {
      constexpr std::size_t kIndex = decltype(index)::value;
      if constexpr (DirectStruct<std::variant_alternative_t<kIndex, Variant>>) {
        if constexpr (For == Purpose::reply ||
                      is_told_apart<Variant>(std::make_index_sequence<kIndex>())) {
          if (value.index() != kIndex) return;
          this->write(std::get<kIndex>(value));
          is_written = true;
        }
      }
    });
    return is_written;
  }

  template <class T>
  static bool has_usual_form([[maybe_unused]] const T& value) {
    if constexpr (DirectOptional<T> || DirectOutcome<T>) return static_cast<bool>(value);
    else if constexpr (HasShape<T, Shape::tuple>) return std::tuple_size_v<T> <= UINT8_MAX;
    else return later_fields_of(value).empty();
  }

  template <class T>
  void write_usual_form(const T& value) {
    if constexpr (DirectOptional<T>) {
      write(*value);
    } else if constexpr (DirectOutcome<T>) {
      out_.open_tuple(2);
      out_.atom("ok");
      write(*value);
    } else if constexpr (HasShape<T, Shape::tuple>) {
      out_.open_tuple(static_cast<std::uint8_t>(std::tuple_size_v<T>));
      std::apply([&](const auto&... each) { (write(each), ...); }, value);
    } else if constexpr (DirectStruct<T>) {
      write_struct(value);
    } else if constexpr (DirectMap<T>) {
      write_map(value);
    } else {
      const std::size_t opened = out_.open_list(value.size());
      if constexpr (PlainDoubles<T>) out_.floats(value);
      else
        for (const auto& each : value) write<typename T::value_type>(each);
      out_.close_list(opened, value.size());
    }
  }

  template <class Map>
  void write_map(const Map& map) {
    std::vector<const typename Map::value_type*> entries;
    entries.reserve(map.size());
    for (const auto& entry : map) entries.push_back(&entry);
    const auto by_key = [](const auto* a, const auto* b) { return a->first < b->first; };
    if (!std::is_sorted(entries.begin(), entries.end(), by_key))
      std::sort(entries.begin(), entries.end(), by_key);

    out_.open_map(entries.size());
    for (const auto* entry : entries) {
      write(entry->first);
      write(entry->second);
    }
  }

  template <class T>
  void write_struct(const T& value, WithVersion version = WithVersion::yes) {
    out_.open_map(kKeyCount<T> - (version == WithVersion::no));
    write_pairs(value, version, std::make_index_sequence<kKeyCount<T>>());
  }

  template <class T, std::size_t... Rank>
  void write_pairs([[maybe_unused]] const T& value, [[maybe_unused]] WithVersion version,
                   std::index_sequence<Rank...>) {
    (write_pair<Rank>(value, version), ...);
  }

  template <std::size_t Rank, class T>
  void write_pair([[maybe_unused]] const T& value, [[maybe_unused]] WithVersion version) {
    constexpr KeyOfField kNext = kSortedKeys<T>[Rank];
    if constexpr (kNext.field < boost::mp11::mp_size<Fields<T>>()) {
      out_.atom(kNext.key);
      write(value.*boost::mp11::mp_at_c<Fields<T>, kNext.field>::pointer);
    } else if constexpr (kNext.key == kStructKey) {
      out_.atom(kNext.key);
      out_.atom(kFormOf<T>.module);
    } else if (version == WithVersion::yes) {
      out_.atom(kNext.key);
      out_.integer(kFormOf<T>.version);
    }
  }

  TermWriter& out_;
  int depth_ = 0;
};

}  // namespace supervisorring::detail
