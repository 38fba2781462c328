#include "otp/term/canonical.h"

#include <algorithm>

#include "supervisorring/external_format.h"

namespace supervisorring {

Term with_sorted_maps(const Term& term) {
  if (term.is_map()) {
    std::vector<Term::Pair> pairs;
    for (const auto& [key, value] : term.pairs())
      pairs.emplace_back(with_sorted_maps(key), with_sorted_maps(value));
    std::ranges::sort(pairs, {}, [](const Term::Pair& pair) { return external_form(pair.first); });
    return Term::map_as_received(std::move(pairs));
  }
  if (term.is_nil() || !(term.is_tuple() || term.is_list())) return term;
  std::vector<Term> elements;
  for (const Term& element : term.elements()) elements.push_back(with_sorted_maps(element));
  if (term.is_tuple()) return Term::tuple(std::move(elements));
  return Term::list(std::move(elements), with_sorted_maps(term.tail()));
}

}  // namespace supervisorring
