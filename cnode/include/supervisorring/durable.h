// Timers and messages that are saved with the state of a server on demand.
//
// They take effect if the handler returns and its state is saved, and then change their target
// exactly once. guides/reference-cpp.md has an example, and reference-servers.md the rules.
//
// In setup() and activate(), a timer of the same name and period keeps its time, and nothing takes
// effect before the server has a saved state.
//
// All functions throw std::logic_error in terminate() and outside a server on demand, and
// std::invalid_argument for a time, a name or an id that is out of range. With a full backlog,
// tell() and schedule() throw GenServer::Exit with the reason {backlog_full, Text}.
//
// In a TestWorker (testing.h), sent() has what was told, to {Supervisor, Id}, and advance() fires
// the timers.
#pragma once

#include <string_view>
#include <type_traits>

#include "supervisorring/actor.h"
#include "supervisorring/child_ref.h"
#include "supervisorring/durable_terms.h"

namespace supervisorring::detail {

template <class Member, class Class>
Class* class_of(Member Class::*);

// It is no constraint, since a handler calls it before SR_HANDLERS has listed its own class.
template <auto Handler, class... Given>
Term durable_message(const Given&... given) {
  using Class = std::remove_pointer_t<decltype(class_of(Handler))>;
  static_assert(Handles<Class, Handler, Given...>,
                "SR_HANDLERS has to list the handler, and the arguments have to fit it");
  return typed_request<Class, Handler>(given...);
}

}  // namespace supervisorring::detail

namespace supervisorring::durable {

// These name a handler of an Actor, whose parameters the compiler checks.
template <auto Handler, class Id, class... Arguments>
void tell(std::string_view supervisor, const Id& id, const Arguments&... arguments) {
  tell(atom(supervisor), as_term(id), detail::durable_message<Handler>(arguments...));
}
template <auto Handler, class... Arguments>
void schedule(const Term& name, const When& when, const Arguments&... arguments) {
  schedule(name, when, detail::durable_message<Handler>(arguments...));
}

// Sends {Name, Arguments...}, or the atom Name alone, as to a server in Elixir.
template <class Id, class... Arguments>
void tell(std::string_view supervisor, const Id& id, std::string_view name,
          const Arguments&... arguments) {
  tell(atom(supervisor), as_term(id), detail::request_of(name, arguments...));
}

// The same three with other attempts and pauses than the default.
template <auto Handler, class Id, class... Arguments>
void tell(const Retry& retry, std::string_view supervisor, const Id& id,
          const Arguments&... arguments) {
  tell(retry, atom(supervisor), as_term(id), detail::durable_message<Handler>(arguments...));
}
template <auto Handler, class... Arguments>
void schedule(const Retry& retry, const Term& name, const When& when,
              const Arguments&... arguments) {
  schedule(retry, name, when, detail::durable_message<Handler>(arguments...));
}
template <class Id, class... Arguments>
void tell(const Retry& retry, std::string_view supervisor, const Id& id, std::string_view name,
          const Arguments&... arguments) {
  tell(retry, atom(supervisor), as_term(id), detail::request_of(name, arguments...));
}

}  // namespace supervisorring::durable
