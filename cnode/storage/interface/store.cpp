#include "storage/interface/store.h"

#include "supervisorring/external_format.h"

namespace supervisorring {

Result<Term> decode_state(BytesView bytes) {
  const Result<Term> state = decode_whole(bytes);
  return state ? state : Error{"its saved state cannot be read: " + state.error()};
}

void Commit::append(Commit later) {
  state = std::move(later.state);
  for (std::string& name : later.edits.erase) {
    std::erase_if(edits.put, [&](const store::SideRow& row) { return row.name == name; });
    edits.erase.push_back(std::move(name));
  }
  for (store::SideRow& row : later.edits.put) edits.put.push_back(std::move(row));
}

Term side_rows_term(std::span<const store::SideRow> rows) {
  std::vector<Term> terms;
  for (const auto& [name, due, bytes] : rows)
    terms.push_back(tuple(binary(name), integer(static_cast<std::int64_t>(due)), binary(bytes)));
  return Term::list(std::move(terms));
}

std::optional<std::vector<store::SideRow>> side_rows_in(const Term& term) {
  if (!term.is_proper_list()) return std::nullopt;
  std::vector<store::SideRow> rows;
  for (const Term& row : term.elements()) {
    if (!row.is_tuple(3) || !row[0].is_binary() || !row[1].is_int64() || !row[2].is_binary())
      return std::nullopt;
    rows.push_back(
        {Bytes(row[0].bytes()), store::DueTime{row[1].to_int64()}, Bytes(row[2].bytes())});
  }
  return rows;
}

std::optional<Commit> commit_in(const Term& bytes, const Term& edits) {
  if (!bytes.is_binary() || !edits.is_tuple(2) || !edits[0].is_proper_list()) return std::nullopt;
  auto rows = side_rows_in(edits[1]);
  if (!rows) return std::nullopt;
  Commit commit{store::Value::of(Bytes(bytes.bytes())), {{}, *std::move(rows)}};
  for (const Term& name : edits[0].elements()) {
    if (!name.is_binary()) return std::nullopt;
    commit.edits.erase.emplace_back(name.bytes());
  }
  return commit;
}

}  // namespace supervisorring
