// The functions of durable.h that take terms, so that a plain GenServer can use them too.
// durable.h includes this header, and says where they may be called and what they throw.
#pragma once

#include <chrono>
#include <concepts>
#include <cstdint>
#include <functional>
#include <limits>
#include <optional>
#include <string_view>
#include <type_traits>
#include <utility>
#include <vector>

#include "supervisorring/any_duration.h"
#include "supervisorring/result.h"
#include "supervisorring/term.h"

namespace supervisorring::durable {

// Runs the function in the server once the state that the running handler leaves is saved. Such
// functions run in their order and at most once, and none runs if its handler or the write fails.
// It may capture `this` to send messages. Later handlers may have run, so capture values instead of
// using the state.
//
//     void announce(int left) {
//       durable::after_save([left] { std::printf("%d tickets are left\n", left); });
//     }
void after_save(std::function<void()> effect);

// Returns the time by which timers fire: that of the ring, or the clock of a test.
std::chrono::sys_time<std::chrono::milliseconds> now();

// Returns the map that the running request has carried, such as the context of a trace. It is empty
// if there was none. call_child(), tell() and schedule() pass it on, also from a continuation.
Term meta();

// Replaces that map for the rest of the handler. Throws std::invalid_argument unless it is a map
// of at most 4,096 bytes in the external format. Both functions work in any child.
//
//     void trace_as(std::string_view id) {
//       if (durable::meta().find("trace") == nullptr)
//         durable::put_meta(Term::map({{atom("trace"), binary(id)}}));
//     }
void put_meta(const Term& map);

// When a timer fires: `after` a delay, `at` a time, or `every` period. With `every` and one of the
// others, the latter is the first time. Each can be up to 2^48 ms, as in Erlang. A
// system_clock::time_point ends in 2262, so use sys_seconds for a later `at`.
//
//     const durable::When kHourlyFromNow{.after = std::chrono::seconds(0),
//                                        .every = std::chrono::hours(1)};
struct When {
  std::optional<std::chrono::milliseconds> after = {};
  std::optional<std::chrono::sys_time<detail::AnyDuration>> at = {};
  std::optional<std::chrono::milliseconds> every = {};
};
inline When after(detail::AnyDuration delay) { return {.after = detail::saturated_ms(delay)}; }
inline When at(std::chrono::sys_time<detail::AnyDuration> time) { return {.at = time}; }
inline When every(detail::AnyDuration period) { return {.every = detail::saturated_ms(period)}; }

// How often a message or timer is tried whose handler crashes, before it becomes a dead letter. The
// pause begins at `backoff`, and doubles until it has reached `max_backoff`.
struct Retry {
  static constexpr std::int64_t kForever = std::numeric_limits<std::int64_t>::max();

  std::int64_t attempts = 10;
  std::chrono::milliseconds backoff{250};
  std::chrono::milliseconds max_backoff{30'000};
};

// Sends a saved message to handle_cast() of that server.
void tell(const Term& supervisor, const Term& id, const Term& message);
void tell(const Retry&, const Term& supervisor, const Term& id, const Term& message);
// Sends the message to this server's handle_info() later, and replaces any timer called `name`.
void schedule(const Term& name, const When&, const Term& message);
void schedule(const Retry&, const Term& name, const When&, const Term& message);

// Removes the timer called `name`, if there is one. It does not fire, even if it was due.
//
//     void stop_paying() { durable::cancel(atom("pay")); }
void cancel(const Term& name);

// Has the message or timer whose handler runs come again after the delay, and counts no attempt.
// The handler's state is saved as usual. Throws std::logic_error in any other callback.
//
//     void ship(bool is_in_stock) {
//       if (!is_in_stock) return durable::postpone(std::chrono::minutes(5));
//       durable::tell("Elixir.Orders", 17, "shipped");
//     }
void postpone(detail::AnyDuration delay);

// The key of a row is an integer of 64 bits, or at most 1,024 bytes. Integers sort first.
class RowKey {
 public:
  RowKey(Term key) : term_(std::move(key)) {}
  template <std::integral Integer>
  RowKey(Integer key)
      : term_(std::is_signed_v<Integer> ? integer(static_cast<std::int64_t>(key))
                                        : Term::unsigned_integer(static_cast<std::uint64_t>(key))) {
  }
  template <std::convertible_to<std::string_view> Text>
  RowKey(const Text& key) : term_(binary(std::string_view(key))) {}

  const Term& term() const { return term_; }

 private:
  Term term_;
};

struct Row {
  Term key, value;
};

// Selects rows, as in RowRange().before(17).last(50). Both bounds are exclusive.
class RowRange {
 public:
  RowRange() = default;
  [[nodiscard]] RowRange after(RowKey key) const {
    return {std::move(key), before_, count_, takes_last_};
  }
  [[nodiscard]] RowRange before(RowKey key) const {
    return {after_, std::move(key), count_, takes_last_};
  }
  // Each of these replaces the other.
  [[nodiscard]] RowRange first(std::int64_t count) const { return {after_, before_, count, false}; }
  [[nodiscard]] RowRange last(std::int64_t count) const { return {after_, before_, count, true}; }

 private:
  friend struct RowRangeReader;
  RowRange(std::optional<RowKey> after, std::optional<RowKey> before, std::int64_t count,
           bool takes_last)
      : after_(std::move(after)),
        before_(std::move(before)),
        count_(count),
        takes_last_(takes_last) {}

  std::optional<RowKey> after_, before_;
  std::int64_t count_ = std::numeric_limits<std::int64_t>::max();
  bool takes_last_ = false;
};

// Adds or replaces a row.
void put_row(std::string_view collection, const RowKey&, const Term& value);
// durable.h passes this for a value of a C++ type, so that the row keeps its later fields.
struct RowType {
  using Reencode = Result<Term> (*)(const Term& stored, bool keeps_later_fields);
  Reencode reencode = nullptr;
  Term nested_defaults = {};
};
void put_row(std::string_view collection, const RowKey&, const Term& value, const RowType&);
// Deletes a row, if it exists.
void delete_row(std::string_view collection, const RowKey&);

// These read rows, and pass them to `then` in ascending order of their keys. `then` runs later, but
// as a part of the calling handler: no message is handled between the two, and their changes are
// saved or undone together.
//
//     void rename_page(std::string from, std::string to) {
//       durable::get_row("visits", from, [=](std::optional<Term> visits) {
//         if (visits) durable::put_row("visits", to, *visits);
//         durable::delete_row("visits", from);
//       });
//     }
void get_row(std::string_view collection, const RowKey&,
             std::function<void(std::optional<Term>)> then);
void rows(std::string_view collection, const RowRange&, std::function<void(std::vector<Row>)> then);
// Deletes the rows that rows() would give, and then passes their number.
void delete_rows(std::string_view collection, const RowRange&,
                 std::function<void(std::int64_t)> then);

}  // namespace supervisorring::durable
