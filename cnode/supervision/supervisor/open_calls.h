// OpenCalls: who waits for each call that a Supervisor has not answered yet.
#pragma once

#include <functional>
#include <optional>
#include <unordered_map>
#include <variant>

#include "otp/node/process.h"
#include "otp/supervisor/supervisor.h"

namespace supervisorring {

namespace asked_by {

// It has sent a '$gen_call'.
struct Process {
  Term from;
};
// This program's own code. `tag` names the request across a restart of the port program.
struct Code {
  std::function<void(ProcessContext&, const Term& result)> then;
  std::optional<Term> tag = {};
};
// The child manager, which is told of its starts in batches.
struct Manager {
  Term child;
};
// It also needs to know how the start has failed.
struct Activator {
  std::function<void(ProcessContext&, const SupReply&)> then;
};

}  // namespace asked_by

using SupCaller =
    std::variant<asked_by::Process, asked_by::Code, asked_by::Manager, asked_by::Activator>;

inline std::optional<Term> request_tag(const SupCaller& caller) {
  if (const auto* const code = std::get_if<asked_by::Code>(&caller)) return code->tag;
  const auto* const process = std::get_if<asked_by::Process>(&caller);
  if (process == nullptr || !process->from.is_tuple(2)) return std::nullopt;
  return process->from[1];
}

class OpenCalls {
 public:
  CallId open(SupCaller caller) {
    callers_.emplace(++last_, std::move(caller));
    return last_;
  }
  // Numbers a call whose answer nobody needs.
  CallId unawaited() { return ++last_; }
  std::optional<SupCaller> close(CallId call) {
    const auto entry = callers_.extract(call);
    return entry ? std::optional(std::move(entry.mapped())) : std::nullopt;
  }

  template <class Who>
  bool is(CallId call) const {
    const auto entry = callers_.find(call);
    return entry != callers_.end() && std::holds_alternative<Who>(entry->second);
  }
  std::optional<Term> tag_of(CallId call) const {
    const auto entry = callers_.find(call);
    return entry == callers_.end() ? std::nullopt : request_tag(entry->second);
  }

 private:
  CallId last_ = 0;  // The supervisor's own restarts have the number 0.
  std::unordered_map<CallId, SupCaller> callers_;
};

}  // namespace supervisorring
