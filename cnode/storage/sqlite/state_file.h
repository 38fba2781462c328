// StateFile: the Disk of the embedded store, in the SQLite database `states.db`.
// docs/internals/formats.md has its tables and versions.
//
// The node's thread reads the tables through one connection, and merges them with the index of the
// journal, which a start rebuilds. A StateWriter writes through another connection. A read that
// misses the kernel's cache delays its member, and the others then commit as they do beside any
// member that lags.
//
// No checksum shows a row that a damaged page hides. So a start also checks the definitions of the
// tables, the index of keys and the write-ahead log (sqlite_log_check.h). A damaged journal makes
// the file corrupt, as a damaged write-ahead log does. A torn write after a crash does not, and a
// missing file or log is not reported. A file that is corrupt at a start is set aside, and one that
// is locked, unwritable or of a newer release is left alone.
//
// A read that still fails after two repeats may fail its request, and the whole file is then
// checked in the background. If storage/checkpoints/corruption_watch.h gives the file up, the
// program exits with 5, and its next start replaces the file. A BEAM restarts it after some
// seconds, and its children fail over meanwhile.
#pragma once

#include <atomic>
#include <chrono>
#include <future>
#include <memory>
#include <optional>
#include <string>

#include "otp/util/shared_function.h"
#include "storage/embedded/rows.h"
#include "storage/sqlite/journal.h"
#include "storage/sqlite/sqlite_query.h"

namespace supervisorring {

class StateWriter;

// StateCheck: reads all of `states.db` while it is in use, on a thread and connection of its own.
class StateCheck {
 public:
  explicit StateCheck(std::string path) : path_(std::move(path)) {}
  StateCheck(const StateCheck&) = delete;
  StateCheck& operator=(const StateCheck&) = delete;
  ~StateCheck() { is_cancelled_ = true; }

  // It behaves as store::Disk::verify() does.
  store::Soundness poll();

 private:
  store::Soundness run();

  const std::string path_;
  std::atomic<bool> is_cancelled_ = false;
  std::chrono::steady_clock::time_point next_at_;  // Only the thread uses it while that runs.
  std::future<store::Soundness> result_;           // It is destroyed first, and joins the thread.
};

class StateFile final : public store::Disk {
 public:
  static constexpr const char* kName = "states.db";
  // While a file of this name exists, the database is not to be used.
  static constexpr const char* kCondemnedName = "states.db.condemned";
  using Written = SharedFunction<void(std::optional<store::DiskError>)>;

  // A missing file is created with that copy state. An older one is migrated. `busy` is called
  // several times a second while the file is migrated or checked. Throws store::DiskError.
  StateFile(const std::string& directory, store::CopyState if_new,
            const SharedFunction<void()>& busy);
  StateFile(const StateFile&) = delete;
  StateFile& operator=(const StateFile&) = delete;
  ~StateFile() override;

  // Tells why the file of an earlier release could not be made to shrink. It works all the same.
  const std::optional<std::string>& warning() const { return warning_; }
  // `written` runs on the writing thread after each transaction.
  void start(Written);

  bool is_durable() const override { return true; }
  std::string header() override;
  void rows_from(const store::Key&, const Visit<store::Row>&) override;
  void rows_after(store::Position, const Visit<store::Row>&) override;
  std::shared_ptr<const std::string> body(store::Position) override;
  void side_rows_from(const store::SideRowId&, const Visit<store::StoredSideRow>&) override;
  std::optional<store::StoredSideRow> side_row(const store::SideRowId&) override;
  void side_rows_before(const store::SideRowId&, const Visit<store::StoredSideRow>&) override;
  void due_after(const store::DueRow&, const Visit<store::DueRow>&) override;
  void write(store::Transaction) override;
  void wait() override;
  std::unique_ptr<store::Spool> make_spool() override;
  store::Soundness verify() override;
  void condemn() override;

 private:
  void connect(store::CopyState if_new);
  void make_shrinkable(const SharedFunction<void()>& busy);
  store::Key checked_key(const sqlite::Query&) const;
  store::Row row_of(const sqlite::Query&) const;
  bool is_in_journal(const store::DueRow&, std::int64_t rowid);
  void migrate(const SharedFunction<void()>& busy);

  const std::string directory_, path_;
  std::optional<sqlite::Connection> file_, reader_;
  JournalIndex journal_;
  std::optional<std::string> warning_;
  StateCheck check_{path_};
  std::unique_ptr<StateWriter> writer_;  // It is destroyed first.
};

}  // namespace supervisorring
