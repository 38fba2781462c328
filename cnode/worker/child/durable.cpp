#include <algorithm>
#include <cstddef>
#include <cstdint>
#include <stdexcept>
#include <string>

#include "supervisorring/durable_terms.h"
#include "supervisorring/external_format.h"
#include "worker/child/child_strand.h"
#include "worker/server/message_table.h"

namespace supervisorring::durable {
namespace {

// The dispatcher names the timers that it is busy with in each request.
constexpr std::size_t kMaxTimerNameBytes = 1024;

void post(const Term& operation) {
  if (!ChildStrand::running().post(operation))
    throw GenServer::Exit{
        tuple(atom("backlog_full"), binary("a server can have 4 MiB of pending " +
                                           std::string(operation[1][0].atom_name()) + "s"))};
}

std::chrono::milliseconds in_range(std::chrono::milliseconds time, std::int64_t least,
                                   const char* option) {
  if (time.count() >= least && time.count() <= kMaxTimerMs) return time;
  throw std::invalid_argument("schedule: `" + std::string(option) + "` is out of range with " +
                              std::to_string(time.count()) + " ms");
}

}  // namespace

void tell(const Term& supervisor, const Term& id, const Term& message) {
  if (!supervisor.is_atom())
    throw std::invalid_argument("tell: expected an atom as the supervisor, got " +
                                to_text(supervisor, 100));
  post(MessageTable::tell(tuple(supervisor, id), message, wall_time(ChildStrand::running())));
}

void schedule(const Term& name, const When& when, const Term& message) {
  using std::chrono::milliseconds;
  if (when.after ? when.at.has_value() : !when.at && !when.every)
    throw std::invalid_argument("schedule: expected either `after` or `at`, or `every`");
  if (external_form(name).size() > kMaxTimerNameBytes)
    throw std::invalid_argument("schedule: the name of a timer can have 1,024 bytes");
  const milliseconds period = when.every ? in_range(*when.every, 1, "every") : milliseconds(0);
  // Rounding up keeps a timer from firing early. The time 0 would mean "never" to the store.
  const auto& clock = ChildStrand::running().home().clock;
  const auto now =
      clock ? std::chrono::ceil<milliseconds>(clock().wall)
            : std::chrono::ceil<milliseconds>(std::chrono::system_clock::now().time_since_epoch());
  const milliseconds first =
      when.at ? in_range(detail::saturated_ms(when.at->time_since_epoch()), 0, "at")
              : now + in_range(when.after.value_or(period), 0, "after");
  post(MessageTable::schedule(name, message, WallMs{std::max<std::int64_t>(first.count(), 1)},
                              period.count()));
}

void cancel(const Term& name) { post(MessageTable::cancel(name)); }

}  // namespace supervisorring::durable
