// SharedFunction: the type-erased callable of our own code. The public headers use std::function.
//
// It differs from std::function in one way: its copies may share the callable, so call a mutable
// lambda through only one of them. In return, each lambda costs the compiler two functions in place
// of fifteen, and its captures need no copy constructor. Copies may be used on any thread.
//
// An empty one becomes a std::function that is not empty, so test it before such a conversion.
#pragma once

#include <atomic>
#include <cstddef>
#include <new>
#include <type_traits>
#include <utility>

namespace supervisorring {
namespace detail {

// The part that does not depend on the signature.
class ErasedCallable {
 public:
  ErasedCallable() = default;
  ErasedCallable(const ErasedCallable& other) noexcept;
  ErasedCallable(ErasedCallable&& other) noexcept : parts_(other.parts_) { other.parts_ = {}; }
  ErasedCallable& operator=(ErasedCallable other) noexcept {
    std::swap(parts_, other.parts_);
    return *this;
  }
  ~ErasedCallable() {
    if (parts_.shared != nullptr) release();
  }

  explicit operator bool() const noexcept { return parts_.invoke != nullptr; }
  bool operator==(std::nullptr_t) const noexcept { return parts_.invoke == nullptr; }

 protected:
  struct Shared {
    std::atomic<std::size_t> owners;
    void (*destroy)(Shared*);
  };
  struct Parts {
    void (*invoke)() = nullptr;  // Its real type depends on the signature.
    Shared* shared = nullptr;    // It is null if the callable is in `small`.
    alignas(void*) std::byte small[2 * sizeof(void*)] = {};
  };
  mutable Parts parts_;

 private:
  void release() noexcept;
};

// std::is_invocable would instantiate several classes for each lambda.
template <class F, class Wrapper, class... Arguments>
concept WrappedBy = !std::is_same_v<std::decay_t<F>, Wrapper> && requires {
  std::declval<std::decay_t<F>&>()(std::declval<Arguments>()...);
};

}  // namespace detail

template <class Signature>
class SharedFunction;

template <class R, class... Arguments>
class SharedFunction<R(Arguments...)> : public detail::ErasedCallable {
 public:
  SharedFunction() = default;
  SharedFunction(std::nullptr_t) {}

  template <detail::WrappedBy<SharedFunction, Arguments...> Given>
  SharedFunction(Given&& given) {
    using F = std::decay_t<Given>;
    // A pointer or another wrapper may be empty.
    if constexpr (std::is_constructible_v<F, std::nullptr_t> &&
                  !std::is_function_v<std::remove_reference_t<Given>>)
      if (!given) return;

    if constexpr (kIsSmall<F>) ::new (parts_.small) F(static_cast<Given&&>(given));
    else parts_.shared = new Holder<F>{{1, &destroy<F>}, static_cast<Given&&>(given)};
    parts_.invoke = reinterpret_cast<void (*)()>(&invoke<F>);
  }

  // REQUIRES: it is not empty.
  R operator()(Arguments... with) const {
    using Invoke = R (*)(Parts&, Arguments && ...);
    return reinterpret_cast<Invoke>(parts_.invoke)(parts_, static_cast<Arguments&&>(with)...);
  }

 private:
  template <class F>
  static constexpr bool kIsSmall = std::is_trivially_copyable_v<F> &&
                                   sizeof(F) <= sizeof(Parts::small) &&
                                   alignof(F) <= alignof(void*);
  template <class F>
  struct Holder : Shared {
    F callable;
  };

  template <class F>
  static void destroy(Shared* shared) {
    delete static_cast<Holder<F>*>(shared);
  }

  template <class F>
  static R invoke(Parts& parts, Arguments&&... with) {
    F* callable = nullptr;
    if constexpr (kIsSmall<F>) callable = reinterpret_cast<F*>(parts.small);
    else callable = &static_cast<Holder<F>*>(parts.shared)->callable;
    return static_cast<R>((*callable)(static_cast<Arguments&&>(with)...));
  }
};

}  // namespace supervisorring
