#include "worker/rows/row_query.h"

#include <utility>

namespace supervisorring {

RowChanges RowsQuery::select(const RowChanges& changes) const {
  RowChanges selected;
  if (is_range() && from < end)
    selected.insert(changes.lower_bound(from), changes.lower_bound(end));
  for (const Bytes& name : names)
    if (const auto found = changes.find(name); found != changes.end()) selected.insert(*found);
  return selected;
}

Term RowsQuery::term() const {
  if (is_range())
    return tuple(atom(kind == Kind::first ? "first" : "last"), Term::unsigned_integer(count),
                 binary(from), binary(end));

  std::vector<Term> terms;
  terms.reserve(names.size());
  for (const Bytes& name : names) terms.push_back(binary(name));
  return tuple(atom("names"), Term::list(std::move(terms)));
}

}  // namespace supervisorring
