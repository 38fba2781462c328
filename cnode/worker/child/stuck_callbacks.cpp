#include "worker/child/stuck_callbacks.h"

#include "worker/child/child_strand.h"
#include "worker/child/fault.h"
#include "worker/child/strand_reports.h"
#include "worker/threads/running_child.h"

namespace supervisorring {

void StuckCallbacks::look(ProcessContext& context, const StrandHome& home) {
  const Instant now = context.time().now;
  std::unordered_map<Term, Seen> before = std::exchange(seen_, {});
  RunningChild::visit([&](const RunningChild& running) {
    const ChildStrand& strand = *running.strand();
    const char* const callback = running.callback();
    if (&strand.home() != &home || callback == nullptr) return;
    // An offloaded function may take any time.
    if (std::string_view(callback) == kOffloadCallback) return;
    const auto known = before.find(strand.pid());
    if (known != before.end() && known->second.thread == &running &&
        known->second.count == running.count())
      return void(seen_.insert(before.extract(known)));
    const StuckChild child{
        strand.pid(), strand.worker().name,      strand.worker().module, atom("running"),
        now,          strand.child().supervisor, strand.child().id,      callback};
    seen_.emplace(strand.pid(),
                  Seen{&running, running.count(), child,
                       describe_callback(strand.worker().module, strand.mangled_class(), callback,
                                         strand.child()),
                       strand.is_server()});
  });
  for (const auto& [pid, seen] : seen_)
    if (seen.is_server && seen.child.since != now)
      context.send(pid, tuple(atom("$server_reminder"), atom("running")));
  for (auto& [pid, seen] : seen_)
    if (now - seen.child.since >= kStuckAfter && !std::exchange(seen.is_stuck, true))
      context.log(LogLevel::warning, "stuck for 5 s in " + seen.description);
  for (const auto& [pid, seen] : before)
    if (seen.is_stuck)
      context.log(LogLevel::notice,
                  "returned after " +
                      std::to_string((now - seen.child.since) / std::chrono::seconds(1)) +
                      " s from " + seen.description);
}

std::vector<StuckChild> StuckCallbacks::stuck() const {
  std::vector<StuckChild> children;
  for (const auto& [pid, seen] : seen_)
    if (seen.is_stuck) children.push_back(seen.child);
  return children;
}

}  // namespace supervisorring
