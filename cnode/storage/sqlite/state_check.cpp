#include "storage/sqlite/state_check.h"

#include "storage/sqlite/state_writer.h"

namespace supervisorring {

namespace {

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

}  // namespace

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
