// Result<T>: a value, or one clear line saying what was expected and what came.
//
// Used for everything that a peer, a file or a user can get wrong. No exception leaves a core.
// `return {};` is the success of a Result<void>.
#pragma once

#if __cplusplus <= 202002L
#error "supervisorring needs C++23: compile with -std=c++23"
#endif

#include <expected>
#include <stdexcept>
#include <string>
#include <type_traits>
#include <utility>
#include <variant>

namespace supervisorring {

struct Error {
  std::string text;  // one line, no trailing newline: what was expected, what came, from whom
};

template <class T>
class [[nodiscard]] Result {
  using Value = std::conditional_t<std::is_void_v<T>, std::monostate, T>;

 public:
  Result() requires(std::is_void_v<T>) = default;
  // NOLINT: implicit by design
  Result(const Value& value) : state_(std::in_place, value) {}
  // NOLINT: implicit by design
  Result(Value&& value) : state_(std::in_place, std::move(value)) {}
  // NOLINT: implicit by design
  Result(Error error) : state_(std::unexpect, std::move(error)) {}

  explicit operator bool() const { return state_.has_value(); }
  bool ok() const { return state_.has_value(); }

  // Throws std::runtime_error with the error's text where there is no value.
  Value& value() & { return check(), *state_; }
  const Value& value() const& { return check(), *state_; }
  Value&& value() && { return check(), std::move(*state_); }
  Value& operator*() & { return value(); }
  const Value& operator*() const& { return value(); }
  Value* operator->() { return &value(); }
  const Value* operator->() const { return &value(); }

  // Throws std::bad_variant_access if there is a value.
  const std::string& error() const {
    if (ok()) throw std::bad_variant_access();
    return state_.error().text;
  }

 private:
  void check() const {
    if (!ok()) throw std::runtime_error(error());
  }

  std::expected<Value, Error> state_;
};

}  // namespace supervisorring
