#include "storage/sqlite/state_file.h"

#include <string_view>

#include "storage/checkpoints/map_entries.h"
#include "storage/embedded/table.h"
#include "supervisorring/external_format.h"

namespace supervisorring {

namespace {

using sqlite::Query;

constexpr int kStateFileVersion = 3;

constexpr const char* kStateTables = R"(
  CREATE TABLE header (id INTEGER PRIMARY KEY, sealed BLOB);
  CREATE TABLE records (
    position INTEGER PRIMARY KEY, name BLOB, part BLOB, checksum INTEGER, head BLOB, body BLOB);
  CREATE UNIQUE INDEX records_by_key ON records (name, part);
  CREATE TABLE side_rows (name BLOB, part BLOB, branch BLOB, row BLOB, due INTEGER, sealed BLOB);
  CREATE UNIQUE INDEX side_rows_by_key ON side_rows (name, part, branch, row);
  CREATE INDEX side_rows_by_due ON side_rows (due, name, part, row) WHERE due <> 0;
  INSERT INTO header VALUES (1, NULL))";

std::uint64_t checksum_of_place(const store::Key& key, store::Position position) {
  return static_cast<std::uint64_t>(checksum_of(key)) + static_cast<std::uint64_t>(position);
}

std::string about_states(const std::string& path, const char* what) {
  return "the store of checkpoints " + path + " " + what;
}

// A damaged name would otherwise fail each statement with an error that is not one of corruption.
void check_tables(sqlite::Connection& file) {
  const std::string_view all = kStateTables;
  for (auto at = all.find("CREATE"); at != std::string_view::npos;
       at = all.find("CREATE", at + 1)) {
    const std::string sql(all.substr(at, all.find(';', at) - at));
    if (!Query(file, "SELECT 1 FROM sqlite_master WHERE CAST(sql AS BLOB) = ?", sql).next())
      file.fail_as_corrupt("the definition of a table is damaged");
  }
}

// No checksum shows that a damaged page hides a key, whose child would then start from nothing.
void check_index(sqlite::Connection& file, std::function<void()> busy) {
  constexpr int kStepsPerCall = 20'000;
  const auto report = [](void* call) { return (*static_cast<std::function<void()>*>(call))(), 0; };
  Query same(file,
             "SELECT (SELECT sum(position & 0x7fffffff) FROM records NOT INDEXED) IS "
             "(SELECT sum(position & 0x7fffffff) FROM records INDEXED BY records_by_key)");
  if (busy) sqlite3_progress_handler(file.get(), kStepsPerCall, report, &busy);
  same.next();  // An error closes the connection.
  sqlite3_progress_handler(file.get(), 0, nullptr, nullptr);
  if (!same.number<bool>(0)) file.fail_as_corrupt("its index does not match its records");
}

// The first transactions are small, so that even a slow disk soon lets `busy` run.
constexpr std::size_t kLeastMigrated = 256 << 10, kMostMigrated = 8 << 20;

// A large state that does not match its stub stays a stub, and so becomes a damaged version.
void take_large_state(sqlite::Connection& file, replica::Version& version) {
  const Bytes key = external_form(tuple(integer(version.dot.life), integer(version.dot.number)));
  if (sqlite::Query row(file, "SELECT value FROM large WHERE key = ?", key); row.next()) {
    const Result<Term> value = decode_whole(row.bytes(0));
    if (value && compat::matches_stub(version.value, *value)) version.value = *value;
  }
  sqlite::Query(file, "DELETE FROM large WHERE key = ?", key).next();
}

// The rows are {Key} => Versions, Life => N | -N and rounds => Rounds.
void migrate_row(sqlite::Connection& file, store::Table& table, const Result<Term>& key,
                 const Result<Term>& value) {
  if (key && key->is_atom("rounds")) return;
  if (key && key->is_int64() && value && value->is_int64())
    return table.change_header().clock.raise(
        compat::from_map(replica::Dot{key->to_int64(), value->to_int64()}));
  if (!key || !key->is_tuple(1)) file.fail_as_corrupt("a row of version 1 cannot be read");
  replica::Entry entry{(*key)[0], {}};
  const bool is_readable = value && read(*value, entry.second);
  if (!is_readable) entry.second.clear();
  for (replica::Version& version : entry.second)
    if (compat::is_stub(version.value)) take_large_state(file, version);
  auto record = compat::from_map(entry);
  if (!record) file.fail_as_corrupt("a key of version 1 cannot be read");
  record->lost = !is_readable;
  const store::Record absent{record->key};
  table.put(absent, *std::move(record));
}

}  // namespace

// ---- opening ---------------------------------------------------------------------------------

StateFile::StateFile(const std::string& directory, store::CopyState if_new,
                     const std::function<void()>& busy)
    : directory_(directory),
      path_(directory + "/" + kName),
      writer_(path_, SQLITE_OPEN_READWRITE | SQLITE_OPEN_CREATE,
              about_states(path_, "cannot be used")) {
  sqlite::leave_alone_on_close(writer_.get(), true);
  set_up(if_new);
  check_tables(writer_);
  reader_.emplace(path_, SQLITE_OPEN_READONLY, about_states(path_, "cannot be read"));
  if (!store::decode_header(header())) writer_.fail_as_corrupt("its header has a wrong checksum");
  if (Query(writer_, "SELECT 1 FROM sqlite_master WHERE name = 'rows'").next()) migrate(busy);
  check_index(writer_, busy);
  sqlite::leave_alone_on_close(writer_.get(), false);
  writer_.set_subject(about_states(path_, "is not written"));
}

void StateFile::set_up(store::CopyState if_new) {
  // Large states cost a third less than with 4 KiB, and small ones no more. Old files keep theirs.
  writer_.execute("PRAGMA page_size = 8192");
  const int found =
      sqlite::open_for_writing(writer_, "the store of checkpoints " + path_, kStateFileVersion);
  // Debian's SQLite would otherwise overwrite each replaced state with zeros. A checkpoint costs
  // three syncs, and a longer log has more rewrites of a page, of which it copies only the last.
  writer_.execute(
      "PRAGMA secure_delete = FAST; PRAGMA journal_size_limit = 67108864;"
      "PRAGMA wal_autocheckpoint = 2000");
  if (found == kStateFileVersion) return;
  writer_.execute("BEGIN IMMEDIATE");
  if (found < 2) {
    writer_.execute(kStateTables);
    write_rows({.header = store::encode_header({.copy_state = if_new})});
  }
  writer_.execute("PRAGMA user_version = 3; COMMIT");
}

void StateFile::start(Written written) {
  written_ = std::move(written);
  thread_.start();
}

void StateFile::condemn() { sqlite::create_private(directory_ + "/" + kCondemnedName); }

// ---- reading ---------------------------------------------------------------------------------

std::string StateFile::header() {
  Query query(*reader_, "SELECT sealed FROM header");
  return query.next() ? query.bytes(0) : "";
}

store::Key StateFile::checked_key(const Query& query) const {
  store::Key key{query.bytes(1), query.bytes(2)};
  if (query.number<std::uint64_t>(3) != checksum_of_place(key, query.number<store::Position>(0)))
    reader_->fail_as_corrupt("a key has a wrong checksum");
  return key;
}

store::Row StateFile::row_of(const Query& query) const {
  return {checked_key(query), query.number<store::Position>(0), query.bytes(4),
          query.is_null(5) ? nullptr : std::make_shared<const std::string>(query.bytes(5))};
}

// A search that a damaged key has misled ends beside that key. So a key is absent only if both of
// its neighbours are intact.
void StateFile::rows_from(const store::Key& key, const Visit<store::Row>& visit) {
  Query rows(*reader_,
             "SELECT position, name, part, checksum, head, iif(length(body) <= ?3, body, NULL) "
             "FROM records WHERE (name, part) >= (?1, ?2) ORDER BY name, part",
             key.name, key.part, store::kSmallBody);
  bool has_row = rows.next();
  if (!has_row || checked_key(rows) != key) {
    Query before(*reader_,
                 "SELECT position, name, part, checksum FROM records WHERE (name, part) < (?, ?) "
                 "ORDER BY name DESC, part DESC LIMIT 1",
                 key.name, key.part);
    if (before.next()) checked_key(before);
  }
  while (has_row && visit(row_of(rows))) has_row = rows.next();
}

void StateFile::rows_after(store::Position position, const Visit<store::Row>& visit) {
  Query rows(*reader_,
             "SELECT position, name, part, checksum, head, iif(length(body) <= ?2, body, NULL) "
             "FROM records WHERE position > ?1 ORDER BY position",
             position, store::kSmallBody);
  while (rows.next() && visit(row_of(rows))) {}
}

std::shared_ptr<const std::string> StateFile::body(store::Position position) {
  Query row(*reader_, "SELECT body FROM records WHERE position = ?", position);
  return std::make_shared<const std::string>(row.next() ? row.bytes(0) : "");
}

void StateFile::side_rows_from(const store::SideRowId& id,
                               const Visit<store::StoredSideRow>& visit) {
  Query rows(*reader_,
             "SELECT name, part, branch, row, due, sealed FROM side_rows "
             "WHERE (name, part, branch, row) >= (?, ?, ?, ?) ORDER BY name, part, branch, row",
             id.key.name, id.key.part, id.branch, id.name);
  while (rows.next() && visit({{{rows.bytes(0), rows.bytes(1)}, rows.bytes(2), rows.bytes(3)},
                               rows.number<store::DueTime>(4),
                               rows.bytes(5)})) {}
}

void StateFile::due_after(const store::DueRow& cursor, const Visit<store::DueRow>& visit) {
  Query rows(*reader_,
             "SELECT due, name, part, row FROM side_rows WHERE due <> 0 "
             "AND (due, name, part, row) > (?, ?, ?, ?) ORDER BY due, name, part, row",
             cursor.due, cursor.key.name, cursor.key.part, cursor.name);
  while (rows.next() &&
         visit({rows.number<store::DueTime>(0), {rows.bytes(1), rows.bytes(2)}, rows.bytes(3)})) {}
}

// ---- writing ---------------------------------------------------------------------------------

void StateFile::write(store::Transaction transaction) {
  thread_.post([this, transaction = std::move(transaction)] {
    written_(sqlite::transact(writer_, [&] { write_rows(transaction); }));
  });
}

void StateFile::write_rows(const store::Transaction& transaction) {
  const auto run = [this](const char* sql, const auto&... parameters) {
    Query(writer_, sql, parameters...).next();
  };
  for (const auto& [key, position, head, body] : transaction.rows) {
    if (head.empty()) run("DELETE FROM records WHERE name = ? AND part = ?", key.name, key.part);
    else
      run("REPLACE INTO records VALUES (?, ?, ?, ?, ?, ?)", position, key.name, key.part,
          checksum_of_place(key, position), head, *body);
  }
  for (const auto& [id, due, sealed] : transaction.side_rows) {
    if (sealed.empty())
      run("DELETE FROM side_rows WHERE name = ? AND part = ? AND branch = ? AND row = ?",
          id.key.name, id.key.part, id.branch, id.name);
    else
      run("REPLACE INTO side_rows VALUES (?, ?, ?, ?, ?, ?)", id.key.name, id.key.part, id.branch,
          id.name, due, sealed);
  }
  // While its size stays the same, SQLite writes only those of its pages that change.
  run("UPDATE header SET sealed = ? WHERE id = 1", transaction.header);
}

// ---- migration -------------------------------------------------------------------------------

// Migrates `states.db` from version 1, which has the rows of a replicated map
// (storage/checkpoints/map_entries.h).
//
// Each transaction moves some entries to the new tables, and the last one drops the old tables. So
// a migration that was killed goes on at the next start, and it needs little extra space.

void StateFile::migrate(const std::function<void()>& busy) {
  store::Table table(*this, {});
  std::size_t bytes = kLeastMigrated;
  for (bool is_done = false; !is_done; bytes = std::min(2 * bytes, kMostMigrated)) {
    writer_.execute("BEGIN IMMEDIATE");
    Bytes last;
    for (sqlite::Query rows(writer_, "SELECT key, value FROM rows ORDER BY key");
         table.backlog() < bytes && !(is_done = !rows.next());)
      migrate_row(writer_, table, decode_whole(last = rows.bytes(0)), decode_whole(rows.bytes(1)));
    sqlite::Query(writer_, "DELETE FROM rows WHERE key <= ?", last).next();
    if (is_done) {
      store::Header& header = table.change_header();
      header.copy_state = store::CopyState::whole;
      header.history.horizon = header.clock;  // version 1 has no tombstones
      writer_.execute("DROP TABLE rows; DROP TABLE large");
    }
    write_rows(table.take_transaction());
    writer_.execute("COMMIT");
    table.written(table.header().history.last());
    if (busy) busy();
  }
}

}  // namespace supervisorring
