// The backups of DatabaseStore.
#include "otp/term/answer.h"
#include "storage/interface/backup_record.h"
#include "storage/postgres/database_store.h"
#include "storage/postgres/statements.h"
#include "supervisorring/external_format.h"

namespace supervisorring {
namespace {

using postgres::Outcome;

constexpr std::int64_t kPageRows = 2'000, kPageBytes = 1 << 20;

// It is {states | specs, Key, Part, Done, Total}, and names the last row that was read.
struct PageCursor {
  bool in_specs = false;
  Bytes key, part;
  std::int64_t done = 0, total = 0;

  Term to_term() const {
    return tuple(atom(in_specs ? "specs" : "states"), Term::binary(key), Term::binary(part),
                 integer(done), integer(total));
  }
};

std::optional<PageCursor> read_page_cursor(const Term& term) {
  if (term.is_atom("start")) return PageCursor{};
  if (!term.is_tuple(5) || !term[1].is_binary() || !term[2].is_binary()) return std::nullopt;
  return PageCursor{term[0].is_atom("specs"), Bytes(term[1].bytes()), Bytes(term[2].bytes()),
                    term[3].as_int64().value_or(0), term[4].as_int64().value_or(0)};
}

sql::Transaction read_page(const PageCursor& cursor) {
  if (!cursor.in_specs) return postgres::scan({cursor.key, cursor.part}, {kPageRows, kPageBytes});
  return {{postgres::kExportSpecs,
           {sql::bytea(cursor.key), sql::bytea(cursor.part), sql::bigint(kPageRows),
            sql::bigint(kPageBytes)}}};
}

std::vector<postgres::Scanned> rows_of_page(const PageCursor& cursor, const Outcome& outcome) {
  if (!cursor.in_specs) return postgres::scan_result(outcome.results);
  std::vector<postgres::Scanned> specs;
  for (const sql::Row& row : outcome.results[0])
    specs.push_back(
        {{Bytes(row.bytes(0))}, Bytes(row.bytes(1)), store::Value::of(Bytes(row.bytes(2)))});
  return specs;
}

Result<Term> record_of(const postgres::Scanned& row, bool is_spec) {
  const Result<Term> name = decode_whole(row.label);
  if (!name || !name->is_tuple(2) || postgres::row_key(*name).digest != row.key.name)
    return Error{"the name of a child is damaged in PostgreSQL (" +
                 (name ? to_text(*name, 200) : name.error()) +
                 "). Use ringnode restore --overwrite"};
  const Result<Term> part = is_spec ? Term() : decode_whole(row.key.part);
  if (!part || !row.state) return Error{damage_in_database(*name, part ? *part : Term())};
  return to_term(BackupRecord{
      BackupRecord::Kind{is_spec}, {(*name)[0], (*name)[1]}, *part, *row.state, row.side_rows});
}

Term page_of(PageCursor cursor, const Outcome& outcome) {
  if (outcome.results.size() > 2) cursor.total = outcome.row(2)->bigint(0);
  std::vector<Term> records;
  for (const postgres::Scanned& row : rows_of_page(cursor, outcome)) {
    const Result<Term> record = record_of(row, cursor.in_specs);
    if (!record) return error_answer(Term::binary(record.error()));
    if (!(*record)[1].is_atom(kFaultsKey)) records.push_back(*record);
    cursor.key = row.key.name, cursor.part = row.key.part;
    ++cursor.done;
  }
  const bool is_done = outcome.results[0].empty() && cursor.in_specs;
  if (outcome.results[0].empty()) cursor = {true, {}, {}, cursor.done, cursor.total};
  const Term next =
      is_done ? tuple(atom("done"), integer(outcome.row(1)->bigint(0) + 1)) : cursor.to_term();
  return tuple(atom("ok"), Term::list(std::move(records)), next, integer(cursor.done),
               integer(std::max(cursor.done, cursor.total)));
}

}  // namespace

void DatabaseStore::submit_for_backup(ProcessContext& context, postgres::Session& session,
                                      postgres::Request request, Answer then) {
  if (const auto& outage = session_.outage())
    return then(context, error_answer(Term::binary("PostgreSQL is not available: " + outage->why)));
  request.timeout = 4 * postgres::kWriteTimeout;
  request.answer = std::move(then);
  request.subject = "backup";
  session.submit(context, std::move(request));
}

void DatabaseStore::export_page(ProcessContext& context, const Term& position, Answer then) {
  const auto cursor = read_page_cursor(position);
  if (!cursor)
    return then(context, error_answer(Term::binary("no cursor: " + to_text(position, 100))));
  postgres::Request request{read_page(*cursor)};
  request.statements.push_back({postgres::kLastEpoch});
  if (position.is_atom()) request.statements.push_back({postgres::kCountRecords});
  request.conclude = [cursor](ProcessContext&, const Outcome& outcome) {
    return page_of(*cursor, outcome);
  };
  submit_for_backup(context, scans_, std::move(request), std::move(then));
}

void DatabaseStore::reserve_epochs(ProcessContext& context, Epoch epoch, Answer then) {
  const sql::Parameter above = sql::bigint(static_cast<std::int64_t>(epoch));
  submit_for_backup(
      context, session_,
      {{{postgres::kOutwaitWriters}, {postgres::kLockEpochs}, {postgres::kReserveEpochs, {above}}}},
      std::move(then));
}

void DatabaseStore::import(ProcessContext& context, std::span<const BackupRecord> records,
                           Overwrite overwrite, Answer then) {
  postgres::Request request;
  request.statements.push_back({postgres::kOutwaitWriters});
  std::vector<postgres::RowKey> keys;
  for (const BackupRecord& record : records) {
    const Term name = name_of(record.child);
    const store::Key key = postgres::record_key(name, record.part);
    keys.push_back({key.name});
    const postgres::Overwrite mode{overwrite == Overwrite::yes};
    sql::Transaction statements =
        record.kind == BackupRecord::Kind::state
            ? postgres::import_state(key, external_form(name), record.value, mode, record.side_rows)
            : postgres::import_spec(key.name, external_form(name), *record.value.bytes, mode);
    for (sql::Statement& each : statements) request.statements.push_back(std::move(each));
  }
  request.conclude = [this, keys](ProcessContext& in, const Outcome& outcome) {
    refresh(in, keys);
    std::size_t skipped = 0;
    for (std::size_t i = 1; i < outcome.results.size(); i += postgres::kStatementsOfAnImport)
      if (!postgres::is_imported(outcome.results.subspan(i))) ++skipped;
    return ok_answer(Term::unsigned_integer(skipped));
  };
  submit_for_backup(context, session_, std::move(request), std::move(then));
}

}  // namespace supervisorring
