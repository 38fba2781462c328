// Migrates `states.db` from version 1, which has the rows of a replicated map
// (storage/checkpoints/map_entries.h).
//
// Each transaction moves some entries to the new tables, and the last one drops the old tables. So
// a migration that was killed goes on at the next start, and it needs little extra space.
#include "storage/checkpoints/map_entries.h"
#include "storage/embedded/table.h"
#include "storage/sqlite/state_file.h"
#include "supervisorring/external_format.h"

namespace supervisorring {

namespace {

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
      header.fill = store::Fill::whole;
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
