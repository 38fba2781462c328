#include "placement/legacy/exec_forwarder.h"

namespace supervisorring {

namespace {

// By the directory, a request may come back while a release is on its way.
constexpr int kMaxExecHops = 50;
constexpr std::size_t kMaxRecentRefs = 10'000;
// `noproc` takes one round trip. This is the time in which gossip expects an answer.
constexpr Duration kWatchExecFor = std::chrono::seconds(1);
// With kMaxExecHops, this gives the next view five seconds.
constexpr Duration kExecRetryPause = std::chrono::milliseconds(100);

}  // namespace

bool ExecForwarder::forward(ProcessContext& context, const Term& request, const Term& node,
                            Basis basis) {
  const Term& ref = request[2][1];
  if (++times_sent_[ref] > (basis == Basis::ring ? 1 : kMaxExecHops)) return false;
  recent_refs_.push_back(ref);
  if (recent_refs_.size() > kMaxRecentRefs) {
    times_sent_.erase(recent_refs_.front());
    recent_refs_.pop_front();
  }
  const Term manager = tuple(manager_name_, node);
  if (basis == Basis::directory) {
    const Term monitor = context.monitor(manager);
    watched_.emplace(monitor, request);
    context.send_after(kWatchExecFor, context.self(), tuple(atom("$exec_sent"), monitor));
  }
  context.cast(manager, request);
  return true;
}

bool ExecForwarder::handle(ProcessContext& context, const Term& message) {
  const bool is_down = message.is_tagged("DOWN", 5);
  const bool is_due = message.is_tagged("$exec_again", 2);
  if (!is_down && !is_due && !message.is_tagged("$exec_sent", 2)) return false;
  const auto watched = watched_.find(message[1]);
  if (watched == watched_.end()) return false;
  const Term request = std::move(watched->second);
  watched_.erase(watched);
  if (is_due) {
    again_(context, request);
  } else if (!is_down) {
    context.demonitor(message[1]);
  } else if (message[4].is_atom("noproc")) {
    // The new key is not that of the first timer, which still runs.
    const Term key = context.make_ref();
    watched_.emplace(key, request);
    context.send_after(kExecRetryPause, context.self(), tuple(atom("$exec_again"), key));
  }
  return true;
}

void ExecForwarder::ring_changed() {
  recent_refs_.clear();
  times_sent_.clear();
}

}  // namespace supervisorring
