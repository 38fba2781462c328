// ChildRef: a handle by which one Actor calls another. The compiler checks the handler, the
// arguments and the result. client.h has the same for a program that is no member.
//
//     Task<std::int64_t> add_five(std::string id) {
//       const ChildRef<Counter> counter("Elixir.Counters", id);
//       co_return co_await counter.call<&Counter::add>(5);
//     }
//
// A handle has only the supervisor's name and the id, so it stays valid when the child moves.
#pragma once

#include <string_view>
#include <tuple>
#include <type_traits>
#include <utility>

#include "supervisorring/awaitables.h"
#include "supervisorring/handlers.h"

namespace supervisorring {
namespace detail {

template <class Class, auto Handler>
constexpr std::string_view handler_name() {
  std::string_view name;
  boost::mp11::mp_for_each<Handlers<Class>>([&](auto each) {
    if (std::is_same_v<Constant<decltype(each)::pointer>, Constant<Handler>>) name = each.name;
  });
  return name;
}

template <class Parameter, class Given>
constexpr bool kFitsParameter = std::is_convertible_v<const Given&, Parameter> &&
                                !(std::is_integral_v<Parameter> && !std::is_integral_v<Given>);

template <class... P, class... Given>
constexpr bool arguments_fit(std::tuple<P...>*, std::tuple<Given...>*) {
  using Parameters = std::tuple<P...>;
  if constexpr (sizeof...(Given) == sizeof...(P)) {
    return (kFitsParameter<P, Given> && ...);
  } else if constexpr (sizeof...(Given) < sizeof...(P)) {
    using Last = boost::mp11::mp_back<Parameters>;
    constexpr bool kMayBeOmitted = kIsOptional<Last> || Described<Last, AsKeywords>;
    return kMayBeOmitted &&
           arguments_fit(static_cast<boost::mp11::mp_pop_back<Parameters>*>(nullptr),
                         static_cast<std::tuple<Given...>*>(nullptr));
  } else {
    return false;
  }
}

// SR_HANDLERS of the class lists the handler, and the arguments convert to its parameters.
template <class Class, auto Handler, class... Given>
concept Handles =
    (!handler_name<Class, Handler>().empty()) &&
    arguments_fit(static_cast<typename Signature<decltype(Handler)>::Arguments*>(nullptr),
                  static_cast<std::tuple<Given...>*>(nullptr));

// An integer is not narrowed here, so the server refuses one that is out of range.
template <class Parameter, class Given>
Term encode_argument(const Given& given) {
  if constexpr (std::is_integral_v<Parameter>) return as_term(given);
  else return as_term<Parameter>(given);
}

template <class Class, auto Handler, class... Given>
Term typed_request(const Given&... given) {
  using Parameters = typename Signature<decltype(Handler)>::Arguments;
  return [&]<std::size_t... I>(std::index_sequence<I...>) {
    return request_of(handler_name<Class, Handler>(),
                      encode_argument<std::tuple_element_t<I, Parameters>>(given)...);
  }
  (std::index_sequence_for<Given...>());
}

// The server may have another version of the class, and a caller that expects void must learn that.
inline Answer failing_bad_request(const Answer& answer) {
  const Term& reply = answer.value;
  const bool is_refusal = reply.is_tagged("error", 2) && reply[1].is_tagged("bad_request", 2);
  return is_refusal ? Answer{false, reply[1]} : answer;
}

}  // namespace detail

template <class Class>
class ChildRef {
 public:
  template <class Id>
  ChildRef(std::string_view supervisor, const Id& id)
      : supervisor_(atom(supervisor)), id_(as_term(id)) {}

  // Calls the handler as call_child() in awaitables.h does, and returns its result. Throws
  // RequestFailed, with the reason {bad_request, Text} if the child has refused the request.
  template <auto Handler, class... Arguments>
  requires detail::Handles<Class, Handler, Arguments...>
  auto call(const Arguments&... arguments) const {
    return Pending<detail::ReplyOf<Handler>>(
        [*this, request = detail::typed_request<Class, Handler>(arguments...)](
            ActorBase& actor, Duration timeout, GenServer::Continuation then) {
          actor.process().call_child(supervisor_, id_, request, timeout,
                                     [then = std::move(then)](const Answer& answer) {
                                       then(detail::failing_bad_request(answer));
                                     });
        });
  }

  // Casts to the handler as cast_child() in awaitables.h does.
  template <auto Handler, class... Arguments>
  void cast(const Arguments&... arguments) const {
    // It is no constraint, since a handler may cast to its own class.
    static_assert(detail::Handles<Class, Handler, Arguments...>,
                  "SR_HANDLERS has to list the handler, and the arguments have to fit it");
    ActorBase::current().process().cast_child(supervisor_, id_,
                                              detail::typed_request<Class, Handler>(arguments...));
  }

 private:
  Term supervisor_, id_;
};

}  // namespace supervisorring
