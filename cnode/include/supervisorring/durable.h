// Timers, messages and rows that are saved with the state of a server on demand.
//
// Timers and messages take effect if the handler returns and its state is saved, and then
// change their target exactly once. guides/reference-cpp.md has an example, and
// reference-servers.md the rules.
//
// In setup() and activate(), a timer of the same name and period keeps its time, and nothing takes
// effect before the server has a saved state.
//
// All functions throw std::logic_error in terminate() and outside a server on demand, and
// std::invalid_argument for a time, a name or an id that is out of range. With a full backlog,
// tell() and schedule() throw GenServer::Exit with the reason {backlog_full, Text}.
//
// Rows are saved and undone with the state too, and are read from the store on demand. What
// init() or setup() puts before the saved state is loaded counts only if there is none. Beyond a
// limit the request fails with {not_saved, Text}.
//
// In a TestWorker (testing.h), sent() has what was told, to {Supervisor, Id}, and advance() fires
// the timers. Rows need AsServer there.
#pragma once

#include <optional>
#include <string>
#include <string_view>
#include <type_traits>
#include <utility>
#include <vector>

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

// As a state, a row is refused if the type could not save it again without a loss.
template <class T>
T from_row(std::string_view collection, const Term& key, const Term& stored) {
  Mismatch mismatch;
  mismatch.exactness = Mismatch::Exactness::preferred;
  mismatch.allows_absent_keys = true;
  std::optional<T> value = decode_as<T>(stored, mismatch);
  const auto checked = value ? StoredForm::of(stored, saved_term(*value)) : Error{mismatch.text()};
  if (checked) return *std::move(value);

  constexpr std::size_t kShown = 100;
  throw GenServer::Exit{
      tuple(atom("bad_state"), binary("the row " + to_text(key, kShown) + " of " +
                                      std::string(collection) + ": " + checked.error()))};
}

// Awaits a function of durable_terms.h, which `read` calls with the continuation.
template <class Found, class Read>
class RowsAwaiter {
 public:
  explicit RowsAwaiter(Read read) : read_(std::move(read)) {}

  bool await_ready() const { return false; }
  void await_suspend(std::coroutine_handle<> handler) {
    read_([this, handler](Found found) {
      found_ = std::move(found);
      handler.resume();
    });
  }
  Found await_resume() { return std::move(found_); }

 private:
  Read read_;
  Found found_;
};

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

// ---- rows. A value is converted as a state is -------------------------------------------------

template <class Value>
void put_row(std::string_view collection, const RowKey& key, const Value& value) {
  if constexpr (std::is_convertible_v<const Value&, std::string_view>)
    put_row(collection, key, binary(std::string_view(value)));
  else put_row(collection, key, detail::saved_term(value));
}

// A row that is no `Value` throws GenServer::Exit with the reason {bad_state, Text}.
template <class Value = Term>
Task<std::optional<Value>> get_row(std::string collection, RowKey key) {
  const auto read = [&](auto then) { get_row(collection, key, std::move(then)); };
  detail::RowsAwaiter<std::optional<Term>, decltype(read)> awaiter(read);
  const std::optional<Term> found = co_await awaiter;

  if (!found) co_return std::nullopt;
  co_return std::optional<Value>(std::in_place,
                                 detail::from_row<Value>(collection, key.term(), *found));
}

// Returns the keys and values in ascending order of the keys, and throws as get_row() does.
template <class Key = Term, class Value = Term>
Task<std::vector<std::pair<Key, Value>>> rows(std::string collection, RowRange range = {}) {
  const auto read = [&](auto then) { rows(collection, range, std::move(then)); };
  detail::RowsAwaiter<std::vector<Row>, decltype(read)> awaiter(read);
  const std::vector<Row> found = co_await awaiter;

  std::vector<std::pair<Key, Value>> typed;
  typed.reserve(found.size());
  for (const Row& row : found)
    typed.emplace_back(detail::from_row<Key>(collection, row.key, row.key),
                       detail::from_row<Value>(collection, row.key, row.value));
  co_return typed;
}

// Deletes the rows that rows() would return, and returns their number.
inline Task<std::int64_t> delete_rows(std::string collection, RowRange range = {}) {
  const auto erase = [&](auto then) { delete_rows(collection, range, std::move(then)); };
  detail::RowsAwaiter<std::int64_t, decltype(erase)> awaiter(erase);
  co_return co_await awaiter;
}

}  // namespace supervisorring::durable
