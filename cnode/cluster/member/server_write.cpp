#include "cluster/member/server_write.h"

#include <utility>

#include "otp/util/overloaded.h"

namespace supervisorring {
namespace {

std::optional<ServerWrite::Record> written_record_in(const Term& term) {
  if (term.is_binary()) return ServerWrite::Whole{term};
  if (term.is_tagged("base", 2) && term[1].is_binary()) return ServerWrite::Base{term[1]};
  if (term.is_tagged("splice", 3) && term[1].is_binary() && term[2].is_binary())
    return ServerWrite::Splice{term[1], term[2]};
  return std::nullopt;
}

std::optional<store::SideRowEdits> side_row_edits_in(const Term& term) {
  if (!term.is_tuple(2) || !term[0].is_proper_list()) return std::nullopt;
  auto rows = side_rows_in(term[1]);
  if (!rows) return std::nullopt;

  store::SideRowEdits edits{.erase = {}, .put = *std::move(rows)};
  for (const Term& name : term[0].elements()) {
    if (!name.is_binary()) return std::nullopt;
    edits.erase.emplace_back(name.bytes());
  }
  return edits;
}

}  // namespace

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

std::vector<store::SideRow> read_side_rows(const Term& term) {
  auto rows = side_rows_in(term);
  if (!rows) throw BadTerm("expected a list of side rows");
  return *std::move(rows);
}

const Term* ServerWrite::whole_bytes() const {
  const Overloaded cases{[](const Splice&) -> const Term* { return nullptr; },
                         [](const auto& whole_or_base) { return &whole_or_base.bytes; }};
  return std::visit(cases, record);
}

std::optional<ServerWrite> ServerWrite::from(const Term& record, const Term& edits) {
  auto parsed_record = written_record_in(record);
  auto parsed_edits = side_row_edits_in(edits);
  if (!parsed_record || !parsed_edits) return std::nullopt;
  return ServerWrite{*std::move(parsed_record), *std::move(parsed_edits)};
}

Term ServerWrite::record_term() const {
  const Overloaded cases{
      [](const Whole& whole) { return whole.bytes; },
      [](const Base& base) { return tuple(atom("base"), base.bytes); },
      [](const Splice& splice) { return tuple(atom("splice"), splice.head, splice.delta); }};
  return std::visit(cases, record);
}

Term ServerWrite::edits_term() const {
  std::vector<Term> names;
  for (const std::string& name : edits.erase) names.push_back(binary(name));
  return tuple(Term::list(std::move(names)), side_rows_term(edits.put));
}

}  // namespace supervisorring
