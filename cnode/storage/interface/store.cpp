#include "storage/interface/store.h"

#include <unordered_set>

#include "supervisorring/external_format.h"

namespace supervisorring {

Result<Term> decode_state(BytesView bytes) {
  const Result<Term> state = decode_whole(bytes);
  return state ? state : Error{"its saved state cannot be read: " + state.error()};
}

void Commit::append(Commit later) {
  state = std::move(later.state);
  erases_lazy_rows = erases_lazy_rows || later.erases_lazy_rows;

  const std::unordered_set<std::string_view> erased(later.edits.erase.begin(),
                                                    later.edits.erase.end());
  std::erase_if(edits.put, [&](const store::SideRow& row) {
    return erased.contains(row.name) || (later.erases_lazy_rows && store::is_lazy_row(row.name));
  });
  for (std::string& name : later.edits.erase) edits.erase.push_back(std::move(name));
  for (store::SideRow& row : later.edits.put) edits.put.push_back(std::move(row));
}

Commit commit_of(BytesView state, store::SideRowEdits edits) {
  const bool erases_lazy_rows = std::erase(edits.erase, store::kLazyRows) > 0;
  return {store::Value::of(Bytes(state)), std::move(edits), erases_lazy_rows};
}

std::optional<store::RowQuery> row_query_in(const Term& query) {
  const auto is_lazy = [](const Term& name) {
    return name.is_binary() && store::is_lazy_row(name.bytes());
  };
  if (query.is_tagged("first", 4) || query.is_tagged("last", 4)) {
    const Term &count = query[1], &from = query[2], &end = query[3];
    if (count.as_int64().value_or(0) <= 0 || !is_lazy(from) || !is_lazy(end)) return std::nullopt;
    return store::RowRange{Bytes(from.bytes()), Bytes(end.bytes()),
                           store::RowRange::Side{query.is_tagged("last", 4)},
                           static_cast<std::size_t>(count.to_int64())};
  }

  if (!query.is_tagged("names", 2) || !query[1].is_proper_list()) return std::nullopt;
  std::vector<std::string> names;
  for (const Term& name : query[1].elements()) {
    if (!is_lazy(name)) return std::nullopt;
    names.emplace_back(name.bytes());
  }
  return names;
}

}  // namespace supervisorring
