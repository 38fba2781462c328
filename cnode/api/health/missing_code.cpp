#include "api/health/missing_code.h"

#include <map>
#include <vector>

#include "supervision/supervisor/child_host.h"

namespace supervisorring {
namespace {

// One child of a module may happen to be restarting, or terminated.
constexpr std::size_t kSamples = 8;

bool knows_children(const SupervisorState& sup) {
  return sup.manager && sup.manager->status().is_settled && sup.manager->holders().are_known() &&
         !sup.list->is_expired();
}

Term needed_modules(SupervisorState* sup, const WorkerRegistry& workers) {
  if (sup == nullptr) return atom("wait");
  if (sup->code_check == CodeCheck::not_begun) sup->code_check = CodeCheck::bars_readiness;
  if (!knows_children(*sup)) return atom("wait");
  if (sup->manager->holders().others().empty()) {
    sup->code_check = CodeCheck::passed;
    return atom("alone");
  }

  std::map<Term, std::vector<Term>, Precedes> samples;
  for (const SharedSpecs& specs : {sup->static_children.specs(), sup->list->children()})
    for (const SharedSpec& spec : specs) {
      // A pinned child does not come here from another member.
      if (spec->is_pinned()) continue;
      std::vector<Term>& ids = samples[start_target(*spec).module];
      if (ids.size() < kSamples && !has_class_for(workers, *spec)) ids.push_back(spec->id);
    }

  std::vector<Term> needed;
  for (const auto& [module, ids] : samples)
    if (!ids.empty()) needed.push_back(tuple(module, Term::list(ids)));
  return Term::list(std::move(needed));
}

}  // namespace

bool awaits_code_check(const SupervisorState& sup) {
  return sup.code_check == CodeCheck::bars_readiness && knows_children(sup) &&
         !sup.manager->holders().others().empty();
}

void define_missing_code(Node& node, const Supervisors& supervisors, OwnerResolver& resolver,
                         const WorkerRegistry& workers) {
  node.define_function(
      "supervisorring", "needed_modules", 1,
      [&supervisors, &workers](ProcessContext&, std::vector<Term> arguments, RpcDone done) {
        done(needed_modules(supervisors.find(arguments[0]), workers));
      },
      Callers::operators);
  node.define_function(
      "supervisorring", "missing_code", 2,
      [&supervisors, &resolver](ProcessContext& context, std::vector<Term> arguments,
                                RpcDone done) {
        if (SupervisorState* const sup = supervisors.find(arguments[0])) {
          const Term& modules = arguments[1];
          sup->missing_code = modules;
          sup->code_check = CodeCheck::passed;
          resolver.set_lacking(context, *sup, modules.is_nil() ? "" : to_text(modules, 200));
        }
        done(atom("ok"));
      },
      Callers::operators);
}

}  // namespace supervisorring
