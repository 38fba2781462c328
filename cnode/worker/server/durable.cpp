#include <algorithm>
#include <cstddef>
#include <cstdint>
#include <stdexcept>
#include <string>
#include <utility>

#include "cluster/hash_ring/consistent_hash.h"
#include "otp/term/extent.h"
#include "supervisorring/durable_terms.h"
#include "supervisorring/external_format.h"
#include "worker/child/child_strand.h"
#include "worker/server/message_table.h"
#include "worker/server/request_meta.h"

namespace supervisorring::durable {
namespace {

// The dispatcher names the timers that it is busy with in each request.
// As milliseconds this is in 1973, and as seconds in the year 5138.
constexpr std::chrono::milliseconds kLeastUnixTime{100'000'000'000};
constexpr std::size_t kMaxTimerNameBytes = 1024;

ServerRunner& posting_server(const char* refusal) {
  ServerRunner* const runner = ChildStrand::running().server_runner();
  if (runner == nullptr || !runner->may_post()) throw std::logic_error(refusal);
  return *runner;
}

void post(const TablePost& operation) {
  if (const auto& in_test = ChildStrand::running().home().on_post) return in_test(operation);
  if (posting_server("tell, schedule and cancel need a running server on demand").post(operation))
    return;
  const std::string what = std::holds_alternative<table::Set>(operation)
                               ? "timers"
                               : "messages for a target, and less if others have a backlog too";
  throw GenServer::Exit{
      tuple(atom("backlog_full"), binary("a server can have 4 MiB of pending " + what))};
}

std::chrono::milliseconds in_range(std::chrono::milliseconds time, std::int64_t least,
                                   const char* option) {
  if (time.count() >= least && time.count() <= kMaxTimerMs) return time;
  throw std::invalid_argument("`" + std::string(option) + "` is out of range with " +
                              std::to_string(time.count()) + " ms");
}

RetryPolicy policy_of(const Retry& retry) {
  if (retry.attempts < 1) throw std::invalid_argument("`attempts` has to be at least 1");
  const std::int64_t first = in_range(retry.backoff, 1, "backoff").count();
  return {std::min(retry.attempts, kMaxTimerMs), first,
          std::max<std::int64_t>(first, in_range(retry.max_backoff, 1, "max_backoff").count())};
}

RowNotes notes_of(const Retry& retry) {
  return {.retry = policy_of(retry), .meta = ChildStrand::running().meta()};
}

}  // namespace

std::chrono::sys_time<std::chrono::milliseconds> now() {
  return std::chrono::floor<std::chrono::milliseconds>(
      std::chrono::sys_time<std::chrono::microseconds>(timer_time(ChildStrand::running())));
}

Term meta() { return request_meta::to_map(ChildStrand::running().meta()); }

void put_meta(const Term& map) {
  const Result<Term> encoded = request_meta::of_map(map);
  if (!encoded) throw std::invalid_argument(encoded.error());
  ChildStrand::running().set_meta(*encoded);
}

void after_save(std::function<void()> effect) {
  if (!effect) throw std::invalid_argument("after_save: the function is empty");
  ChildStrand& strand = ChildStrand::running();
  // A TestWorker without AsServer saves nothing, so the effect only waits for the handler's end.
  if (strand.home().on_post)
    return strand.when_done([effect = std::move(effect)](const Answer&) { effect(); })({});

  if (const Term meta = strand.meta(); !meta.is_nil())
    effect = [&strand, meta, run = std::move(effect)] {
      strand.set_meta(meta);
      run();
    };
  posting_server("after_save needs a handler of a server on demand").after_save(std::move(effect));
}

void tell(const Term& supervisor, const Term& id, const Term& message) {
  tell(Retry{}, supervisor, id, message);
}

void tell(const Retry& retry, const Term& supervisor, const Term& id, const Term& message) {
  if (!supervisor.is_atom())
    throw std::invalid_argument("tell: expected an atom as the supervisor, got " +
                                to_text(supervisor, 100));
  if (const auto place = child_digest(supervisor, id, HashFormat::minor_version_2); !place)
    throw std::invalid_argument("tell: the id " + place.error());
  if (const auto cause = too_deep_to_share(measure(tuple(supervisor, id))))
    throw std::invalid_argument("tell: the id is refused, since " + *cause);
  post(MessageTable::tell(tuple(supervisor, id), message, WallMs{now().time_since_epoch().count()},
                          notes_of(retry)));
}

void schedule(const Term& name, const When& when, const Term& message) {
  schedule(Retry{}, name, when, message);
}

void schedule(const Retry& retry, const Term& name, const When& when, const Term& message) {
  using std::chrono::milliseconds;
  if (when.after ? when.at.has_value() : !when.at && !when.every)
    throw std::invalid_argument("schedule: expected either `after` or `at`, or `every`");
  if (external_form(name).size() > kMaxTimerNameBytes)
    throw std::invalid_argument("schedule: the name of a timer can have 1,024 bytes");
  const milliseconds period = when.every ? in_range(*when.every, 1, "every") : milliseconds(0);
  // Rounding up keeps a timer from firing early. The time 0 would mean "never" to the store.
  const auto now = std::chrono::ceil<milliseconds>(timer_time(ChildStrand::running()));
  const milliseconds first =
      when.at ? in_range(detail::saturated_ms(when.at->time_since_epoch()), 0, "at")
              : now + in_range(when.after.value_or(period), 0, "after");
  if (when.at && first.count() > 0 && first < kLeastUnixTime && now >= kLeastUnixTime)
    throw std::invalid_argument("schedule: `at` is before 1974, as if seconds were milliseconds");
  RowNotes notes = notes_of(retry);
  if (!when.at) notes.since = WallMs{now.count()};
  post(MessageTable::schedule(name, message, WallMs{std::max<std::int64_t>(first.count(), 1)},
                              period.count(), notes));
}

void cancel(const Term& name) { post(MessageTable::cancel(name)); }

void postpone(detail::AnyDuration delay) {
  const auto checked = in_range(detail::saturated_ms(delay), 0, "delay");
  const ChildStrand& strand = ChildStrand::running();
  if (strand.home().on_post) strand.home().on_post(checked);
  else if (strand.server() == nullptr || !strand.server()->postpone(checked))
    throw std::logic_error("postpone needs the handler of a saved message or timer");
}

}  // namespace supervisorring::durable
