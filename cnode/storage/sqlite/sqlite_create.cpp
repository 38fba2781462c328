#include "storage/sqlite/sqlite_create.h"

#include <sys/stat.h>
#include <unistd.h>

#include <cerrno>
#include <cstdio>

namespace supervisorring::sqlite {
namespace {

bool is_absent(const std::string& path) {
  struct stat status {};
  return ::lstat(path.c_str(), &status) != 0 && errno == ENOENT;
}

void remove_with_logs(const std::string& path) {
  for (const char* const suffix : {"", "-journal", "-wal", "-shm"})
    ::unlink((path + suffix).c_str());
}

bool write_unsynced(const std::string& path, const SharedFunction<void(Connection&)>& fill) {
  try {
    Connection file(path, SQLITE_OPEN_READWRITE | SQLITE_OPEN_CREATE, path);
    file.execute("PRAGMA synchronous = OFF");
    fill(file);
    file.execute("PRAGMA journal_mode = WAL");
    return true;
  } catch (const store::DiskError&) { return false; }
}

bool sync_whole_file(const std::string& path) {
  const FileDescriptor file(::open(path.c_str(), O_RDWR | O_CLOEXEC));
  return file && ::fsync(file.get()) == 0;
}

}  // namespace

bool create_if_missing(const std::string& path, const SharedFunction<void(Connection&)>& fill) {
  // SQLite discards a log that has lost its database, but would apply it to this one.
  if (!is_absent(path) || !is_absent(path + "-wal") || !is_absent(path + "-journal")) return false;

  const std::string temporary = path + ".new";
  remove_with_logs(temporary);
  const bool is_created = write_unsynced(temporary, fill) && sync_whole_file(temporary) &&
                          std::rename(temporary.c_str(), path.c_str()) == 0;
  remove_with_logs(temporary);
  return is_created;
}

}  // namespace supervisorring::sqlite
