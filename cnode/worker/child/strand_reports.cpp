#include "worker/child/strand_reports.h"

#include <optional>

#include "worker/child/child_strand.h"
#include "worker/child/user_code.h"

namespace supervisorring {

std::string describe_callback(const Term& module, std::string_view mangled_class,
                              std::string_view callback, const SupervisedChild& child) {
  std::string text = "the code of the C++ child " + std::string(module.atom_name());
  if (!mangled_class.empty())
    text += " (class " + demangled(std::string(mangled_class).c_str()) + ")";
  text += ", in " + std::string(callback);

  if (!child.supervisor.is_atom()) return text;
  return text + ", as child " + to_text(child.id, 200) + " of " + to_text(child.supervisor, 100);
}

std::string log_prefix(const Term& pid, const Term& name, const Term& module) {
  std::string text = "native child " + to_text(pid);
  if (!name.is_nil()) text += " " + to_text(name);
  return text + " (" + to_text(module) + ")";
}

std::string log_prefix(const ChildStrand& strand) {
  return log_prefix(strand.pid(), strand.worker().name, strand.worker().module);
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
