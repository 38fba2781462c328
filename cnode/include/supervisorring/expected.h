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
// It is a std::expected whose accessors are checked, and a handler may also return the standard's
// type. No other header includes this one, since a program may have its own types of these names.
#pragma once

#include <expected>
#include <memory>
#include <stdexcept>
#include <utility>
#include <variant>

#include "supervisorring/codec.h"

namespace supervisorring {

template <class E>
using Unexpected = std::unexpected<E>;

template <class T, class E = Atom>
class [[nodiscard]] Expected : public std::expected<T, E> {
  using Standard = std::expected<T, E>;

 public:
  using Standard::Standard;
  Expected(Standard standard) : Standard(std::move(standard)) {}

  // These throw std::runtime_error with the reason if there is no value.
  template <class Self>
  decltype(auto) value(this Self&& self) {
    self.check();
    return std::forward<Self>(self).Standard::operator*();
  }
  template <class Self>
  decltype(auto) operator*(this Self&& self) {
    return std::forward<Self>(self).value();
  }
  auto* operator->(this auto&& self) { return std::addressof(self.value()); }

  // Throws std::bad_variant_access if there is a value.
  template <class Self>
  decltype(auto) error(this Self&& self) {
    if (self.has_value()) throw std::bad_variant_access();
    return std::forward<Self>(self).Standard::error();
  }

  // The standard's operators would take the second operand for a value. As a template, this one
  // converts neither operand, so it does not compete where one is a value.
  template <std::same_as<Expected> Same>
  friend bool operator==(const Same& a, const Same& b) {
    return static_cast<const Standard&>(a) == static_cast<const Standard&>(b);
  }

 private:
  void check() const {
    constexpr std::size_t kShown = 500;
    if (this->has_value()) return;
    throw std::runtime_error("expected a value, got the error " +
                             to_text(as_term(Standard::error()), kShown));
  }
};

template <class T, class E>
struct Codec<Expected<T, E>> : detail::OkOrErrorCodec<Expected<T, E>, T, E, Unexpected<E>> {};

}  // namespace supervisorring
