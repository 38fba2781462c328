#include "storage/postgres/database_backup.h"

#include <algorithm>
#include <set>

#include "cluster/member/deletion_mark.h"
#include "storage/interface/blank_record.h"
#include "storage/postgres/export_cursor.h"
#include "storage/postgres/statements.h"
#include "supervisorring/external_format.h"

namespace supervisorring {

using postgres::ExportCursor;
using postgres::Outcome;

namespace {

// ---- replacing blank records (storage/interface/blank_record.h) ------------------------------

// Returns the states of the keys $2 and the part $3 that contain the bytes $4.
constexpr const char* kFindMarkedStates = R"(
  select key, state from unnest($2) w (wanted), lateral (
    select key, state from states where key = wanted and part = $3 offset 0) s
  where position($4 in state) > 0)";

// It precedes the deletion as a statement of its own, so that this sees the holders' last writes.
constexpr const char* kLockMarkedChildren = "select from children where key = any($2) for update";

// Deletes the states of the keys $2 and the part $3 that are still $4, and have only side rows from
// the name $5 up to $6. The import that follows fences their holders.
constexpr const char* kDeleteBlankStates = R"(
  delete from states s where s.key = any($2) and s.part = $3
    and (s.key, s.state) in (select * from unnest($2, $4))
    and not exists (select from side_rows r where r.key = s.key and r.part = s.part
                    and (r.name < $5 or r.name >= $6) offset 0))";

sql::Parameter whole_state_part() { return sql::bytea(external_form(Term())); }

sql::Transaction deletion_of_blank(const sql::Rows& marked) {
  std::vector<std::string_view> keys, states;
  for (const sql::Row& row : marked) {
    if (!is_blank_record(row.bytes(1))) continue;
    keys.push_back(row.bytes(0));
    states.push_back(row.bytes(1));
  }
  if (keys.empty()) return {};

  return {{kLockMarkedChildren, {sql::bytea_array(keys)}},
          {kDeleteBlankStates,
           {sql::bytea_array(keys), whole_state_part(), sql::bytea_array(states),
            sql::bytea(kReplyRows), sql::bytea(kReplyRowsEnd)}}};
}

// Returns a request that first looks for blank records under the keys of these records. The
// import's transaction then deletes those that are still the same and have only replies.
// REQUIRES: the import's first statement sets its lock timeout, and it has a `conclude`.
postgres::Request replacing_blank_records(postgres::Request request,
                                          std::span<const BackupRecord> records) {
  std::vector<std::string> keys;
  for (const BackupRecord& record : records)
    if (may_replace_blank(record))
      keys.push_back(postgres::row_key(key_term(record.child, Term())).digest);
  if (keys.empty()) return request;

  request.conclude = [conclude = std::move(request.conclude), count = request.statements.size()](
                         ProcessContext& context, const Outcome& outcome) {
    return conclude(context, {outcome.results.last(count), outcome.attempt});
  };
  request.sequel = [statements = std::move(request.statements)](const Outcome& found) mutable {
    const sql::Transaction deletion = deletion_of_blank(found.results.front());
    statements.insert(statements.begin() + 1, deletion.begin(), deletion.end());
    return std::move(statements);
  };
  request.statements = {{kFindMarkedStates,
                         {sql::bytea_array({keys.begin(), keys.end()}), whole_state_part(),
                          sql::bytea(kDeletedMark)}}};
  return request;
}

}  // namespace

void DatabaseBackup::submit(ProcessContext& context, postgres::Session& session,
                            postgres::Request request, Answer then) {
  if (const auto& outage = session_.outage())
    return then(context, StoreResult::permanent("PostgreSQL is not available: " + outage->why));
  if (!request.timeout) request.timeout = 4 * postgres::kWriteTimeout;
  request.answer = std::move(then);
  request.subject = "backup";
  request.is_repeatable = false;  // A late import would overwrite what was saved since.
  session.submit(context, std::move(request));
}

bool DatabaseBackup::take_connection(ProcessContext& context, postgres::Session::Access access,
                                     const Answer& then) {
  const bool is_free = backup_.begin_long_transaction(access, context.time().now);
  if (is_free) open_import_.reset();
  else then(context, StoreResult(tuple(atom("wait"), binary("another backup uses this node"))));
  return is_free;
}

// ---- exporting -------------------------------------------------------------------------------

void DatabaseBackup::open(ProcessContext& context, const std::optional<ChildKey>& only,
                          Answer then) {
  if (!take_connection(context, postgres::Session::Access::reads, then)) return;
  postgres::Request request{{{postgres::kLastEpoch}}};
  if (!only) request.statements.push_back({postgres::kCountRecords});

  request.conclude = [only](ProcessContext&, const Outcome& outcome) {
    const Bytes snapshot(outcome.row(0)->bytes(1));
    const ExportCursor first =
        only ? ExportCursor::of_state(snapshot, postgres::record_key(key_term(*only, {}), {}))
             : ExportCursor::of_store(snapshot, outcome.row(1)->bigint(0));
    return StoreResult::ok(first.term());
  };
  submit(context, backup_, std::move(request), std::move(then));
}

void DatabaseBackup::export_page(ProcessContext& context, const Term& position, Answer then) {
  const auto cursor = ExportCursor::from(position);
  if (!cursor) return then(context, StoreResult::permanent("no cursor: " + to_text(position, 100)));

  const auto conclude = [this, next = *cursor](ProcessContext&, const Outcome& outcome) mutable {
    StoreResult page = next.advance(outcome);
    if ((!page || next.is_done()) && next.is_of_snapshot(outcome)) backup_.end_long_transaction();
    return page;
  };
  submit(context, cursor->has_snapshot() ? backup_ : scans_, {cursor->next_page(), conclude},
         std::move(then));
}

// ---- importing -------------------------------------------------------------------------------

void DatabaseBackup::reserve_epochs(ProcessContext& context, Epoch epoch, Answer then) {
  const sql::Parameter above = sql::bigint(static_cast<std::int64_t>(epoch));
  submit(
      context, session_,
      {{{postgres::kOutwaitWriters}, {postgres::kLockEpochs}, {postgres::kReserveEpochs, {above}}}},
      std::move(then));
}

void DatabaseBackup::import(ProcessContext& context, std::span<const BackupRecord> records,
                            Overwrite overwrite, Answer then) {
  const auto is_bare_state = [](const BackupRecord& record) {
    return record.kind == BackupRecord::Kind::state && record.part.is_nil() &&
           record.side_rows.empty();
  };
  if (overwrite == Overwrite::no && std::ranges::all_of(records, is_bare_state))
    return import_new_states(context, records, std::move(then));

  postgres::Request request;
  request.statements.push_back({postgres::kOutwaitWriters});
  std::vector<std::size_t> ends;  // of each record's statements
  std::vector<postgres::RowKey> keys;
  for (const BackupRecord& record : records) {
    const Term name = key_term(record.child, Term());
    const store::Key key = postgres::record_key(name, record.part);
    keys.push_back({key.name});
    const postgres::Overwrite mode{overwrite == Overwrite::yes};
    sql::Transaction statements =
        record.kind == BackupRecord::Kind::state
            ? postgres::import_state(key, external_form(name), record.value, mode, record.side_rows)
        : record.kind == BackupRecord::Kind::no_state
            ? postgres::erase_state(key, external_form(name))
            : postgres::import_spec(key.name, external_form(name), *record.value.bytes, mode);
    for (sql::Statement& each : statements) request.statements.push_back(std::move(each));
    ends.push_back(request.statements.size());
  }
  request.conclude = [this, keys, ends](ProcessContext& in, const Outcome& outcome) {
    refresh_(in, keys);
    std::vector<Term> skipped;
    for (std::size_t at = 0; at < ends.size(); ++at)
      if (!postgres::is_imported(outcome.results.first(ends[at])))
        skipped.push_back(Term::unsigned_integer(at));
    return StoreResult::ok(Term::list(std::move(skipped)));
  };
  if (overwrite == Overwrite::no) request = replacing_blank_records(std::move(request), records);

  // On the member's own connection, a long transaction would delay its saves and cost its lease.
  const bool is_long = std::ranges::any_of(records, is_large);
  if (is_long) request.timeout = kLargeImportTimeout;
  submit(context, is_long ? scans_ : session_, std::move(request), std::move(then));
}

void DatabaseBackup::import_new_states(ProcessContext& context,
                                       std::span<const BackupRecord> records, Answer then) {
  std::vector<postgres::NewState> states;
  std::vector<std::string> digests;
  for (const BackupRecord& record : records) {
    const Term name = key_term(record.child, Term());
    states.push_back({postgres::record_key(name, record.part), external_form(name), record.value});
    digests.push_back(states.back().key.name);
  }

  postgres::Request request{postgres::import_new_states(states)};
  request.statements.insert(request.statements.begin(), {postgres::kOutwaitWriters});
  request.conclude = [this, digests](ProcessContext& in, const Outcome& outcome) {
    const sql::Rows& written = outcome.results.back();
    std::vector<postgres::RowKey> fenced;
    for (const sql::Row& row : written)
      if (row.boolean(1)) fenced.push_back({Bytes(row.bytes(0))});
    refresh_(in, fenced);
    if (written.size() == digests.size()) return StoreResult::ok(Term());

    std::set<std::string_view> imported;
    for (const sql::Row& row : written) imported.insert(row.bytes(0));
    std::vector<Term> skipped;
    for (std::size_t at = 0; at < digests.size(); ++at)
      if (!imported.contains(digests[at])) skipped.push_back(Term::unsigned_integer(at));
    return StoreResult::ok(Term::list(std::move(skipped)));
  };
  submit(context, session_, replacing_blank_records(std::move(request), records), std::move(then));
}

void DatabaseBackup::begin_import(ProcessContext& context, ImportId id, const BackupRecord& state,
                                  Overwrite overwrite, Answer then) {
  if (!take_connection(context, postgres::Session::Access::writes, then)) return;
  const Term name = key_term(state.child, Term());
  const OpenImport job{id, postgres::record_key(name, state.part)};

  postgres::Request request{postgres::import_state(
      job.key, external_form(name), state.value, postgres::Overwrite{overwrite == Overwrite::yes})};
  request.statements.insert(request.statements.begin(), {postgres::kOutwaitLongWriters});
  request.conclude = [this, job](ProcessContext&, const Outcome& outcome) {
    if (postgres::is_imported(outcome.results)) open_import_ = job;
    else backup_.end_long_transaction();
    return open_import_ ? StoreResult::ok() : StoreResult(atom("skipped"));
  };
  if (overwrite == Overwrite::no)
    request = replacing_blank_records(std::move(request), {&state, 1});
  submit(context, backup_, std::move(request), std::move(then));
}

// If the connection has been lost, the piece finds no state in its transaction.
void DatabaseBackup::import_rows(ProcessContext& context, ImportId id, const store::RowsPage& page,
                                 Answer then) {
  if (!open_import_ || open_import_->id != id) return then(context, import_has_ended());
  const OpenImport job = *std::exchange(open_import_, std::nullopt);

  postgres::Request request{{postgres::import_more_rows(job.key, page.rows)}};
  if (!page.next) request.statements.push_back({sql::kCommitParts});
  request.conclude = [this, job, is_last = !page.next](ProcessContext& in, const Outcome& outcome) {
    const bool is_added = postgres::is_imported(outcome.results.first(1));
    if (is_added && !is_last) open_import_ = job;
    else backup_.end_long_transaction();
    if (is_last) refresh_(in, {{job.key.name}});
    return is_added ? StoreResult::ok() : import_has_ended();
  };
  submit(context, backup_, std::move(request), std::move(then));
}

}  // namespace supervisorring
