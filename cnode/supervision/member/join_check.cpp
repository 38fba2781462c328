#include "supervision/member/join_check.h"

#include <unordered_set>

namespace supervisorring {

namespace {
constexpr std::size_t kMaxNamed = 5;  // classes named in one line; the rest is counted
}

std::string without_class(const std::vector<ChildSpec>& children,
                          const SharedFunction<bool(const ChildSpec&)>& can_start) {
  std::string named;
  std::size_t missing = 0;
  std::unordered_set<Term> seen;
  for (const ChildSpec& child : children) {
    const Term module = start_target(child).module;
    if (can_start(child) || !seen.insert(module).second) continue;
    if (missing++ < kMaxNamed)
      named += (named.empty() ? "" : ", ") + to_text(module, 100) + " for the child " +
               to_text(child.id, 100);
  }
  if (missing > kMaxNamed) named += " and " + std::to_string(missing - kMaxNamed) + " more";
  return named;
}

Share share_of(const Shortfall& known) {
  if (known.can_decline && (known.has_some_class || known.has_share) && !known.holds_stranded_child)
    return Share::partial;
  return known.runs_on_beam && !known.runs_on_legacy ? Share::none : Share::impossible;
}

Result<bool> check_join(const std::vector<RemoteSupervisor>& supervisors,
                        const SharedFunction<bool(const Term& name)>& defined_here,
                        const SharedFunction<bool(const ChildSpec&)>& can_start) {
  for (const RemoteSupervisor& sup : supervisors) {
    if (!sup.refused.empty()) return Error{sup.refused};
    if (!sup.owned_here) continue;
    if (!defined_here(sup.name))
      return Error{to_text(sup.member) + " runs the supervisor " + to_text(sup.name) +
                   " and gives its children to every member, but it is not defined here: name it "
                   "with --supervisor"};
    if (const std::string named = without_class(sup.children, can_start); !named.empty())
      return Error{to_text(sup.member) + " runs the supervisor " + to_text(sup.name) +
                   " with children that have no C++ class here (--workers): " + named};
  }
  return true;
}

std::vector<ChildSpec> read_specs(const Term& specs) {
  std::vector<ChildSpec> out;
  if (!specs.is_list()) return out;
  for (const Term& each : specs.elements()) {
    auto checked = check_child_spec(each, std::nullopt);
    if (auto* spec = std::get_if<ChildSpec>(&checked)) out.push_back(std::move(*spec));
  }
  return out;
}

Result<LegacyManagerState> read_manager_state(const Term& state) {
  const Term* name = state.is_map() ? state.find("sup_ref") : nullptr;
  const Term* specs = state.is_map() ? state.find("child_specs") : nullptr;
  if (!name || !name->is_atom() || !specs || !specs->is_list())
    return Error{"expected a child manager's state with sup_ref and child_specs, got " +
                 to_text(state, 200)};
  LegacyManagerState out;
  out.name = *name;
  out.children = read_specs(*specs);
  for (const Term& each : specs->elements())
    if (each.is_tagged("dyn_child_handler", 2) && each[1].is_atom())
      out.handlers.push_back(each[1]);
  return out;
}

}  // namespace supervisorring
