// StateFile: the Disk of the embedded store, in the SQLite database `states.db`.
//
// The node's thread reads through one connection, and a thread of this class writes through
// another. Each row has a checksum of its key and position, which shows damage to the index.
#pragma once

#include <functional>
#include <optional>
#include <string>

#include "storage/embedded/rows.h"
#include "storage/sqlite/sqlite_query.h"
#include "storage/sqlite/writer_thread.h"

namespace supervisorring {

class StateFile final : public store::Disk {
 public:
  static constexpr const char* kName = "states.db";
  // While a file of this name exists, the database is not to be used.
  static constexpr const char* kCondemnedName = "states.db.condemned";
  using Written = std::function<void(std::optional<store::DiskError>)>;

  // A missing file is created with that copy state. One of version 1 is migrated. `busy` is called
  // several times a second while the file is migrated or checked. Throws store::DiskError.
  StateFile(const std::string& directory, store::CopyState if_new,
            const std::function<void()>& busy);
  StateFile(const StateFile&) = delete;
  StateFile& operator=(const StateFile&) = delete;

  // `written` runs on the writing thread after each transaction.
  void start(Written);

  bool is_durable() const override { return true; }
  std::string header() override;
  void rows_from(const store::Key&, const Visit<store::Row>&) override;
  void rows_after(store::Position, const Visit<store::Row>&) override;
  std::shared_ptr<const std::string> body(store::Position) override;
  void side_rows_from(const store::SideRowId&, const Visit<store::StoredSideRow>&) override;
  void due_after(const store::DueRow&, const Visit<store::DueRow>&) override;
  void write(store::Transaction) override;
  void wait() override { thread_.flush(); }
  void condemn() override;

 private:
  void set_up(store::CopyState if_new);
  store::Key checked_key(const sqlite::Query&) const;
  store::Row row_of(const sqlite::Query&) const;
  void write_rows(const store::Transaction&);
  void migrate(const std::function<void()>& busy);

  const std::string directory_, path_;
  sqlite::Connection writer_;
  std::optional<sqlite::Connection> reader_;
  Written written_;
  WriterThread thread_;  // It is destroyed first, and writes what still waits.
};

}  // namespace supervisorring
