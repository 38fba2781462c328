// Disk: the ordered tables in which a replica keeps its rows. It does not interpret them.
//
// Reads are synchronous and see the transactions that have been written, and perhaps one that is
// under way. They throw DiskError. A visitor returns false to stop, and must not use the disk.
#pragma once

#include "otp/util/shared_function.h"
#include "storage/embedded/record.h"

namespace supervisorring::store {

// A smaller body is read together with its head.
inline constexpr std::size_t kSmallBody = 1024;

struct DiskError {
  std::string text;
  bool is_corrupt = false;  // false: another attempt may succeed
};

struct Row {
  Key key;
  Position position = Position::none;
  std::string head;                         // in a transaction, empty: erase the row
  std::shared_ptr<const std::string> body;  // in a row that was read, null: it is large
};

// `branch` tells the side rows of concurrent versions apart.
struct SideRowId {
  Key key;
  std::string branch, name;
  auto operator<=>(const SideRowId&) const = default;
};
struct StoredSideRow {
  SideRowId id;
  DueTime due = DueTime::never;
  std::string sealed;  // in a transaction, empty: erase the row
};

struct Transaction {
  std::vector<Row> rows;
  std::vector<StoredSideRow> side_rows;
  std::string header;
};

// A temporary queue of byte strings, which takes no memory. Its functions throw DiskError.
class Spool {
 public:
  virtual ~Spool() = default;
  virtual void push(std::string_view) = 0;
  virtual std::string pop() = 0;  // REQUIRES: it is not empty.
};

enum class Soundness : std::uint8_t { unknown, sound, corrupt };

class Disk {
 public:
  template <class T>
  using Visit = SharedFunction<bool(T&&)>;
  virtual ~Disk() = default;

  virtual bool is_durable() const = 0;
  virtual std::string header() = 0;  // empty for a new disk
  // A damaged index is an error, so a key that is not visited is absent.
  virtual void rows_from(const Key&, const Visit<Row>&) = 0;
  virtual void rows_after(Position, const Visit<Row>&) = 0;
  virtual std::shared_ptr<const std::string> body(Position) = 0;
  virtual void side_rows_from(const SideRowId&, const Visit<StoredSideRow>&) = 0;
  virtual std::optional<StoredSideRow> side_row(const SideRowId& id) {
    std::optional<StoredSideRow> found;
    side_rows_from(id, [&](StoredSideRow&& row) {
      if (row.id == id) found = std::move(row);
      return false;
    });
    return found;
  }
  // Goes backward, and begins before that id.
  virtual void side_rows_before(const SideRowId&, const Visit<StoredSideRow>&) = 0;
  virtual void due_after(const DueRow&, const Visit<DueRow>&) = 0;

  // Writes and syncs it atomically. A durable disk does so in the background, and its owner reports
  // each result to Replica::written(), in order. Any other disk has written it on return.
  virtual void write(Transaction) = 0;
  // Returns when all transactions have been attempted.
  virtual void wait() {}
  // Returns null if the disk has no room apart from memory.
  virtual std::unique_ptr<Spool> make_spool() { return nullptr; }
  // Reads and checks everything in the background. Call it until it has a result; the call after
  // that begins another check.
  virtual Soundness verify() { return Soundness::sound; }
  // The next start is to replace this disk with an empty one.
  virtual void condemn() {}
};

}  // namespace supervisorring::store
