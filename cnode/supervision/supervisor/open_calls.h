// OpenCalls: makes the calls to a local Supervisor, and passes its answers on to those who wait.
#pragma once

#include <optional>
#include <unordered_map>
#include <variant>
#include <vector>

#include "cluster/member/store_result.h"
#include "otp/util/overloaded.h"
#include "otp/util/shared_function.h"
#include "placement/owners/supervisors.h"

namespace supervisorring {

namespace asked_by {

// It has sent a '$gen_call'.
struct Process {
  Term from;
};
// This program's own code. `tag` names the request across a restart of the port program.
struct Code {
  TermAnswer then;
  std::optional<Term> tag = {};
};
// The child manager, which is told of its starts in batches.
struct Manager {
  Term child;
};
// It also needs to know how the start has failed.
struct Activator {
  SharedFunction<void(ProcessContext&, const SupReply&)> then;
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
  explicit OpenCalls(SupervisorState& sup) : sup_(sup) {}

  CallId open(SupCaller caller) {
    callers_.emplace(++last_, std::move(caller));
    return last_;
  }
  // These ask the Supervisor itself, whoever holds the child. Nobody needs the first's answer.
  void tell(ProcessContext& context, const char* request, const Term& id) {
    sup_.local->call(++last_, tuple(atom(request), id), context.time().now);
  }
  void remove(ProcessContext& context, const Term& id, TermAnswer then) {
    tell(context, "terminate_child", id);
    sup_.local->call(open(asked_by::Code{std::move(then)}), tuple(atom("delete_child"), id),
                     context.time().now);
  }

  void close(ProcessContext& context, const SupReply& reply) {
    if (const auto entry = callers_.extract(reply.call)) answer(context, entry.mapped(), reply);
  }
  void answer(ProcessContext& context, const SupCaller& caller, const SupReply& reply) {
    const Overloaded cases{
        [&](const asked_by::Process& by) { context.reply(by.from, reply.value); },
        [&](const asked_by::Code& by) { by.then(context, reply.value); },
        [&](const asked_by::Manager& by) { starts_done_.emplace_back(by.child, reply.value); },
        [&](const asked_by::Activator& by) { by.then(context, reply); }};
    std::visit(cases, caller);
  }
  void answer_manager(ProcessContext& context) {
    if (starts_done_.empty()) return;
    sup_.tell_manager(context, [done = std::exchange(starts_done_, {})](auto& manager, Instant at) {
      for (const auto& [id, result] : done) manager.start_done(id, result, at);
    });
  }

  template <class Who>
  bool is(CallId call) const {
    const auto entry = callers_.find(call);
    return entry != callers_.end() && std::holds_alternative<Who>(entry->second);
  }
  // Returns the tag of the request that the call carries out, or `none`.
  Term tag_of(CallId call) const {
    const auto entry = callers_.find(call);
    const auto tag = entry == callers_.end() ? std::nullopt : request_tag(entry->second);
    return tag.value_or(atom("none"));
  }

 private:
  SupervisorState& sup_;
  CallId last_ = 0;  // The supervisor's own restarts have the number 0.
  std::unordered_map<CallId, SupCaller> callers_;
  std::vector<Term::Pair> starts_done_;  // ids and results that the child manager has yet to get
};

}  // namespace supervisorring
