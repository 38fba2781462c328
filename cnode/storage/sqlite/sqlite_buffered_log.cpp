#include "storage/sqlite/sqlite_buffered_log.h"

#include <sqlite3.h>

#include <algorithm>
#include <cstddef>
#include <memory>
#include <new>
#include <string>
#include <string_view>

#include "otp/term/big_endian.h"

namespace supervisorring::sqlite {

namespace {

// The default VFS writes less than 128 KiB at a time.
constexpr std::size_t kLogBufferBytes = 127 << 10;

// The file of the default VFS follows it in the same allocation.
struct BufferedLog : sqlite3_file {
  std::string buffer;
  sqlite3_int64 offset = 0;  // of the buffer in the file

  static BufferedLog& of(sqlite3_file* file) { return *static_cast<BufferedLog*>(file); }
  sqlite3_file* inner() { return reinterpret_cast<sqlite3_file*>(this + 1); }

  // An error fails the transaction, so its bytes are not needed again.
  int flush() {
    if (buffer.empty()) return SQLITE_OK;
    const int status =
        inner()->pMethods->xWrite(inner(), buffer.data(), static_cast<int>(buffer.size()), offset);
    buffer.clear();
    return status;
  }
};

template <auto kMethod, class... Arguments>
int pass_on(sqlite3_file* file, Arguments... arguments) {
  sqlite3_file* const inner = BufferedLog::of(file).inner();
  return (inner->pMethods->*kMethod)(inner, arguments...);
}

template <auto kMethod, class... Arguments>
int flush_first(sqlite3_file* file, Arguments... arguments) {
  const int status = BufferedLog::of(file).flush();
  return status == SQLITE_OK ? pass_on<kMethod>(file, arguments...) : status;
}

// SQLite takes EIO for corruption, but the next attempt often succeeds.
int read_with_retries(const auto& read) {
  constexpr int kAttempts = 3;
  for (int attempt = 1;; ++attempt) {
    const int status = read();
    if (status == SQLITE_OK || status == SQLITE_IOERR_SHORT_READ || attempt == kAttempts)
      return status;
  }
}

int read_from_log(sqlite3_file* file, void* bytes, int count, sqlite3_int64 offset) {
  if (const int status = BufferedLog::of(file).flush(); status != SQLITE_OK) return status;
  return read_with_retries(
      [&] { return pass_on<&sqlite3_io_methods::xRead>(file, bytes, count, offset); });
}

int write_to_log(sqlite3_file* file, const void* bytes, int count, sqlite3_int64 offset) {
  BufferedLog& log = BufferedLog::of(file);
  const auto size = static_cast<std::size_t>(count);
  if (offset != log.offset + std::ssize(log.buffer) || log.buffer.size() + size > kLogBufferBytes) {
    if (const int status = log.flush(); status != SQLITE_OK) return status;
    log.offset = offset;
  }
  log.buffer.append(static_cast<const char*>(bytes), size);
  return SQLITE_OK;
}

// What is still in the buffer belongs to a transaction that was rolled back.
int close_log(sqlite3_file* file) {
  const int status = pass_on<&sqlite3_io_methods::xClose>(file);
  std::destroy_at(&BufferedLog::of(file).buffer);
  return status;
}

constexpr sqlite3_io_methods kLogMethods{
    .iVersion = 1,
    .xClose = close_log,
    .xRead = read_from_log,
    .xWrite = write_to_log,
    .xTruncate = flush_first<&sqlite3_io_methods::xTruncate>,
    .xSync = flush_first<&sqlite3_io_methods::xSync>,
    .xFileSize = flush_first<&sqlite3_io_methods::xFileSize>,
    .xLock = pass_on<&sqlite3_io_methods::xLock>,
    .xUnlock = pass_on<&sqlite3_io_methods::xUnlock>,
    .xCheckReservedLock = pass_on<&sqlite3_io_methods::xCheckReservedLock>,
    .xFileControl = pass_on<&sqlite3_io_methods::xFileControl>,
    .xSectorSize = pass_on<&sqlite3_io_methods::xSectorSize>,
    .xDeviceCharacteristics = pass_on<&sqlite3_io_methods::xDeviceCharacteristics>,
};

sqlite3_vfs* default_vfs() {
  static sqlite3_vfs* const vfs = sqlite3_vfs_find(nullptr);
  return vfs;
}

// Returns the bytes between the cell pointers and the cells, if the page is a table leaf ("B-tree
// Pages" in SQLite's file format).
std::string_view unallocated_part(std::string_view page) {
  constexpr char kTableLeaf = 0x0d;
  constexpr std::size_t kCellCount = 3, kFirstCell = 5, kHeaderSize = 8;
  if (page.size() < kHeaderSize || page.front() != kTableLeaf) return {};
  const std::size_t begin = kHeaderSize + 2 * std::size_t{detail::get16(page, kCellCount)};
  const std::size_t end = detail::get16(page, kFirstCell);
  return begin < end && end <= page.size() ? page.substr(begin, end - begin) : std::string_view();
}

// The methods that the default VFS has for a database, which it writes one page at a time.
struct ClearingMethods : sqlite3_io_methods {
  explicit ClearingMethods(const sqlite3_io_methods* methods)
      : sqlite3_io_methods(*methods), inner(methods) {
    xRead = read_page;
    xWrite = write_page;
  }

  static int read_page(sqlite3_file* file, void* bytes, int count, sqlite3_int64 offset) {
    const auto read = static_cast<const ClearingMethods*>(file->pMethods)->inner->xRead;
    return read_with_retries([&] { return read(file, bytes, count, offset); });
  }

  static int write_page(sqlite3_file* file, const void* bytes, int count, sqlite3_int64 offset) {
    const auto write = static_cast<const ClearingMethods*>(file->pMethods)->inner->xWrite;
    const std::string_view page(static_cast<const char*>(bytes), static_cast<std::size_t>(count));
    const std::string_view unused = unallocated_part(page);
    if (unused.empty()) return write(file, bytes, count, offset);
    std::string cleared(page);
    std::fill_n(cleared.begin() + (unused.data() - page.data()), unused.size(), '\0');
    return write(file, cleared.data(), count, offset);
  }

  const sqlite3_io_methods* inner;
};

int open_database(const char* name, sqlite3_file* file, int flags, int* out_flags) {
  const int status = default_vfs()->xOpen(default_vfs(), name, file, flags, out_flags);
  if (status != SQLITE_OK) return status;
  static const ClearingMethods methods(file->pMethods);
  if (file->pMethods == methods.inner) file->pMethods = &methods;
  return status;
}

int open_buffered(sqlite3_vfs*, const char* name, sqlite3_file* file, int flags, int* out_flags) {
  sqlite3_vfs* const vfs = default_vfs();
  if ((flags & SQLITE_OPEN_MAIN_DB) != 0) return open_database(name, file, flags, out_flags);
  if ((flags & SQLITE_OPEN_WAL) == 0) return vfs->xOpen(vfs, name, file, flags, out_flags);
  auto* const log = ::new (file) BufferedLog{};
  const int status = vfs->xOpen(vfs, name, log->inner(), flags, out_flags);
  if (status == SQLITE_OK) log->pMethods = &kLogMethods;
  return status;
}

}  // namespace

const char* buffered_log_vfs() {
  static const char* const name = [] {
    static sqlite3_vfs vfs = *default_vfs();
    vfs.zName = "supervisorring-buffered-log";
    vfs.szOsFile += static_cast<int>(sizeof(BufferedLog));
    vfs.xOpen = open_buffered;
    sqlite3_vfs_register(&vfs, 0);
    return vfs.zName;
  }();
  return name;
}

}  // namespace supervisorring::sqlite
