#include "storage/sqlite/state_writer.h"

#include <algorithm>
#include <set>
#include <utility>

#include "storage/embedded/rows.h"
#include "storage/sqlite/sqlite_purge.h"

namespace supervisorring {

namespace {

using sqlite::Query;

// These bound the memory of the index, and the time for which an update of the tables delays a
// commit. A deletion is small, but may have to follow a megabyte of pages.
constexpr std::size_t kJournalBytes = 2 << 20, kJournalRows = 2'048, kJournalDeletions = 128;

// A purge costs five syncs and a short log is slower, so it waits for a pause in the writes.
constexpr std::chrono::seconds kUpkeepWithin{10}, kPurgeWhenIdleFor{1};
// A step takes some milliseconds, and a stop waits for a fraction of a second.
constexpr std::size_t kPagesPerStep = 256, kPagesAtStop = 4'096;

constexpr const char* kUsualLogLimit = "PRAGMA journal_size_limit = 67108864";

std::size_t blob_bytes(const store::Row& row) {
  return row.key.name.size() + row.key.part.size() + row.head.size() + row.body->size();
}

std::size_t blob_bytes(const store::StoredSideRow& row) {
  const auto& [key, branch, name] = row.id;
  return key.name.size() + key.part.size() + branch.size() + name.size() + row.sealed.size();
}

std::size_t deletions_in(const store::Transaction& transaction) {
  return static_cast<std::size_t>(
      std::ranges::count_if(transaction.rows, [](const store::Row& row) {
        return row.body->empty() && store::from_row(row).versions.empty();
      }));
}

// The rows of a deleted state may go some transactions after its record.
bool ends_loose_branch(const store::StoredSideRow& row) {
  return row.sealed.empty() && row.id.key == store::markers().key;
}

}  // namespace

std::uint64_t checksum_of_place(const store::Key& key, store::Position position) {
  return static_cast<std::uint64_t>(checksum_of(key)) + static_cast<std::uint64_t>(position);
}

StateWriter::StateWriter(sqlite::Connection& file, JournalIndex& index, std::string header)
    : file_(file),
      index_(index),
      page_size_(sqlite::number_of(file, "PRAGMA page_size")),
      journal_(file) {
  // A checkpoint costs three syncs, and a longer log has more rewrites of a page, of which it
  // copies only the last.
  file_.execute("PRAGMA secure_delete = FAST; PRAGMA wal_autocheckpoint = 2000");
  file_.execute(kUsualLogLimit);
  end_ = journal_.replay(std::move(header), [this](store::Transaction transaction) {
    index_.add(std::move(transaction));
  });
  needs_purge_ =
      journal_.bytes_before(end_) > 0 || sqlite::number_of(file, "PRAGMA freelist_count") > 0;
}

// Closing the connection then deletes the log.
StateWriter::~StateWriter() {
  thread_.post([this] {
    update_tables({.header = end_.header}, [this] {
      journal_.drop_unused_slots();
      sqlite::release_free_pages(file_, kPagesAtStop);
    });
  });
}

void StateWriter::start(Written written) {
  written_ = std::move(written);
  if (needs_purge_) schedule_upkeep();
  thread_.start();
}

// After an error, the next commit begins the log, and reports what is wrong.
void StateWriter::begin_log() {
  thread_.post([this] { sqlite::execute(file_.get(), "PRAGMA application_id = 0"); });
}

// ---- aliases ---------------------------------------------------------------------------------

void StateWriter::raise_version_for(const store::Transaction& transaction) {
  constexpr std::size_t kWithAliases = 5;
  const auto has_alias = [](const store::StoredSideRow& row) { return is_alias(row.id.key); };
  if (std::ranges::any_of(transaction.side_rows, has_alias) &&
      sqlite::number_of(file_, "PRAGMA user_version") < kWithAliases)
    file_.execute("PRAGMA user_version = 5");
}

void StateWriter::replace_long_keys(const SharedFunction<void()>& busy) {
  constexpr int kStepsPerCall = 2'000;
  const sqlite::Progress progress(file_, kStepsPerCall, busy);
  std::set<store::Key> keys;
  for (const auto& [id, row] : index_.content().side_rows)
    if (store::needs_alias(id.key)) keys.insert(id.key);
  for (Query found(file_,
                   "SELECT name, part FROM records r WHERE length(name) + length(part) > ? AND "
                   "EXISTS (SELECT 1 FROM side_rows s WHERE s.name = r.name AND s.part = r.part)",
                   store::kMaxRepeatedKey);
       found.next();)
    keys.insert({found.bytes(0), found.bytes(1)});
  if (keys.empty()) return;

  store::Transaction aliases{.header = end_.header};
  for (const store::Key& key : keys) aliases.side_rows.push_back(store::alias_row(key));
  const auto error = update_tables(aliases, [&] {
    for (const store::Key& key : keys) {
      const store::Key alias = store::key_of_side_rows(key);
      Query(file_, "UPDATE side_rows SET name = ?, part = ? WHERE name = ? AND part = ?",
            alias.name, alias.part, key.name, key.part)
          .next();
    }
  });
  if (error) throw store::DiskError(*error);
  request_purge();
}

// ---- transactions ----------------------------------------------------------------------------

void StateWriter::write(store::Transaction transaction) {
  thread_.post([this, transaction = std::move(transaction)]() mutable {
    written_(commit(std::move(transaction)));
    schedule_upkeep();
  });
}

std::optional<store::DiskError> StateWriter::commit(store::Transaction transaction) {
  const std::size_t deletions = deletions_in(transaction);
  needs_purge_ = needs_purge_ || deletions > 0 ||
                 std::ranges::any_of(transaction.side_rows, ends_loose_branch);
  deletions_ += deletions;
  if (!suits_journal(transaction)) return update_tables(transaction);
  Journal::End end;
  auto error = sqlite::transact(file_, [&] {
    raise_version_for(transaction);
    end = journal_.append(end_, transaction);
  });
  if (error) return error;
  end_ = std::move(end);
  index_.add(std::move(transaction));
  return std::nullopt;
}

// The journal writes each byte once more, and spares at least a page for each row.
bool StateWriter::suits_journal(const store::Transaction& transaction) const {
  std::size_t bytes = 0;
  for (const store::Row& row : transaction.rows) bytes += blob_bytes(row);
  for (const store::StoredSideRow& row : transaction.side_rows) bytes += blob_bytes(row);
  const std::size_t rows = transaction.rows.size() + transaction.side_rows.size();
  const JournalIndex::Content& indexed = index_.content();
  return !is_corrupt_ && bytes <= (rows + 1) * page_size_ && deletions_ <= kJournalDeletions &&
         journal_.bytes_before(end_) + bytes <= kJournalBytes &&
         indexed.rows.size() + indexed.side_rows.size() + rows <= kJournalRows;
}

std::optional<store::DiskError> StateWriter::update_tables(const store::Transaction& transaction,
                                                           const SharedFunction<void()>& also) {
  auto error = sqlite::transact(file_, [&] {
    for (const auto& [position, row] : index_.content().by_position) put(*row);
    for (const auto& [id, row] : index_.content().side_rows) put(row);
    journal_.clear();
    write_to_tables(transaction);
    if (also) also();
  });
  if (error) return error;
  end_ = {transaction.header};
  deletions_ = 0;
  is_corrupt_ = false;
  index_.clear();
  return std::nullopt;
}

void StateWriter::write_to_tables(const store::Transaction& transaction) {
  raise_version_for(transaction);
  for (const store::Row& row : transaction.rows) put(row);
  for (const store::StoredSideRow& row : transaction.side_rows) put(row);
  // While its size stays the same, SQLite writes only those of its pages that change.
  Query(file_, "UPDATE header SET sealed = ?, padding = ? WHERE id = 1", transaction.header,
        padding(transaction.header.size()))
      .next();
}

void StateWriter::put(const store::Row& row) {
  const auto& [key, position, head, body] = row;
  if (head.empty())
    Query(file_, "DELETE FROM records WHERE name = ? AND part = ?", key.name, key.part).next();
  else
    Query(file_, "REPLACE INTO records VALUES (?, ?, ?, ?, ?, ?, ?)", position, key.name, key.part,
          checksum_of_place(key, position), head, *body, padding(blob_bytes(row)))
        .next();
}

void StateWriter::put(const store::StoredSideRow& row) {
  const auto& [key, branch, name] = row.id;
  if (row.sealed.empty())
    Query(file_, "DELETE FROM side_rows WHERE name = ? AND part = ? AND branch = ? AND row = ?",
          key.name, key.part, branch, name)
        .next();
  else
    Query(file_, "REPLACE INTO side_rows VALUES (?, ?, ?, ?, ?, ?, ?)", key.name, key.part, branch,
          name, row.due, row.sealed, padding(blob_bytes(row)))
        .next();
}

std::string StateWriter::padding(std::size_t bytes) const {
  return std::string(sqlite::padding_for(bytes, page_size_), '\0');
}

// ---- upkeep ----------------------------------------------------------------------------------

void StateWriter::schedule_upkeep() {
  const Clock::time_point now = Clock::now();
  if (!upkeep_by_) upkeep_by_ = now + kUpkeepWithin;
  if (next_step_ != Step::update_tables) return;
  thread_.set_alarm(needs_purge_ ? std::min(*upkeep_by_, now + kPurgeWhenIdleFor) : *upkeep_by_,
                    [this] { do_upkeep(); });
}

// A purge takes at most half of the thread's time.
void StateWriter::do_upkeep() {
  const Clock::time_point began = Clock::now();
  try {
    next_step_ = take_step();
  } catch (const store::DiskError& error) {
    is_corrupt_ = error.is_corrupt;
    upkeep_by_.reset();
    return thread_.set_alarm(Clock::now() + kUpkeepWithin, [this] { do_upkeep(); });
  }
  const Clock::time_point now = Clock::now();
  if (next_step_ != Step::update_tables)
    thread_.set_alarm(now + std::min<Clock::duration>(now - began, kPurgeWhenIdleFor),
                      [this] { do_upkeep(); });
  else if (upkeep_by_ || needs_purge_) schedule_upkeep();
}

StateWriter::Step StateWriter::take_step() {
  switch (next_step_) {
    case Step::update_tables: return begin_upkeep();
    case Step::release_pages:
      return sqlite::release_free_pages(file_, kPagesPerStep) ? Step::checkpoint : next_step_;
    case Step::checkpoint:
      sqlite::checkpoint_whole_log(file_);
      file_.execute("PRAGMA journal_size_limit = 0");
      return Step::cut_log;
    case Step::cut_log:
      // The first commit after the checkpoint cuts the log. This one changes nothing else.
      file_.execute("PRAGMA application_id = 0");
      file_.execute(kUsualLogLimit);
      break;
  }
  return Step::update_tables;
}

StateWriter::Step StateWriter::begin_upkeep() {
  const auto error = update_tables({.header = end_.header}, [this] {
    const std::size_t free = sqlite::number_of(file_, "PRAGMA freelist_count");
    const std::size_t all = sqlite::number_of(file_, "PRAGMA page_count");
    if (free > std::max(kPagesPerStep, all / 4) && sqlite::can_shrink(file_)) needs_purge_ = true;
    if (needs_purge_) journal_.drop_unused_slots();
  });
  if (error) throw store::DiskError(*error);
  upkeep_by_.reset();
  return std::exchange(needs_purge_, false) ? Step::release_pages : Step::update_tables;
}

}  // namespace supervisorring
