// What the compiler knows of an Actor's handlers and hooks. actor.h has their rules.
#pragma once

#include <string_view>
#include <tuple>
#include <type_traits>

#include "supervisorring/actor_base.h"
#include "supervisorring/described.h"

// Follows the class, in the same namespace.
#define SR_HANDLERS(Type, ...) BOOST_DESCRIBE_STRUCT(Type, (), (__VA_ARGS__)) static_assert(true)

namespace supervisorring::detail {

template <class Method>
struct Signature;
template <class Class, class R, bool Noexcept, class... P>
struct Signature<R (Class::*)(P...) noexcept(Noexcept)> {
  using Returns = R;
  using Arguments = std::tuple<std::remove_cvref_t<P>...>;
  static constexpr bool kIsConst = false;
};
template <class Class, class R, bool Noexcept, class... P>
struct Signature<R (Class::*)(P...) const noexcept(Noexcept)> : Signature<R (Class::*)(P...)> {
  static constexpr bool kIsConst = true;
};

template <class T>
inline constexpr bool kIsTask = false;
template <class T>
inline constexpr bool kIsTask<Task<T>> = true;

template <class Class>
using Handlers = boost::describe::describe_members<Class, boost::describe::mod_public |
                                                              boost::describe::mod_function>;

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

template <class Class>
constexpr bool has_stray_activate() {
  return HasActivate<Class> && !std::is_base_of_v<Activated, Class> &&
         !has_handler<Class>("activate");
}

template <class Class, class Function>
using MemberOf = Function Class::*;

template <class Class>
constexpr void check_callbacks() {
  static_assert(!std::is_base_of_v<Activated, Class> || std::is_convertible_v<Class*, Activated*>,
                "activate() needs Activated as a public base");
#define SR_CHECK_CALLBACK(name, ...)                                                             \
  if constexpr (!has_handler<Class>(#name) && requires { &Class::name; })                        \
  static_assert(!std::is_member_function_pointer_v<decltype(&Class::name)> ||                    \
                    std::is_convertible_v<decltype(&Class::name), MemberOf<Class, __VA_ARGS__>>, \
                #name " would never be called: its type must be " #__VA_ARGS__)
  SR_CHECK_CALLBACK(init, GenServer::InitResult(const Term&));
  SR_CHECK_CALLBACK(handle_call, GenServer::CallReaction(const Term&, const GenServer::From&));
  SR_CHECK_CALLBACK(handle_cast, GenServer::Reaction(const Term&));
  SR_CHECK_CALLBACK(handle_info, GenServer::Reaction(const Term&));
  SR_CHECK_CALLBACK(terminate, void(const Term&));
  SR_CHECK_CALLBACK(save_state, std::optional<Term>());
  SR_CHECK_CALLBACK(load_state, void(const Term&));
  SR_CHECK_CALLBACK(conflict, void(const Term&));
#undef SR_CHECK_CALLBACK
}

// No code of the class runs around its handlers, and it saves only its `state`.
template <class Class, class Base>
concept OnlyHasHandlers =
    std::same_as<decltype(&Class::handle_call), decltype(&Base::handle_call)> &&
    std::same_as<decltype(&Class::handle_cast), decltype(&Base::handle_cast)> &&
    std::same_as<decltype(&Class::handle_info), decltype(&Base::handle_info)> &&
    std::same_as<decltype(&Class::save_state), decltype(&Base::save_state)>;

}  // namespace supervisorring::detail
