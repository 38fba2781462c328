// A start migrates a file of an earlier version:
//   - In version 4, one transaction moves the side rows of long keys to their aliases.
//   - Versions 2 and 3 lack the journal and the padding, which one transaction adds. No such file
//     can shrink, so the first start also writes a compact copy, `states.db.new`, and renames it.
//     Without room for that, the node warns and uses the old file, and its next start tries again.
//   - Version 1 is migrated in place, in transactions that each move some rows, so a migration that
//     was killed resumes. The first one raises `user_version`.
//
// The column `padding` overwrites one of the places where SQLite would keep deleted bytes
// (sqlite_purge.h).
#include "storage/sqlite/state_file.h"

#include <unistd.h>

#include <cerrno>
#include <cstdlib>
#include <filesystem>
#include <string_view>
#include <system_error>

#include "storage/checkpoints/map_entries.h"
#include "storage/embedded/table.h"
#include "storage/sqlite/sqlite_create.h"
#include "storage/sqlite/sqlite_purge.h"
#include "storage/sqlite/state_writer.h"
#include "supervisorring/external_format.h"

namespace supervisorring {

namespace {

using sqlite::Query;

// A file has version 5 only once it has an alias, so that release 0.7 can open all others.
constexpr int kStateFileVersion = 4, kVersionWithAliases = 5;

// The text of each definition is part of the format, since check_tables() compares it.
constexpr const char* kStateTables =
    "CREATE TABLE header (id INTEGER PRIMARY KEY, sealed BLOB, padding BLOB);"
    "CREATE TABLE records (\n    position INTEGER PRIMARY KEY, name BLOB, part BLOB, "
    "checksum INTEGER, head BLOB, body BLOB, padding BLOB);"
    "CREATE UNIQUE INDEX records_by_key ON records (name, part);"
    "CREATE TABLE side_rows (name BLOB, part BLOB, branch BLOB, row BLOB, due INTEGER, "
    "sealed BLOB, padding BLOB);"
    "CREATE UNIQUE INDEX side_rows_by_key ON side_rows (name, part, branch, row);"
    "CREATE INDEX side_rows_by_due ON side_rows (due, name, part, row) WHERE due <> 0;"
    "CREATE TABLE journal (slot INTEGER PRIMARY KEY, sealed BLOB);";

constexpr const char* kAddedByVersion4 =
    "ALTER TABLE header ADD COLUMN padding BLOB;"
    "ALTER TABLE records ADD COLUMN padding BLOB;"
    "ALTER TABLE side_rows ADD COLUMN padding BLOB;"
    "CREATE TABLE journal (slot INTEGER PRIMARY KEY, sealed BLOB);";

std::string about_states(const std::string& path, const char* what) {
  return "the store of checkpoints " + path + " " + what;
}

// These take effect only in a file that has no page yet.
void choose_layout(sqlite::Connection& file) {
  // Large states cost a third less than with 4 KiB.
  file.execute("PRAGMA page_size = 8192");
  // Preparing this is enough for a new file. Running it would cost a transaction of three syncs.
  sqlite::prepare(file.get(), "PRAGMA auto_vacuum = INCREMENTAL");
}

void upgrade_state_file(sqlite::Connection& file, int version, store::CopyState if_new) {
  file.execute("BEGIN IMMEDIATE");
  if (version < 2) {
    file.execute(kStateTables);
    const std::string first = store::encode_header({.copy_state = if_new});
    Query(file, "INSERT INTO header VALUES (1, ?, NULL)", first).next();
  } else {
    file.execute(kAddedByVersion4);
  }
  Journal(file).clear();
  file.execute("PRAGMA user_version = 4; COMMIT");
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
void check_index(sqlite::Connection& file, const SharedFunction<void()>& busy) {
  constexpr int kStepsPerCall = 20'000;
  const sqlite::Progress progress(file, kStepsPerCall, busy);
  Query same(file,
             "SELECT (SELECT sum(position & 0x7fffffff) FROM records NOT INDEXED) IS "
             "(SELECT sum(position & 0x7fffffff) FROM records INDEXED BY records_by_key)");
  same.next();
  if (!same.number<bool>(0)) file.fail_as_corrupt("its index does not match its records");
}

bool are_pages_sound(sqlite::Connection& file) {
  sqlite::Query check(file, "PRAGMA integrity_check(1)");
  return check.next() && check.bytes(0) == "ok";
}

// A damaged head or body concerns only its record, which is repaired from another member.
bool are_keys_sound(sqlite::Connection& file) {
  sqlite::Query rows(file, "SELECT position, name, part, checksum FROM records");
  while (rows.next())
    if (rows.number<std::uint64_t>(3) !=
        checksum_of_place({rows.bytes(1), rows.bytes(2)}, rows.number<store::Position>(0)))
      return false;
  return true;
}

// These visit an entry of the journal's index, unless it is erased. They return false to stop.
bool visit_entry(const store::Row& row, const store::Disk::Visit<store::Row>& visit) {
  return row.head.empty() || visit({row.key, row.position, row.head,
                                    row.body->size() <= store::kSmallBody ? row.body : nullptr});
}

bool visit_entry(const store::StoredSideRow& row,
                 const store::Disk::Visit<store::StoredSideRow>& visit) {
  return row.sealed.empty() || visit(store::StoredSideRow(row));
}

// Visits the rows of the journal from `newer` to `end`, and those of a table that they do not hide.
// Both come in the order of `precedes`.
template <class Iterator, class Id, class Row>
void visit_merged(Iterator newer, Iterator end, auto precedes, Id Row::*id,
                  const auto& next_in_table, const store::Disk::Visit<Row>& visit) {
  while (std::optional<Row> row = next_in_table()) {
    bool is_hidden = false;
    for (; newer != end && !precedes((*row).*id, newer->first); ++newer) {
      is_hidden = newer->first == (*row).*id;
      if (!visit_entry(newer->second, visit)) return;
    }
    if (!is_hidden && !visit(*std::move(row))) return;
  }
  while (newer != end && visit_entry(newer->second, visit)) ++newer;
}

// The query selects the columns in the order of the fields.
std::optional<store::StoredSideRow> next_side_row(sqlite::Query& rows) {
  if (!rows.next()) return std::nullopt;
  return store::StoredSideRow{{{rows.bytes(0), rows.bytes(1)}, rows.bytes(2), rows.bytes(3)},
                              rows.number<store::DueTime>(4),
                              rows.bytes(5)};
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

// A store::Spool in a file without a name, which therefore outlives no crash.
//
// A backup keeps the old versions of changing states here, in the data directory, once they exceed
// 32 MiB. The file grows to at most the size of the store.
class SpoolFile final : public store::Spool {
 public:
  // Throws store::DiskError. Network file systems lack O_TMPFILE.
  explicit SpoolFile(std::string directory) : directory_(std::move(directory)) {
    std::string path = directory_ + "/spool.XXXXXX";
    file_ = FileDescriptor(::mkostemp(path.data(), O_CLOEXEC));
    check(file_ && ::unlink(path.c_str()) == 0);
  }

  void push(std::string_view bytes) override {
    const off_t size = std::ssize(bytes);
    errno = ENOSPC;  // A short write sets none.
    check(::pwrite(file_.get(), &size, kPrefix, end_) == kPrefix &&
          ::pwrite(file_.get(), bytes.data(), bytes.size(), end_ + kPrefix) == size);
    end_ += kPrefix + size;
  }

  std::string pop() override {
    off_t size = 0;
    errno = EIO;
    check(::pread(file_.get(), &size, kPrefix, begin_) == kPrefix && size >= 0 &&
          size < end_ - begin_);
    std::string bytes(static_cast<std::size_t>(size), '\0');
    check(::pread(file_.get(), bytes.data(), bytes.size(), begin_ + kPrefix) == size);
    begin_ += kPrefix + size;
    if (begin_ == end_) begin_ = end_ = 0;
    return bytes;
  }

 private:
  // Each entry begins with its size.
  static constexpr off_t kPrefix = sizeof(off_t);

  void check(bool has_worked) const {
    if (has_worked) return;
    const std::string why = std::generic_category().message(errno);
    throw store::DiskError{"a temporary file in " + directory_ + " cannot be used: " + why};
  }

  const std::string directory_;
  FileDescriptor file_;
  off_t begin_ = 0, end_ = 0;
};

}  // namespace

// ---- opening ---------------------------------------------------------------------------------

StateFile::StateFile(const std::string& directory, store::CopyState if_new,
                     const SharedFunction<void()>& busy)
    : directory_(directory), path_(directory + "/" + kName) {
  std::error_code ignored;
  const bool was_killed = std::filesystem::exists(path_ + "-wal", ignored);
  const bool is_new = sqlite::create_if_missing(path_, [if_new](sqlite::Connection& file) {
    choose_layout(file);
    upgrade_state_file(file, 0, if_new);
  });
  connect(if_new);
  if (Query(*file_, "SELECT 1 FROM sqlite_master WHERE name = 'rows'").next()) migrate(busy);
  check_index(*file_, busy);
  if (!sqlite::can_shrink(*file_)) {
    make_shrinkable(busy);
    connect(if_new);
  }
  writer_ = std::make_unique<StateWriter>(*file_, journal_, header());
  if (!store::decode_header(header())) file_->fail_as_corrupt("its journal has a wrong header");
  writer_->replace_long_keys(busy);
  if (was_killed) writer_->request_purge();
  if (is_new) writer_->begin_log();
  sqlite::leave_alone_on_close(file_->get(), false);
  file_->set_subject(about_states(path_, "is not written"));
}

StateFile::~StateFile() = default;

void StateFile::connect(store::CopyState if_new) {
  file_.emplace(path_, SQLITE_OPEN_READWRITE | SQLITE_OPEN_CREATE,
                about_states(path_, "cannot be used"));
  sqlite::leave_alone_on_close(file_->get(), true);
  choose_layout(*file_);
  const int found =
      sqlite::open_for_writing(*file_, "the store of checkpoints " + path_, kVersionWithAliases);
  if (found < kStateFileVersion) upgrade_state_file(*file_, found, if_new);
  check_tables(*file_);
  reader_.emplace(path_, SQLITE_OPEN_READONLY, about_states(path_, "cannot be read"));
  if (!store::decode_header(header())) file_->fail_as_corrupt("its header has a wrong checksum");
}

// It closes both connections.
void StateFile::make_shrinkable(const SharedFunction<void()>& busy) {
  reader_.reset();
  sqlite::leave_alone_on_close(file_->get(), false);
  file_->set_subject(about_states(path_, "cannot be copied"));
  try {
    sqlite::rewrite_to_shrink(*std::move(file_), busy);
  } catch (const store::DiskError& error) {
    warning_ = error.text + ". Until a start has made a compact copy of " + kName +
               ", that file does not shrink and may keep the bytes of deleted states";
  }
}

void StateFile::start(Written written) { writer_->start(std::move(written)); }
void StateFile::write(store::Transaction transaction) { writer_->write(std::move(transaction)); }
void StateFile::wait() { writer_->wait(); }
void StateFile::condemn() { sqlite::create_private(directory_ + "/" + kCondemnedName); }

std::unique_ptr<store::Spool> StateFile::make_spool() {
  return std::make_unique<SpoolFile>(directory_);
}

store::Soundness StateFile::verify() {
  // The cache may have a page that was misread.
  sqlite3_db_release_memory(reader_->get());
  return check_.poll();
}

// ---- reading ---------------------------------------------------------------------------------

std::string StateFile::header() {
  const auto held = journal_.lock();
  if (!journal_.content().header.empty()) return journal_.content().header;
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
  const auto held = journal_.lock();
  Query rows(*reader_,
             "SELECT position, name, part, checksum, head, iif(length(body) <= ?3, body, NULL) "
             "FROM records WHERE (name, part) >= (?1, ?2) ORDER BY name, part",
             key.name, key.part, store::kSmallBody);
  const bool has_row = rows.next();
  if (!has_row || checked_key(rows) != key) {
    Query before(*reader_,
                 "SELECT position, name, part, checksum FROM records WHERE (name, part) < (?, ?) "
                 "ORDER BY name DESC, part DESC LIMIT 1",
                 key.name, key.part);
    if (before.next()) checked_key(before);
  }
  bool is_first = true;
  const auto next = [&]() -> std::optional<store::Row> {
    if (std::exchange(is_first, false) ? has_row : rows.next()) return row_of(rows);
    return std::nullopt;
  };
  const auto& journal = journal_.content().rows;
  visit_merged(journal.lower_bound(key), journal.end(), std::less(), &store::Row::key, next, visit);
}

void StateFile::rows_after(store::Position position, const Visit<store::Row>& visit) {
  const auto held = journal_.lock();
  const JournalIndex::Content& journal = journal_.content();
  Query rows(*reader_,
             "SELECT position, name, part, checksum, head, iif(length(body) <= ?2, body, NULL) "
             "FROM records WHERE position > ?1 ORDER BY position",
             position, store::kSmallBody);
  auto newer = journal.by_position.upper_bound(position);
  while (rows.next()) {
    store::Row row = row_of(rows);
    for (; newer != journal.by_position.end() && newer->first <= row.position; ++newer)
      if (!visit_entry(*newer->second, visit)) return;
    if (!journal.rows.contains(row.key) && !visit(std::move(row))) return;
  }
  while (newer != journal.by_position.end() && visit_entry(*newer->second, visit)) ++newer;
}

std::shared_ptr<const std::string> StateFile::body(store::Position position) {
  const auto held = journal_.lock();
  const auto& newer = journal_.content().by_position;
  if (const auto found = newer.find(position); found != newer.end()) return found->second->body;
  Query row(*reader_, "SELECT body FROM records WHERE position = ?", position);
  return std::make_shared<const std::string>(row.next() ? row.bytes(0) : "");
}

void StateFile::side_rows_from(const store::SideRowId& id,
                               const Visit<store::StoredSideRow>& visit) {
  const auto held = journal_.lock();
  Query rows(*reader_,
             "SELECT name, part, branch, row, due, sealed FROM side_rows "
             "WHERE (name, part, branch, row) >= (?, ?, ?, ?) ORDER BY name, part, branch, row",
             id.key.name, id.key.part, id.branch, id.name);
  const auto& journal = journal_.content().side_rows;
  const auto next = [&] { return next_side_row(rows); };
  visit_merged(journal.lower_bound(id), journal.end(), std::less(), &store::StoredSideRow::id, next,
               visit);
}

// A scan for an absent row would pass over all that follow it and are erased in the journal.
std::optional<store::StoredSideRow> StateFile::side_row(const store::SideRowId& id) {
  const auto held = journal_.lock();
  const auto& journal = journal_.content().side_rows;
  if (const auto newer = journal.find(id); newer != journal.end())
    return newer->second.sealed.empty() ? std::nullopt : std::optional(newer->second);

  Query row(*reader_,
            "SELECT name, part, branch, row, due, sealed FROM side_rows "
            "WHERE name = ? AND part = ? AND branch = ? AND row = ?",
            id.key.name, id.key.part, id.branch, id.name);
  return next_side_row(row);
}

void StateFile::side_rows_before(const store::SideRowId& id,
                                 const Visit<store::StoredSideRow>& visit) {
  const auto held = journal_.lock();
  Query rows(*reader_,
             "SELECT name, part, branch, row, due, sealed FROM side_rows "
             "WHERE (name, part, branch, row) < (?, ?, ?, ?) "
             "ORDER BY name DESC, part DESC, branch DESC, row DESC",
             id.key.name, id.key.part, id.branch, id.name);
  const auto& journal = journal_.content().side_rows;
  const auto next = [&] { return next_side_row(rows); };
  visit_merged(std::make_reverse_iterator(journal.lower_bound(id)), journal.rend(), std::greater(),
               &store::StoredSideRow::id, next, visit);
}

void StateFile::due_after(const store::DueRow& cursor, const Visit<store::DueRow>& visit) {
  const auto held = journal_.lock();
  Query rows(*reader_,
             "SELECT due, name, part, row, rowid FROM side_rows WHERE due <> 0 "
             "AND (due, name, part, row) > (?, ?, ?, ?) ORDER BY due, name, part, row",
             cursor.due, cursor.key.name, cursor.key.part, cursor.name);
  const auto& journal = journal_.content().due;
  auto newer = journal.upper_bound(cursor);
  while (rows.next()) {
    store::DueRow row{
        rows.number<store::DueTime>(0), {rows.bytes(1), rows.bytes(2)}, rows.bytes(3)};
    for (; newer != journal.end() && *newer <= row; ++newer)
      if (!visit(store::DueRow(*newer))) return;
    if (!is_in_journal(row, rows.number<std::int64_t>(4)) && !visit(std::move(row))) return;
  }
  while (newer != journal.end() && visit(store::DueRow(*newer))) ++newer;
}

// The index by due time lacks the branch, so that is read only for keys that have just changed.
bool StateFile::is_in_journal(const store::DueRow& row, std::int64_t rowid) {
  const auto& journal = journal_.content().side_rows;
  const auto first = journal.lower_bound({row.key});
  if (first == journal.end() || first->first.key != row.key) return false;
  Query branch(*reader_, "SELECT branch FROM side_rows WHERE rowid = ?", rowid);
  return branch.next() && journal.contains({row.key, branch.bytes(0), row.name});
}

// ---- migration -------------------------------------------------------------------------------

// Migrates `states.db` from version 1, which has the rows of a replicated map
// (storage/checkpoints/map_entries.h).
//
// Each transaction moves some entries to the new tables, and the last one drops the old tables. So
// a migration that was killed goes on at the next start, and it needs little extra space.

void StateFile::migrate(const SharedFunction<void()>& busy) {
  StateWriter writer(*file_, journal_, header());
  store::Table table(*this, {});
  std::size_t bytes = kLeastMigrated;
  for (bool is_done = false; !is_done; bytes = std::min(2 * bytes, kMostMigrated)) {
    file_->execute("BEGIN IMMEDIATE");
    Bytes last;
    for (sqlite::Query rows(*file_, "SELECT key, value FROM rows ORDER BY key");
         table.backlog() < bytes && !(is_done = !rows.next());)
      migrate_row(*file_, table, decode_whole(last = rows.bytes(0)), decode_whole(rows.bytes(1)));
    sqlite::Query(*file_, "DELETE FROM rows WHERE key <= ?", last).next();
    if (is_done) {
      store::Header& header = table.change_header();
      header.copy_state = store::CopyState::whole;
      header.history.horizon = header.clock;  // version 1 has no tombstones
      file_->execute("DROP TABLE rows; DROP TABLE large");
    }
    writer.write_to_tables(table.take_transaction());
    file_->execute("COMMIT");
    table.written(table.header().history.last());
    if (busy) busy();
  }
}

// ---- StateCheck ------------------------------------------------------------------------------

store::Soundness StateCheck::poll() {
  using Clock = std::chrono::steady_clock;
  if (result_.valid()) {
    const bool is_over = result_.wait_for(Clock::duration::zero()) == std::future_status::ready;
    return is_over ? result_.get() : store::Soundness::unknown;
  }
  if (Clock::now() < next_at_) return store::Soundness::unknown;
  result_ = std::async(std::launch::async, [this] {
    const Clock::time_point began = Clock::now();
    const store::Soundness result = run();
    // The log cannot be cut while a check reads, so checks take at most half of the time.
    next_at_ = Clock::now() + (Clock::now() - began);
    return result;
  });
  return store::Soundness::unknown;
}

store::Soundness StateCheck::run() {
  using enum store::Soundness;
  constexpr int kStepsPerLook = 1'000;
  try {
    sqlite::Connection file(path_, SQLITE_OPEN_READONLY, path_);
    const sqlite::Progress progress(file, kStepsPerLook, [&] {
      if (is_cancelled_) sqlite3_interrupt(file.get());
    });
    return are_pages_sound(file) && are_keys_sound(file) ? sound : corrupt;
  } catch (const store::DiskError& error) { return error.is_corrupt ? corrupt : unknown; }
}

}  // namespace supervisorring
