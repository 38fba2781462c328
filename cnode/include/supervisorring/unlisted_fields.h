// Detects that a struct has more fields than its declaration (described.h) lists.
//
// C++20 cannot enumerate fields, so this counts the initializers that an aggregate accepts. Any
// other class is judged by its size. Either test can miss a field, but must never invent one.
#pragma once

#include <boost/mp11/list.hpp>
#include <cstddef>
#include <type_traits>

namespace supervisorring::detail {

// Converts to the types that a Kind accepts. For any other array or aggregate, brace elision tries
// its first element. A constructor that takes anything is ambiguous with these conversions, so its
// body, which might not compile, is never instantiated.
template <class Kind>
struct Initializer {
  Initializer() = default;
  Initializer(const Initializer&) = delete;  // Otherwise std::any would try to store it.
  template <class T, std::size_t = sizeof(T), std::enable_if_t<Kind::template kAccepts<T>, int> = 0>
  operator T() && {
    __builtin_trap();
  }
  template <class T, std::size_t = sizeof(T),
            std::enable_if_t<!Kind::template kAccepts<T> && !std::is_aggregate_v<T>, long> = 0>
  operator T() && = delete;
};

// A base is left to brace elision, so that each of its fields counts.
template <class Owner>
struct PlainValue {
  template <class T>
  static constexpr bool kAccepts =
      !std::is_empty_v<T> && !(std::is_base_of_v<T, Owner> && std::is_aggregate_v<T>);
};
// For a type such as std::optional, the Inner kind is ambiguous, since it also fits the content.
template <class Inner>
struct WrapperOf {
  template <class T>
  static constexpr bool kAccepts =
      Inner::template kAccepts<T> && !std::is_convertible_v<Initializer<Inner>, T>;
};
// An empty base or field has nothing to lose.
struct EmptyValue {
  template <class T>
  static constexpr bool kAccepts = std::is_empty_v<T>;
};

template <class T, class... Kinds>
concept InitializedBy = requires {
  T{Initializer<Kinds>()...};
};

// A large array would otherwise exceed the compiler's depth of instantiation.
inline constexpr std::size_t kMaxInitializers = 100;

// Counts the values in T that follow those of the Given kinds.
template <class Owner, class T, class... Given>
constexpr std::size_t count_values() {
  using Plain = PlainValue<Owner>;
  using Wrapper = WrapperOf<Plain>;
  if constexpr (sizeof...(Given) == kMaxInitializers) return 0;
  else if constexpr (InitializedBy<T, Given..., Plain>)
    return 1 + count_values<Owner, T, Given..., Plain>();
  else if constexpr (InitializedBy<T, Given..., Wrapper>)
    return 1 + count_values<Owner, T, Given..., Wrapper>();
  else if constexpr (InitializedBy<T, Given..., WrapperOf<Wrapper>>)
    return 1 + count_values<Owner, T, Given..., WrapperOf<Wrapper>>();
  else if constexpr (InitializedBy<T, Given..., EmptyValue>)
    return count_values<Owner, T, Given..., EmptyValue>();
  else return 0;
}

template <class Field>
struct OnlyField {
  Field field;
};

// An empty base takes up space if the first field has the same one, which no container does.
template <class Field>
concept MayShareBase = !std::is_scalar_v<Field> && !requires {
  typename Field::allocator_type;
};

// No field is padded beyond the alignment of its class. Without the standard layout, each may come
// from a base that has a pointer to a vtable.
template <class T, class... Listed>
constexpr bool is_larger_than_fields() {
  std::size_t units = (0 + ... + ((sizeof(OnlyField<Listed>) + alignof(T) - 1) / alignof(T)));
  if (!std::is_standard_layout_v<T>) units += sizeof...(Listed);
  if ((MayShareBase<Listed> || ...)) ++units;
  return !std::is_empty_v<T> && !std::is_polymorphic_v<T> && sizeof(T) > units * alignof(T);
}

template <class T, class... Listed>
constexpr bool has_unlisted_field(boost::mp11::mp_list<Listed...>) {
  if constexpr (std::is_aggregate_v<T> && !std::is_union_v<T>) {
    constexpr std::size_t kListed = (0 + ... + count_values<T, OnlyField<Listed>>());
    constexpr std::size_t kFound = count_values<T, T>();
    if (kFound >= kListed && kListed < kMaxInitializers) return kFound > kListed;
  }
  return is_larger_than_fields<T, Listed...>();
}

}  // namespace supervisorring::detail
