#include "worker/child/strand_reports.h"

#include <optional>

#include "worker/child/child_strand.h"
#include "worker/child/fault.h"
#include "worker/child/user_code.h"

namespace supervisorring {

std::string describe_callback(const ChildStrand& strand, const char* callback) {
  std::string text = "the code of the C++ child " + std::string(strand.worker().module.atom_name());
  if (const std::string name = strand.class_name(); !name.empty()) text += " (class " + name + ")";
  text += std::string(", in ") + callback;

  const SupervisedChild& child = strand.child();
  if (!child.supervisor.is_atom()) return text;
  return text + ", as child " + to_text(child.id, 200) + " of " + to_text(child.supervisor, 100);
}

std::string log_prefix(const ChildStrand& strand) {
  const Worker& worker = strand.worker();
  std::string text = "native child " + to_text(strand.pid());
  if (!worker.name.is_nil()) text += " " + to_text(worker.name);
  return text + " (" + to_text(worker.module) + ")";
}

std::vector<std::pair<LogLevel, std::string>> fault_lines(const StrandFault& fault,
                                                          const std::string& what_ends,
                                                          const std::string& stack) {
  const ChildStrand& strand = fault.strand;
  std::vector<std::pair<LogLevel, std::string>> lines;
  // The strand of an offloaded function has ended its turn, and may begin another.
  if (std::string_view(fault.callback) != kOffloadCallback)
    for (const ChildAction& any : strand.turn_actions())
      if (const auto* const line = std::get_if<child_action::Log>(&any))
        lines.emplace_back(line->level, log_prefix(strand) + ": " + line->text);

  std::string text = fault.signal + " in " + describe_callback(strand, fault.callback) + ": " +
                     what_ends + " ends";
  if (const auto handler = handler_of(strand)) text += ". Handler: " + *handler;
  if (!stack.empty()) text += ". Stack: " + stack;
  lines.emplace_back(LogLevel::error, std::move(text));
  return lines;
}

void show_state(ChildStrand& strand, const Term& from, const Term& request) {
  std::optional<Term> state;
  const auto failure = try_callback("save_state", [&] {
    if (strand.object() != nullptr) state = strand.object()->save_state();
  });
  if (failure) {
    const Term callback = tuple(strand.worker().module, atom("save_state"));
    const Term reason = tuple(atom("callback_failed"), callback, tuple(atom("error"), *failure));
    return strand.act(child_action::Reply{from, tuple(atom("error"), reason)});
  }

  if (!state && (strand.actor() != nullptr || strand.is_server())) state = atom("nil");
  if (!state) state = tuple(atom("cpp"), binary(strand.class_name()));
  strand.act(child_action::ShowState{from, *std::move(state), request.is_atom("get_status")});
}

void show_preview(ChildStrand& strand, const Term& from) {
  std::optional<Term> state;
  const auto failure = try_callback("save_state", [&] { state = strand.object()->save_state(); });
  if (failure || (state && !encode_state_within(kLargestWholeState, *state)))
    return strand.act(child_action::Reply{from, binary("the state cannot be sent")});
  strand.act(child_action::Previewed{from, state ? tuple(*state) : Term()});
}

}  // namespace supervisorring
