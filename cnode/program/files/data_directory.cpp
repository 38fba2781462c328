#include "program/files/data_directory.h"

#include <fcntl.h>
#include <sys/file.h>
#include <sys/stat.h>

#include <array>
#include <chrono>
#include <cstdio>
#include <filesystem>
#include <thread>

#include "program/files/trusted_file.h"
#include "program/net/limits.h"

namespace supervisorring {
namespace {

std::optional<Error> check_name(const std::string& name) {
  if (name.empty() || name.front() == '.' || name.find('/') != std::string::npos || name == "lock")
    return Error{"'" + name + "' is no name for a file of the data directory"};
  return std::nullopt;
}

std::optional<Error> write_all(int fd, BytesView content, const std::string& path) {
  if (content.empty()) return std::nullopt;  // The sync of the directory covers an empty file.
  while (!content.empty()) {
    const ssize_t written = ::write(fd, content.data(), content.size());
    if (written < 0 && errno == EINTR) continue;
    if (written < 0) return system_error("cannot write " + path);
    content.remove_prefix(static_cast<std::size_t>(written));
  }
  if (::fsync(fd) != 0) return system_error("cannot sync " + path);
  return std::nullopt;
}

// A node that has left takes a moment to end, and may be started again at once.
constexpr int kLockTries = 20;
constexpr std::chrono::milliseconds kLockPause{100};

std::string holder_of(int lock_fd) {
  std::array<char, 32> text{};
  const ssize_t size = ::pread(lock_fd, text.data(), text.size() - 1, 0);
  return size > 0 ? std::string(text.data(), static_cast<std::size_t>(size)) : "unknown";
}

}  // namespace

Result<DataDirectory> DataDirectory::open(const std::string& path) {
  std::error_code error;
  const bool existed = std::filesystem::exists(path, error);
  std::filesystem::create_directories(path, error);
  if (error) return Error{"cannot create the data directory " + path + ": " + error.message()};
  if (!existed) ::chmod(path.c_str(), 0700);
  FileDescriptor directory(::open(path.c_str(), O_RDONLY | O_DIRECTORY | O_CLOEXEC));
  if (!directory) return system_error("cannot open the data directory " + path);
  struct stat status {};
  if (::fstat(directory.get(), &status) != 0)
    return system_error("cannot open the data directory " + path);
  if (const auto who = who_else_writes(status, path))
    return Error{"the data directory " + path + " is refused: " + *who};
  FileDescriptor lock(
      ::openat(directory.get(), "lock", O_RDWR | O_CREAT | O_CLOEXEC | O_NOFOLLOW, 0600));
  if (!lock) return system_error("cannot write in the data directory " + path);
  for (int tries = kLockTries; ::flock(lock.get(), LOCK_EX | LOCK_NB) != 0; --tries) {
    if (errno != EWOULDBLOCK) return system_error("cannot lock the data directory " + path);
    if (tries == 0)
      return Error{"the data directory " + path + " is used by another program (process " +
                   holder_of(lock.get()) + ")"};
    std::this_thread::sleep_for(kLockPause);
  }
  const std::string holder = std::to_string(::getpid());
  if (::ftruncate(lock.get(), 0) != 0 || ::pwrite(lock.get(), holder.data(), holder.size(), 0) < 0)
    return system_error("cannot write in the data directory " + path);
  // A worker may change the working directory.
  return DataDirectory(std::filesystem::absolute(path, error), std::move(directory),
                       std::move(lock));
}

bool DataDirectory::is_unlocked(const std::string& path) {
  const std::string file = path + "/lock";
  const FileDescriptor lock(::open(file.c_str(), O_RDWR | O_CLOEXEC | O_NOFOLLOW));
  return lock ? ::flock(lock.get(), LOCK_EX | LOCK_NB) == 0 : errno == ENOENT;
}

DataDirectory DataDirectory::share() const {
  return {path_, FileDescriptor(::open(path_.c_str(), O_RDONLY | O_DIRECTORY | O_CLOEXEC)),
          FileDescriptor(-1)};
}

Result<bool> DataDirectory::look_again() {
  struct stat named {
  }, held{};
  const bool same = ::stat(path_.c_str(), &named) == 0 && ::fstat(directory_.get(), &held) == 0 &&
                    named.st_dev == held.st_dev && named.st_ino == held.st_ino;
  if (!same && !lock_) directory_ = share().directory_;
  if (same || !lock_) return true;
  auto other = open(path_);
  if (!other) return Error{other.error()};
  directory_ = std::move(other->directory_);
  lock_ = std::move(other->lock_);
  return false;
}

Result<std::optional<Bytes>> DataDirectory::read(const std::string& name) const {
  if (auto bad = check_name(name)) return *bad;
  const std::string full = path_ + "/" + name;
  FileDescriptor file(
      ::openat(directory_.get(), name.c_str(), O_RDONLY | O_CLOEXEC | O_NONBLOCK | O_NOFOLLOW));
  if (!file && errno == ENOENT) return std::optional<Bytes>();
  if (!file && errno == ELOOP) return Error{full + " is a symbolic link, which is not followed"};
  if (!file) return system_error("cannot read " + full);
  struct stat status {};
  if (::fstat(file.get(), &status) != 0) return system_error("cannot read " + full);
  if (!S_ISREG(status.st_mode)) return Error{full + " is not a regular file"};
  if (static_cast<std::size_t>(status.st_size) > io_limits::kFileBytes)
    return Error{full + " is larger than any file of ours (64 MiB)"};
  Bytes content(static_cast<std::size_t>(status.st_size), '\0');
  std::size_t have = 0;
  while (have < content.size()) {
    const ssize_t size = ::read(file.get(), content.data() + have, content.size() - have);
    if (size < 0 && errno == EINTR) continue;
    if (size < 0) return system_error("cannot read " + full);
    if (size == 0) break;
    have += static_cast<std::size_t>(size);
  }
  content.resize(have);
  return std::optional<Bytes>(std::move(content));
}

std::optional<Error> DataDirectory::write(const std::string& name, BytesView content) const {
  if (auto bad = check_name(name)) return bad;
  const std::string temporary = "." + name + ".new";
  const std::string full = path_ + "/" + name;
  const auto create = [&] {
    return ::openat(directory_.get(), temporary.c_str(),
                    O_WRONLY | O_CREAT | O_EXCL | O_NOFOLLOW | O_CLOEXEC, 0600);
  };
  FileDescriptor file(create());
  // Left by a program that was killed, or put there by somebody: never written through.
  if (!file && errno == EEXIST && ::unlinkat(directory_.get(), temporary.c_str(), 0) == 0)
    file = FileDescriptor(create());
  if (!file) return system_error("cannot write " + full);
  if (auto error = write_all(file.get(), content, full)) {
    ::unlinkat(directory_.get(), temporary.c_str(), 0);
    return error;
  }
  if (::renameat(directory_.get(), temporary.c_str(), directory_.get(), name.c_str()) != 0) {
    const Error error = system_error("cannot replace " + full);
    ::unlinkat(directory_.get(), temporary.c_str(), 0);
    return error;
  }
  if (::fsync(directory_.get()) != 0) return system_error("cannot sync " + path_);
  return std::nullopt;
}

std::optional<Error> DataDirectory::remove(const std::string& name) const {
  if (auto bad = check_name(name)) return bad;
  if (::unlinkat(directory_.get(), name.c_str(), 0) != 0 && errno != ENOENT)
    return system_error("cannot delete " + path_ + "/" + name);
  if (::fsync(directory_.get()) != 0) return system_error("cannot sync " + path_);
  return std::nullopt;
}

Result<std::string> DataDirectory::set_aside(const std::string& name) const {
  if (auto bad = check_name(name)) return *bad;
  for (int i = 0; i < 1000; ++i) {
    const std::string aside = name + ".damaged" + (i == 0 ? "" : "." + std::to_string(i));
    if (::faccessat(directory_.get(), aside.c_str(), F_OK, 0) == 0) continue;
    if (::renameat(directory_.get(), name.c_str(), directory_.get(), aside.c_str()) != 0)
      return system_error("cannot set " + path_ + "/" + name + " aside");
    if (::fsync(directory_.get()) != 0) return system_error("cannot sync " + path_);
    return path_ + "/" + aside;
  }
  return Error{"cannot set " + path_ + "/" + name + " aside: there are 1000 damaged ones already"};
}

}  // namespace supervisorring
