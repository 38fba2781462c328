// What the compiler knows of an Actor's handlers and hooks. actor.h has their rules.
#pragma once

#include <string_view>
#include <tuple>
#include <type_traits>

#include "supervisorring/actor_base.h"
#include "supervisorring/described.h"

// Follows the class, in the same namespace.
#define SR_HANDLERS(Type, ...)                       \
  SR_CHECK_HANDLERS(Type __VA_OPT__(, ) __VA_ARGS__) \
  BOOST_DESCRIBE_STRUCT(Type, (), (__VA_ARGS__)) static_assert(true)

#define SR_CHECK_HANDLERS(...) BOOST_DESCRIBE_PP_FOR_EACH(SR_CHECK_HANDLER, __VA_ARGS__)
// clang-format off
#define SR_CHECK_HANDLER(Type, name)                                                             \
  static_assert([]<class SrType>(SrType*) {                                                      \
    return requires { BOOST_DESCRIBE_PP_POINTER(SrType, name); };                                \
  }(static_cast<Type*>(nullptr)),                                                                \
  "the handler " #name " must be one public member function: give each overload its own name, "  \
  "or take a std::variant or std::optional");
// clang-format on

namespace supervisorring::detail {

template <class Method>
struct Signature;
template <class Class, class R, bool Noexcept, class... P>
struct Signature<R (Class::*)(P...) noexcept(Noexcept)> {
  using Returns = R;
  using Arguments = std::tuple<std::remove_cvref_t<P>...>;
  static constexpr bool kIsConst = false;
  static constexpr bool kTakesRvalues = (std::is_convertible_v<std::remove_cvref_t<P>, P> && ...);
};
template <class Class, class R, bool Noexcept, class... P>
struct Signature<R (Class::*)(P...) const noexcept(Noexcept)> : Signature<R (Class::*)(P...)> {
  static constexpr bool kIsConst = true;
};
// A static function cannot change the state either.
template <class R, bool Noexcept, class... P>
struct Signature<R (*)(P...) noexcept(Noexcept)> : Signature<R (GenServer::*)(P...) const> {};

template <class T>
inline constexpr bool kIsTask = false;
template <class T>
inline constexpr bool kIsTask<Task<T>> = true;

template <class R>
struct Awaited : std::remove_cvref<R> {};
template <class R>
struct Awaited<Task<R>> : std::type_identity<R> {};
template <auto Handler>
using ReplyOf = typename Awaited<typename Signature<decltype(Handler)>::Returns>::type;

template <class Class, unsigned Kind>
using ListedAs = boost::describe::describe_members<Class, boost::describe::mod_public | Kind>;
template <class Class, unsigned Kind>
using ListedWithStatic =
    boost::mp11::mp_append<ListedAs<Class, Kind>,
                           ListedAs<Class, Kind | boost::describe::mod_static>>;
template <class Class>
using PublicFunctions = ListedWithStatic<Class, boost::describe::mod_function>;
template <class Class>
using PublicVariables = ListedWithStatic<Class, 0>;
template <class Class>
struct CheckedHandlers {
  static_assert(
      boost::describe::has_describe_members<Class>::value,
      "this Actor needs SR_HANDLERS(Class, handlers...), after the class and in its namespace");
  using Type = boost::mp11::mp_eval_or<boost::mp11::mp_list<>, PublicFunctions, Class>;
};
template <class Class>
using Handlers = typename CheckedHandlers<Class>::Type;

// The type of a static or inherited function does not lead to the SR_RENAME beside the class.
template <class Class, auto Handler>
struct HandlerIn : Constant<Handler> {};

template <class Class, class Handler>
constexpr const char* request_name(Handler) {
  return name_or(HandlerIn<Class, Handler::pointer>(), Handler::name);
}

// Returns the C++ name of the handler for a request. A renamed handler also answers to its C++
// name, which saved timers and messages have.
template <class Class>
std::string_view handler_for(std::string_view request) {
  std::string_view found = request;
  boost::mp11::mp_for_each<Handlers<Class>>([&](auto each) {
    constexpr std::string_view kName = request_name<Class>(decltype(each)());
    if (kName != each.name && request == kName) found = each.name;
  });
  return found;
}

template <class Class>
constexpr bool has_handler(std::string_view name) {
  bool found = false;
  boost::mp11::mp_for_each<Handlers<Class>>([&](auto each) { found = found || name == each.name; });
  return found;
}

// A private member cannot be told from a missing one, except that its name is ambiguous in a class
// with both of these bases. So only the public members of a final class are seen.
struct HookNames {
  int setup, upgrade, activate;
};
template <class Class>
struct HookProbe : Class, HookNames {};

#define SR_HAS_MEMBER(name)        \
  ((requires { &Class::name; }) || \
   (!std::is_final_v<Class> && !requires { &HookProbe<Class>::name; }))
template <class Class>
concept HasSetup = SR_HAS_MEMBER(setup);
template <class Class>
concept HasUpgrade = SR_HAS_MEMBER(upgrade);
template <class Class>
concept HasActivate = SR_HAS_MEMBER(activate);
#undef SR_HAS_MEMBER

template <class Class, class Function>
Function Class::*as_member_of(Function GenServer::*);

// The language cannot tell whether a private or overloaded function overrides, so those pass.
template <class Class>
constexpr void check_callbacks() {
#define SR_CHECK_CALLBACK(name)                                                              \
  static_assert(                                                                             \
      has_handler<Class>(#name) || !requires { &Class::name; } ||                            \
          requires {                                                                         \
            requires std::is_convertible_v<decltype(&Class::name),                           \
                                           decltype(as_member_of<Class>(&GenServer::name))>; \
          },                                                                                 \
      #name " would never be called: give it the signature of GenServer's, or another name")
  SR_CHECK_CALLBACK(init);
  SR_CHECK_CALLBACK(handle_call);
  SR_CHECK_CALLBACK(handle_cast);
  SR_CHECK_CALLBACK(handle_info);
  SR_CHECK_CALLBACK(terminate);
  SR_CHECK_CALLBACK(save_state);
  SR_CHECK_CALLBACK(load_state);
  SR_CHECK_CALLBACK(conflict);
#undef SR_CHECK_CALLBACK
}

template <class Class, class Base>
concept KeepsHandleCall = std::same_as<decltype(&Class::handle_call), decltype(&Base::handle_call)>;
template <class Class, class Base>
concept KeepsSaveState = std::same_as<decltype(&Class::save_state), decltype(&Base::save_state)>;

// No code of the class runs around its handlers, and it saves only its `state`.
template <class Class, class Base>
concept OnlyHasHandlers = KeepsHandleCall<Class, Base> && KeepsSaveState<Class, Base> &&
    std::same_as<decltype(&Class::handle_cast), decltype(&Base::handle_cast)> &&
    std::same_as<decltype(&Class::handle_info), decltype(&Base::handle_info)>;

}  // namespace supervisorring::detail
