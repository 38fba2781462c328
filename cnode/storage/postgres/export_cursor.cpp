#include "storage/postgres/export_cursor.h"

#include <algorithm>
#include <utility>

#include "storage/interface/record_pieces.h"
#include "storage/postgres/postgres_store.h"
#include "storage/postgres/statements.h"
#include "supervisorring/external_format.h"

namespace supervisorring::postgres {
namespace {

constexpr PageLimits kExportedPage{2'000, 1 << 20};
// The rows of a spliced state alone do not make it large.
constexpr PageLimits kRowsOfSmallState{kRowsOfPiece, 2 * kBytesOfPiece};

std::vector<Scanned> specs_in(const sql::Rows& rows) {
  std::vector<Scanned> specs;
  for (const sql::Row& row : rows)
    specs.push_back(
        {{Bytes(row.bytes(0))}, Bytes(row.bytes(1)), store::Value::of(Bytes(row.bytes(2)))});
  return specs;
}

}  // namespace

ExportCursor ExportCursor::of_store(Bytes snapshot, std::int64_t total) {
  ExportCursor cursor;
  cursor.snapshot_ = std::move(snapshot);
  cursor.total_ = total;
  return cursor;
}

ExportCursor ExportCursor::of_state(Bytes snapshot, const store::Key& key) {
  ExportCursor cursor = of_store(std::move(snapshot), 1);
  cursor.section_ = Section::one_state;
  cursor.last_ = key;
  return cursor;
}

Term ExportCursor::term() const {
  return tuple(integer(static_cast<std::int64_t>(section_)), binary(last_.name), binary(last_.part),
               next_row_ ? tuple(binary(*next_row_), binary(if_damaged_)) : Term(), integer(done_),
               integer(total_), binary(snapshot_));
}

std::optional<ExportCursor> ExportCursor::from(const Term& term) {
  ExportCursor cursor;
  if (term.is_atom("keys")) cursor.section_ = Section::keys;
  if (term.is_atom("start") || term.is_atom("keys")) return cursor;

  try {
    cursor = of_store(Bytes(term[6].bytes()), term[5].to_int64());
    cursor.section_ = std::min(static_cast<Section>(term[0].to_int64()), Section::specs);
    cursor.last_ = {Bytes(term[1].bytes()), Bytes(term[2].bytes())};
    cursor.done_ = term[4].to_int64();
    if (const Term& rows = term[3]; !rows.is_nil()) {
      cursor.next_row_ = rows[0].bytes();
      cursor.if_damaged_ = rows[1].bytes();
    }
    return cursor;
  } catch (const BadTerm&) { return std::nullopt; }
}

sql::Transaction ExportCursor::next_page() const {
  sql::Transaction statements;
  if (next_row_) {
    statements = scan_rows(last_, *next_row_, {kRowsOfPiece, kBytesOfPiece});
  } else if (section_ == Section::specs) {
    statements = {{kExportSpecs,
                   {sql::bytea(last_.name), sql::bytea(last_.part), sql::bigint(kExportedPage.rows),
                    sql::bigint(kExportedPage.bytes)}}};
  } else if (section_ == Section::one_state) {
    // The part [] sorts before all atoms.
    statements = scan({last_.name, {}}, {1, 1}, kRowsOfSmallState);
  } else if (section_ == Section::keys) {
    statements = scan(last_, kExportedPage, {0, 0});
  } else {
    statements =
        has_snapshot() ? scan(last_, kExportedPage, kRowsOfSmallState) : scan(last_, kExportedPage);
  }
  statements.push_back({kLastEpoch});
  return statements;
}

bool ExportCursor::is_of_snapshot(const Outcome& outcome) const {
  return outcome.row(1)->bytes(1) == snapshot_;
}

Result<Term> ExportCursor::entry_of(const Scanned& row, const Term& name, const Term& part) const {
  const ChildKey child{name[0], name[1]};
  if (section_ == Section::keys) return tuple(atom("state"), key_term(child, part));
  if (!row.state) return Error{damage_in_database(name, part)};

  const BackupRecord record{BackupRecord::Kind{section_ == Section::specs}, child, part, *row.state,
                            row.side_rows};
  return row.is_large ? head_piece(record) : to_term(record);
}

Result<std::vector<Term>> ExportCursor::take_records(const Outcome& outcome) {
  const bool are_specs = section_ == Section::specs;
  std::vector<Term> entries;
  for (const Scanned& row :
       are_specs ? specs_in(outcome.results[0]) : scan_result(outcome.results)) {
    if (section_ == Section::one_state && row.key != last_) break;
    const Result<Term> name = decode_whole(row.label);
    if (!name || !name->is_tuple(2) || row_key(*name).digest != row.key.name)
      return Error{"the name of a child is damaged in PostgreSQL (" +
                   (name ? to_text(*name, 200) : name.error()) +
                   "). Use ringnode restore --overwrite FILE SUPERVISOR ID"};
    const Result<Term> part = are_specs ? Term() : decode_whole(row.key.part);
    if (!part) return Error{damage_in_database(*name, Term())};
    const Result<Term> entry = entry_of(row, *name, *part);
    if (!entry) return Error{entry.error()};

    if (!(*name)[0].is_atom(kFaultsKey)) entries.push_back(*entry);
    last_ = row.key;
    ++done_;
    if (!row.is_large) continue;
    next_row_.emplace();
    if_damaged_ = damage_in_database(*name, *part);
  }

  if (outcome.results[0].empty() && section_ != Section::one_state) {
    section_ = are_specs ? Section::done : Section::specs;
    last_ = {};
  }
  return entries;
}

Result<std::vector<Term>> ExportCursor::take_rows(const Outcome& outcome) {
  const std::optional<store::RowsPage> page = scan_rows_result(last_, outcome.results);
  if (!page) return Error{if_damaged_};
  next_row_ = page->next;
  return std::vector{rows_piece(*page)};
}

StoreResult ExportCursor::advance(const Outcome& outcome) {
  if (has_snapshot() && !is_of_snapshot(outcome))
    return StoreResult::permanent("the snapshot in PostgreSQL has ended: run the backup again");
  auto entries = next_row_ ? take_rows(outcome) : take_records(outcome);
  if (!entries) return StoreResult::permanent(entries.error());
  if (section_ == Section::one_state && !next_row_) section_ = Section::done;

  const Term next =
      is_done() ? tuple(atom("done"), integer(outcome.row(1)->bigint(0) + 1)) : term();
  return StoreResult::ok(Term::list(std::move(entries).value()), next, integer(done_),
                         integer(std::max(done_, total_)));
}

}  // namespace supervisorring::postgres
