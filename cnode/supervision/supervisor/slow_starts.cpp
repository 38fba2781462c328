#include "supervision/supervisor/slow_starts.h"

#include "cluster/member/requests.h"
#include "otp/supervisor/start_attempt.h"

namespace supervisorring {
namespace {

// After a quicker start the caller has its answer, and it is final if add/1 fails.
constexpr Duration kSlowStart = std::chrono::seconds(2);
// Nobody else stores the spec by now, and a repeat may be told any moment that the child runs.
constexpr Duration kOverdueStartCheck = std::chrono::milliseconds(20);

void remind_of_start(ProcessContext& context, Duration after, const char* tag, const Term& spec) {
  context.send_after(after, context.self(), tuple(atom(tag), spec));
}

void add_overdue_child(ProcessContext& context, const SupervisorState& sup, SpecWriter& writer,
                       const Term& spec) {
  const std::string child = "child " + to_text(*id_in(spec), 200) + " of " + to_text(sup.name);
  const auto kept = [child](ProcessContext& in, const StoreResult& result) {
    if (result) return;
    in.log(LogLevel::warning, child + " has started after start_child had timed out, and is not " +
                                  "in the list of children: " + to_text(result.reason(), 200));
  };

  // A handler gets the spec as the user gave it.
  writer.keep(context, sup.name,
              sup.list->spreads_itself() ? spec : with_attempt(spec, std::nullopt), kept);
}

}  // namespace

void watch_for_slow_start(ProcessContext& context, const SupervisorState& sup, const Term& spec) {
  const Term* const id = id_in(spec);
  if (id != nullptr && !sup.local->find(*id))
    remind_of_start(context, kSlowStart, "$slow_start", spec);
}

bool handle_slow_start(ProcessContext& context, const SupervisorState& sup, SpecWriter& writer,
                       const Term& message) {
  const bool is_overdue = message.is_tagged("$overdue_start", 2);
  if (!is_overdue && !message.is_tagged("$slow_start", 2)) return false;
  const Term& spec = message[1];
  const Term* const id = id_in(spec);
  const auto child = id != nullptr ? sup.local->find(*id) : std::nullopt;
  if (!child || !sup.manager || sup.manager->names().spec_of(*id)) return true;

  if (child->state == Supervisor::ChildState::starting)
    remind_of_start(context, is_overdue ? kOverdueStartCheck : kChangeTimeout - kSlowStart,
                    "$overdue_start", spec);
  else if (is_overdue && child->state == Supervisor::ChildState::running &&
           !sup.list->is_void(spec))
    add_overdue_child(context, sup, writer, spec);
  return true;
}

}  // namespace supervisorring
