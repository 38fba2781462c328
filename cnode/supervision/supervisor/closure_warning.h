// ClosureWarning: warns of a stored child spec that holds an anonymous function, once for each
// supervisor and start module. Such a function is valid only for one version of its module.
#pragma once

#include <algorithm>
#include <unordered_set>

#include "otp/node/process.h"
#include "otp/supervisor/child_spec.h"

namespace supervisorring {

class ClosureWarning {
 public:
  void check(ProcessContext& context, const Term& supervisor, const ChildSpec& spec) {
    if (spec.restart == RestartType::temporary || !has_closure(spec.start[2], kDepth) ||
        !warned_.insert(tuple(supervisor, start_target(spec).module)).second)
      return;
    context.log(LogLevel::warning,
                "child " + to_text(spec.id, 200) + " of " + to_text(supervisor, 100) +
                    ": its spec has an anonymous function, which will not survive a code change; "
                    "use &Module.function/arity or {Module, :function, args}");
  }

 private:
  static constexpr int kDepth = 16;

  static bool has_closure(const Term& term, int depth) {
    if (term.type() == TermType::fun) return true;
    if (depth == 0) return false;
    const auto in = [depth](const Term& part) { return has_closure(part, depth - 1); };
    if (term.is_map()) return std::ranges::any_of(term.pairs(), in, &Term::Pair::second);
    return (term.is_tuple() || term.is_list()) && std::ranges::any_of(term.elements(), in);
  }

  std::unordered_set<Term> warned_;
};

}  // namespace supervisorring
