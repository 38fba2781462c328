// StateWriter: the thread that writes `states.db`.
//
// A change to a table rewrites several pages for each row. So a small transaction only appends its
// rows and the changed bytes of the header to the journal, which usually costs one page and one
// sync.
//
// One transaction later moves the latest version of each row to the tables, and empties the
// journal. That happens at 2 MiB, 2,048 different rows or 128 deletions, after ten seconds, and at
// a graceful stop. A transaction with more than about a page for each row does the same, and goes
// straight to the tables, so large states are not written twice.
//
// A *purge* removes old bytes from both files (sqlite_purge.h). It begins within ten seconds of a
// deletion, or as soon as writes pause for a second. It also runs after a crash, and when over 2
// MiB and a quarter of the file are free. It empties the journal, cuts all free pages off the file,
// and replaces the write-ahead log. Transactions go on between its steps. The key of a deleted
// state stays in its tombstone, and the file system may keep the blocks that it has got back.
#pragma once

#include <chrono>
#include <optional>

#include "otp/util/shared_function.h"
#include "storage/sqlite/journal.h"
#include "storage/sqlite/writer_thread.h"

namespace supervisorring {

// It is stored with each row, and shows damage to the index.
std::uint64_t checksum_of_place(const store::Key&, store::Position);

class StateWriter {
 public:
  using Written = SharedFunction<void(std::optional<store::DiskError>)>;

  // Reads the journal into the index. `header` is the one in the tables. Throws store::DiskError.
  StateWriter(sqlite::Connection&, JournalIndex&, std::string header);
  // Writes what still waits, and empties the journal if the disk allows.
  ~StateWriter();

  // For a migration, after which a new writer is needed. REQUIRES: the journal is empty.
  void write_to_tables(const store::Transaction&);
  // Migrates the side rows of version 4 that need an alias, in one transaction. Call it before
  // start(). Throws store::DiskError.
  void replace_long_keys(const SharedFunction<void()>& busy);
  // The files may have deleted states from before this start. Call it before start().
  void request_purge() { needs_purge_ = true; }
  // The first commit to a log takes two more syncs. This has an empty one take them, while a new
  // member still waits for other things.
  void begin_log();

  void start(Written);
  void write(store::Transaction);
  void wait() { thread_.flush(); }

 private:
  using Clock = std::chrono::steady_clock;
  enum class Step { update_tables, release_pages, checkpoint, cut_log };

  std::optional<store::DiskError> commit(store::Transaction);
  bool suits_journal(const store::Transaction&) const;
  std::optional<store::DiskError> update_tables(const store::Transaction&,
                                                const SharedFunction<void()>& also = {});
  void put(const store::Row&);
  void put(const store::StoredSideRow&);
  void raise_version_for(const store::Transaction&);
  std::string padding(std::size_t bytes) const;

  void schedule_upkeep();
  void do_upkeep();
  Step take_step();
  Step begin_upkeep();

  sqlite::Connection& file_;
  JournalIndex& index_;
  const std::size_t page_size_;
  Journal journal_;
  Journal::End end_;
  std::size_t deletions_ = 0;  // in the journal
  bool needs_purge_ = false;
  bool is_corrupt_ = false;  // The upkeep has found that, and the next transaction is to report it.
  Step next_step_ = Step::update_tables;
  std::optional<Clock::time_point> upkeep_by_;
  Written written_;
  WriterThread thread_;  // It is destroyed first.
};

}  // namespace supervisorring
