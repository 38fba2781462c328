#include "worker/rows/row_read.h"

#include <algorithm>
#include <span>
#include <utility>
#include <vector>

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

void RowRead::lay_under(const RowChanges& older) {
  if (ignores_older_) return;
  rows_.merge(query_.select(older));
  changes_ = rows_.size();
}

std::optional<RowsQuery> RowRead::next_query() const {
  if (is_complete_) return std::nullopt;
  if (query_.is_range()) return next_page();

  RowsQuery asked{query_.kind};
  for (const Bytes& name : std::span(query_.names).subspan(names_read_)) {
    if (ignores_older_ || asked.names.size() == kPageRows) break;
    if (!rows_.contains(name)) asked.names.push_back(name);
  }
  if (asked.names.empty()) return std::nullopt;
  return asked;
}

std::optional<RowsQuery> RowRead::next_page() const {
  if (ignores_older_ || stored_ >= query_.count || query_.from >= query_.end) return std::nullopt;

  // Each change may hide a stored row, and asking for so many more saves a second page.
  RowsQuery page = query_;
  page.count = std::min(kPageRows, std::min(kPageRows, query_.count - stored_) + changes_);
  return page;
}

void RowRead::take(const RowsQuery& asked, const Term& side_rows) {
  const auto page = side_rows.elements();
  const auto name_of = [](const Term& side_row) { return Bytes(side_row[0].bytes()); };
  for (const Term& side_row : page)
    if (rows_.try_emplace(name_of(side_row), side_row[2]).second) ++stored_;

  if (!asked.is_range()) {
    while (query_.names[names_read_++] != asked.names.back()) {}
    return;
  }
  if (page.size() < asked.count) is_complete_ = true;
  else if (asked.kind == RowsQuery::Kind::first) query_.from = name_of(page.back()) + '\0';
  else query_.end = name_of(page.front());
}

// A change beyond the last page may lack its stored neighbours. It is cut off here, since the pages
// alone have enough rows in that case.
Term RowRead::result() const {
  std::vector<Term> live;
  for (const auto& [name, bytes] : rows_)
    if (!bytes.is_nil()) live.push_back(tuple(binary(name), bytes));

  const auto surplus =
      static_cast<std::ptrdiff_t>(live.size() - std::min(live.size(), query_.count));
  const auto cut = query_.kind == RowsQuery::Kind::last ? live.begin() : live.end() - surplus;
  live.erase(cut, cut + surplus);
  return Term::list(std::move(live));
}

}  // namespace supervisorring
