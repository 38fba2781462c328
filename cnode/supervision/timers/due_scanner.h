// DueScanner: reads the store's index of due times in pages, to wake servers. Its memory does not
// depend on the number of rows.
//
// One cursor runs a little ahead of the clock. The index is only a hint that may lag, so a second
// cursor reads all that is overdue again and again. While no row is near, the first one rests,
// so that timers in the far future cost a member little more than an empty index does.
#pragma once

#include <chrono>
#include <cstddef>
#include <cstdint>
#include <utility>
#include <vector>

#include "otp/util/shared_function.h"
#include "storage/interface/store.h"
#include "worker/server/message_rows.h"
#include "worker/server/wall_time.h"

namespace supervisorring {

// The longest time for which the dispatcher postpones a row, unless the application asks for more.
inline constexpr Duration kLongestPostponement = std::chrono::seconds(30);

// The rows that operators ask for.
enum class Backlog : std::uint8_t { pending, overdue, dead, stalled };
// They are between these two in the index.
store::DueRow first_of(Backlog);
WallMs last_of(Backlog, WallMs now);
bool is_in(Backlog, RowKind, WallMs due, WallMs now);

inline WallMs wall_ms(store::DueTime time) { return WallMs{static_cast<std::int64_t>(time)}; }
inline store::DueTime due_time(WallMs time) {
  return store::DueTime{static_cast<std::int64_t>(time)};
}

class DueScanner {
 public:
  // It is called in any process, with each page that is not empty.
  using Found = SharedFunction<void(ProcessContext&, const std::vector<Store::Due>&)>;
  DueScanner(Store& store, Found found) : store_(store), found_(std::move(found)) {}

  // Looks whether the store has any row with a due time.
  void probe(ProcessContext&);
  // Reads the next pages if it is time for them. A crowded dispatcher gets only rows that can still
  // be on time, so that a burst does not hide those behind it.
  enum class Crowded : bool { no, yes };
  void scan(ProcessContext&, Crowded);
  // The owners have changed, so rows that were passed over may be this member's now.
  void rewind() { ahead_.rewinds = behind_.rewinds = true; }

 private:
  struct Cursor {
    store::DueRow after = {};
    Instant next_at = {};
    bool is_reading = false, rewinds = true;
  };
  using Page = SharedFunction<void(ProcessContext&, const std::vector<Store::Due>&, bool is_last)>;

  void read(ProcessContext&, Cursor&, WallMs until, std::size_t rows, Page then);
  void probe(ProcessContext&, const store::DueRow& after, WallMs until);
  void read_ahead(ProcessContext&, WallMs now);
  void found_ahead(ProcessContext&, const std::vector<Store::Due>&);

  Store& store_;
  const Found found_;
  Cursor probe_, ahead_, behind_;
  Instant rests_at_{};
  bool is_in_burst_ = false;  // The last page ahead was full.
};

}  // namespace supervisorring
