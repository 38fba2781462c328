#include "api/health/missing_code.h"

#include <unordered_set>
#include <vector>

#include "supervision/supervisor/child_host.h"

namespace supervisorring {
namespace {

Term needed_modules(const SupervisorState* sup, const WorkerRegistry& workers) {
  const bool is_complete = sup != nullptr && sup->manager && sup->manager->status().is_settled &&
                           sup->manager->holders().are_known() && !sup->list->is_expired();
  if (!is_complete) return atom("wait");

  std::unordered_set<Term> seen;
  std::vector<Term> needed;
  for (const SharedSpecs& specs : {sup->static_children.specs(), sup->list->children()})
    for (const SharedSpec& spec : specs) {
      const Term module = start_target(*spec).module;
      // A pinned child does not come here from another member.
      if (!spec->is_pinned() && seen.insert(module).second && !has_class_for(workers, *spec))
        needed.push_back(tuple(module, spec->id));
    }
  return Term::list(std::move(needed));
}

}  // namespace

void define_missing_code(Node& node, const Supervisors& supervisors,
                         const WorkerRegistry& workers) {
  node.define_function(
      "supervisorring", "needed_modules", 1,
      [&supervisors, &workers](ProcessContext&, std::vector<Term> arguments, RpcDone done) {
        done(needed_modules(supervisors.find(arguments[0]), workers));
      },
      Callers::operators);
  node.define_function(
      "supervisorring", "missing_code", 2,
      [&supervisors](ProcessContext&, std::vector<Term> arguments, RpcDone done) {
        SupervisorState* const sup = supervisors.find(arguments[0]);
        if (sup != nullptr) sup->missing_code = arguments[1];
        done(atom("ok"));
      },
      Callers::operators);
}

}  // namespace supervisorring
