// Expected<T, E>: a value or the reason for its absence, as {:ok, value} or {:error, reason}.
//
//     #include <supervisorring/expected.h>
//     using namespace supervisorring;
//
//     Expected<int> half(int number) {
//       if (number % 2 != 0) return Unexpected(Atom("odd"));
//       return number / 2;
//     }
//
// The reason is an Atom unless you name another type. An Expected<void, E> is :ok or
// {:error, reason}, and `return {};` is its success. A coroutine returns a Task<Expected<T, E>>.
//
// An error is an ordinary reply, so it undoes no change to the state. A caller in C++ gets the same
// Expected, whereas a timeout or a crash throws RequestFailed.
//
// The members are named as those of C++23's std::expected. No other header includes this one, since
// a program may have its own types of these names.
#pragma once

#include <concepts>
#include <optional>
#include <stdexcept>
#include <type_traits>
#include <utility>
#include <variant>

#include "supervisorring/codec.h"

namespace supervisorring {

template <class E>
struct Unexpected {
  explicit Unexpected(E why) : reason(std::move(why)) {}
  E reason;
};

template <class T, class E = Atom>
class [[nodiscard]] Expected {
  using Value = std::conditional_t<std::is_void_v<T>, std::monostate, T>;

 public:
  Expected() = default;
  template <class From = Value,
            class = std::enable_if_t<!std::is_same_v<std::remove_cvref_t<From>, Expected>>,
            class = std::enable_if_t<std::is_convertible_v<From, Value>>>
  Expected(From&& value) : state_(std::in_place_index<0>, std::forward<From>(value)) {}
  template <std::convertible_to<E> From>
  Expected(Unexpected<From> error) : state_(std::in_place_index<1>, std::move(error.reason)) {}

  bool has_value() const { return state_.index() == 0; }
  explicit operator bool() const { return has_value(); }

  // These throw std::runtime_error with the reason if there is no value.
  Value& value() & {
    check();
    return std::get<0>(state_);
  }
  const Value& value() const& {
    check();
    return std::get<0>(state_);
  }
  Value&& value() && { return std::move(value()); }
  Value& operator*() & { return value(); }
  const Value& operator*() const& { return value(); }
  Value&& operator*() && { return std::move(value()); }
  Value* operator->() { return &value(); }
  const Value* operator->() const { return &value(); }

  // Throws std::bad_variant_access if there is a value.
  const E& error() const { return std::get<1>(state_); }

  bool operator==(const Expected&) const = default;

 private:
  void check() const {
    constexpr std::size_t kShown = 500;
    if (has_value()) return;
    throw std::runtime_error("expected a value, got the error " +
                             to_text(as_term(error()), kShown));
  }

  std::variant<Value, E> state_;
};

template <class T, class E>
struct Codec<Expected<T, E>> : detail::OkOrErrorCodec<Expected<T, E>, T, E, Unexpected<E>> {};

}  // namespace supervisorring
