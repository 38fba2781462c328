#include "storage/sqlite/sqlite_purge.h"

#include <unistd.h>

#include <cerrno>
#include <chrono>
#include <cstdio>
#include <cstring>
#include <filesystem>

namespace supervisorring::sqlite {

namespace {

void check_call(bool has_succeeded, const std::string& path) {
  if (!has_succeeded) throw store::DiskError{path + " is not written: " + std::strerror(errno)};
}

// The copy is synced as it grows, since one sync of it all would keep `busy` from running.
void write_compact_copy(Connection& file, const std::string& path,
                        const SharedFunction<void()>& busy) {
  constexpr int kStepsPerCall = 100;
  constexpr std::chrono::milliseconds kBetweenSyncs{100};
  const FileDescriptor copy(::open(path.c_str(), O_RDWR | O_CREAT | O_TRUNC | O_CLOEXEC, 0600));
  check_call(static_cast<bool>(copy), path);
  bool is_synced = true;
  auto synced_at = std::chrono::steady_clock::now();
  const Progress progress(file, kStepsPerCall, [&] {
    if (std::chrono::steady_clock::now() - synced_at < kBetweenSyncs) return;
    is_synced = is_synced && ::fsync(copy.get()) == 0;
    synced_at = std::chrono::steady_clock::now();
    if (busy) busy();
  });
  file.execute("PRAGMA auto_vacuum = INCREMENTAL");
  Query(file, "VACUUM INTO CAST(? AS TEXT)", path).next();
  check_call(is_synced && ::fsync(copy.get()) == 0, path);
}

}  // namespace

bool can_shrink(Connection& file) { return number_of(file, "PRAGMA auto_vacuum") != 0; }

void rewrite_to_shrink(Connection file, const SharedFunction<void()>& busy) {
  const std::string path = sqlite3_db_filename(file.get(), "main"), copy = path + ".new";
  const FileDescriptor directory(
      ::open(std::filesystem::path(path).parent_path().c_str(), O_RDONLY | O_CLOEXEC));
  if (directory.get() < 0)
    throw store::DiskError{"cannot open the directory of " + path + ": " + std::strerror(errno)};
  try {
    {
      Connection original = std::move(file);
      write_compact_copy(original, copy, busy);
    }
    // Closing has deleted the log, whose pages would corrupt the copy.
    if (::access((path + "-wal").c_str(), F_OK) == 0)
      throw store::DiskError{path + " is open in another program, or its disk is full"};
    check_call(::fsync(directory.get()) == 0 && std::rename(copy.c_str(), path.c_str()) == 0 &&
                   ::fsync(directory.get()) == 0,
               path);
  } catch (const store::DiskError&) {
    for (const char* const suffix : {"", "-journal"}) ::unlink((copy + suffix).c_str());
    throw;
  }
}

bool release_free_pages(Connection& file, std::size_t most) {
  file.execute(("PRAGMA incremental_vacuum(" + std::to_string(most) + ")").c_str());
  return !can_shrink(file) || number_of(file, "PRAGMA freelist_count") == 0;
}

// TRUNCATE would leave an empty log, which sqlite_log_check.h could take for damage after a power
// cut. The cached pages are dropped, since only those in the file are cleared.
void checkpoint_whole_log(Connection& file) {
  if (sqlite3_wal_checkpoint_v2(file.get(), "main", SQLITE_CHECKPOINT_RESTART, nullptr, nullptr) !=
      SQLITE_OK)
    file.fail();
  sqlite3_db_release_memory(file.get());
}

// A row's overflow pages are full if the remainder suits its leaf page, which takes from an eighth
// of a page to nearly a whole one ("Cell Payload Overflow Pages" in SQLite's file format).
std::size_t padding_for(std::size_t blob_bytes, std::size_t page_size) {
  constexpr std::size_t kNextPageBytes = 4, kHeadersAndNumbers = 96;
  const std::size_t per_page = page_size - kNextPageBytes, most = blob_bytes + kHeadersAndNumbers;
  const std::size_t least_remainder = page_size / 8 + kHeadersAndNumbers;
  return most < per_page ? 0 : least_remainder - std::min(least_remainder, most % per_page);
}

}  // namespace supervisorring::sqlite
