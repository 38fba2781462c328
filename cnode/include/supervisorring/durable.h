// Timers, messages and rows that are saved with the state of a server on demand.
//
// They take effect if the handler returns and its state is saved. A timer or message then changes
// its target exactly once. guides/cpp/state.md has examples with tests, and durable_terms.h has
// cancel(), postpone(), after_save(), delete_row() and the forms that take terms.
//
// Call these functions on the thread of a handler, of setup() or of activate(). They throw
// std::logic_error in terminate() and outside a server on demand, and std::invalid_argument for a
// time, a name, a key or an id that is out of range.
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
  Result<T> value = from_stored<T>(stored, StoredForm::keeps_later_fields());
  const auto checked =
      value ? StoredForm::of_state(stored, saved_term(*value)) : Error{value.error()};
  if (checked) return std::move(value).value();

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

// Sends a message to that handler of the server `id`, which must be a server on demand. The
// compiler checks the arguments. Messages from one server to another keep their order.
//
//     #include <supervisorring/durable.h>
//     using namespace supervisorring;
//
//     struct Funds { std::int64_t cents = 0; };
//     SR_STATE(Funds, 1, cents);
//
//     struct Account : Actor<Account, Funds> {
//       void deposit(std::int64_t cents) { state.cents += cents; }
//       void transfer(std::string to, std::int64_t cents) {
//         state.cents -= cents;
//         durable::tell<&Account::deposit>("Elixir.Accounts", to, cents);
//       }
//     };
//     SR_HANDLERS(Account, deposit, transfer);
//
// In setup() or activate(), the message is sent at every activation, and counts as a change of the
// first request. With a full backlog, it throws GenServer::Exit with the reason
// {backlog_full, Text}.
template <auto Handler, class Id, class... Arguments>
void tell(std::string_view supervisor, const Id& id, const Arguments&... arguments) {
  tell(atom(supervisor), as_term(id), detail::durable_message<Handler>(arguments...));
}

// Sends a message to that handler of this server later. The timer replaces any timer called `name`,
// which is a term of up to 1,024 encoded bytes.
//
//     void pay_daily() {
//       durable::schedule<&Account::deposit>(atom("pay"), durable::every(std::chrono::days(1)), 5);
//     }
//
// You can call it in setup() or activate() without resetting an existing timer that has the same
// name and period. A new server's timer is saved with its first request. Beyond 4 MiB of timers, it
// throws GenServer::Exit with the reason {backlog_full, Text}.
template <auto Handler, class... Arguments>
void schedule(const Term& name, const When& when, const Arguments&... arguments) {
  schedule(name, when, detail::durable_message<Handler>(arguments...));
}

// As tell() above, for a server whose class you do not have, such as one in Elixir. The message is
// {Name, Arguments...}, or the atom Name alone.
template <class Id, class... Arguments>
void tell(std::string_view supervisor, const Id& id, std::string_view name,
          const Arguments&... arguments) {
  tell(atom(supervisor), as_term(id), detail::request_of(name, arguments...));
}

// These three also take a Retry, which sets the attempts and the pauses between them.
//
//     void refund(std::string to) {
//       const durable::Retry patient{.attempts = durable::Retry::kForever};
//       durable::tell<&Account::deposit>(patient, "Elixir.Accounts", to, 100);
//     }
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

// ---- rows ------------------------------------------------------------------------------------

// Adds or replaces a row. The value is converted as a state is, and is saved or undone together
// with the state. Beyond a limit on rows, the request fails with {not_saved, Text}.
//
//     Task<int> count_visit(std::string page) {
//       const std::optional<int> before = co_await durable::get_row<int>("visits", page);
//       durable::put_row("visits", page, before.value_or(0) + 1);
//       co_return before.value_or(0) + 1;
//     }
//
// The fields that a later release has added to the row stay, unless the value is a Term.
//
// What init() or setup() puts before the saved state is loaded is kept only if the server has no
// saved state. activate() can change rows, and upgrade() cannot. The functions for rows throw
// std::logic_error in a function of after_save().
template <class Value>
void put_row(std::string_view collection, const RowKey& key, const Value& value) {
  if constexpr (std::is_convertible_v<const Value&, std::string_view>)
    put_row(collection, key, binary(std::string_view(value)));
  else if constexpr (std::is_arithmetic_v<Value> ||
                     !requires(const Term& term, Mismatch& mismatch) {
                       Codec<Value>::decode(term, mismatch);
                     })
    put_row(collection, key, detail::saved_term(value));
  else
    put_row(collection, key, detail::saved_term(value),
            {&detail::reencoded<Value>, detail::NestedDefaults::of<Value>()});
}

// Reads a row from the store, and returns its value, or nullopt if there is none. A handler sees
// its own changes. Throws GenServer::Exit with the reason {bad_state, Text} if `Value` cannot hold
// all of the row.
template <class Value = Term>
Task<std::optional<Value>> get_row(std::string collection, RowKey key) {
  const auto read = [&](auto then) { get_row(collection, key, std::move(then)); };
  detail::RowsAwaiter<std::optional<Term>, decltype(read)> awaiter(read);
  const std::optional<Term> found = co_await awaiter;

  if (!found) co_return std::nullopt;
  co_return std::optional<Value>(std::in_place,
                                 detail::from_row<Value>(collection, key.term(), *found));
}

// Returns the keys and values of the range in ascending order of the keys, and throws as get_row()
// does.
//
//     Task<std::size_t> count_pages() {
//       const auto visits = co_await durable::rows<std::string, int>("visits");
//       co_return visits.size();
//     }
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
