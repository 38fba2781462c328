// Detects that a struct has more fields than its declarations (described.h) list.
//
// A structured binding gives the fields of most classes. It refuses a class that has fields both in
// a base and outside it, an anonymous union, or a private field. If such a class is an aggregate,
// its initializers are counted instead. Otherwise, only a size without a spare byte shows that no
// field is missing.
#pragma once

#include <boost/mp11/algorithm.hpp>
#include <cstddef>
#include <cstdint>
#include <tuple>
#include <type_traits>

// Defines SrBound as an mp_list of the types of the fields, or as std::nullptr_t. It is a macro, so
// that it can have the access of a friend. The pack is from C++26.
// clang-format off
#if __has_builtin(__builtin_structured_binding_size)
#define SR_BIND_FIELDS(Type)                                                  \
  _Pragma("GCC diagnostic push")                                              \
  _Pragma("GCC diagnostic ignored \"-Wc++26-extensions\"")                    \
  const auto sr_bind = []<class SrType>([[maybe_unused]] SrType* whole) {     \
    if constexpr (!requires { std::tuple_size<SrType>::value; } &&            \
                  requires { __builtin_structured_binding_size(SrType); }) {  \
      [[maybe_unused]] auto& [... sr_fields] = *whole;                        \
      return ::boost::mp11::mp_list<decltype(sr_fields)...>();                \
    } else {                                                                  \
      return nullptr;                                                         \
    }                                                                         \
  };                                                                          \
  _Pragma("GCC diagnostic pop")                                               \
  using SrBound = decltype(sr_bind(static_cast<Type*>(nullptr)))
#else
#define SR_BIND_FIELDS(Type) using SrBound = std::nullptr_t
#endif
// clang-format on

namespace supervisorring::detail {

enum class FieldList : std::uint8_t { complete, incomplete, unknown };

// What SR_NOT_SAVED knows of its class.
template <class BoundFields, class... Types>
struct NotSaved {
  using Bound = BoundFields;
  using Listed = boost::mp11::mp_list<Types...>;
};

template <class T>
constexpr auto supervisorring_not_saved(T* const*) {
  SR_BIND_FIELDS(T);
  return NotSaved<SrBound>();
}

// It does not convert to a base, which is left to brace elision, so that each of its fields counts.
template <class Owner, bool IsEmpty>
struct Initializer {
  template <class T, std::size_t = sizeof(T)>
  requires(std::is_empty_v<T> == IsEmpty && (IsEmpty || !std::is_base_of_v<T, Owner>)) operator T()
      const {
    __builtin_trap();
  }
};

// A large array would otherwise exceed the compiler's depth of instantiation.
inline constexpr std::size_t kMaxInitializers = 100;

// Counts the values in T that follow the Given ones. An empty base or field has nothing to lose.
template <class Owner, class T, class... Given>
constexpr std::size_t count_values() {
  using Value = Initializer<Owner, false>;
  using Empty = Initializer<Owner, true>;
  if constexpr (sizeof...(Given) == kMaxInitializers) return 0;
  else if constexpr (requires { T{Given()..., Value()}; })
    return 1 + count_values<Owner, T, Given..., Value>();
  else if constexpr (requires { T{Given()..., Empty()}; })
    return count_values<Owner, T, Given..., Empty>();
  else return 0;
}

template <class Field>
struct OnlyField {
  Field field;
};

template <class T, class Bound, class... Listed>
constexpr FieldList judge_fields(boost::mp11::mp_list<Listed...> listed) {
  using enum FieldList;
  using boost::mp11::mp_remove_if;
  using boost::mp11::mp_size;
  if constexpr (!std::is_null_pointer_v<Bound>) {
    constexpr std::size_t kListed = mp_size<mp_remove_if<decltype(listed), std::is_empty>>();
    return mp_size<mp_remove_if<Bound, std::is_empty>>() > kListed ? incomplete : complete;
  } else {
    if constexpr (std::is_aggregate_v<T> && !std::is_union_v<T>) {
      constexpr std::size_t kListed = (0 + ... + count_values<T, OnlyField<Listed>>());
      constexpr std::size_t kFound = count_values<T, T>();
      // The count stops early at a base that has a constructor.
      if (kFound >= kListed && kListed < kMaxInitializers)
        return kFound > kListed ? incomplete : complete;
    }

    constexpr std::size_t kVtable = std::is_polymorphic_v<T> ? sizeof(void*) : 0;
    constexpr bool kIsFull = sizeof(T) <= (kVtable + ... + sizeof(OnlyField<Listed>));
    // An older compiler would refuse any class with a constructor, which a newer one can count.
    return kIsFull || !__has_builtin(__builtin_structured_binding_size) ? complete : unknown;
  }
}

}  // namespace supervisorring::detail
