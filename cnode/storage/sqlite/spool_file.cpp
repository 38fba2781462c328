#include "storage/sqlite/spool_file.h"

#include <fcntl.h>
#include <unistd.h>

#include <cerrno>
#include <cstdlib>
#include <system_error>

namespace supervisorring {

namespace {

// Each entry begins with its size.
constexpr off_t kSpoolPrefix = sizeof(off_t);

}  // namespace

// Network file systems lack O_TMPFILE.
SpoolFile::SpoolFile(std::string directory) : directory_(std::move(directory)) {
  std::string path = directory_ + "/spool.XXXXXX";
  file_ = FileDescriptor(::mkostemp(path.data(), O_CLOEXEC));
  check(file_ && ::unlink(path.c_str()) == 0);
}

void SpoolFile::push(std::string_view bytes) {
  const off_t size = std::ssize(bytes);
  errno = ENOSPC;  // A short write sets none.
  check(::pwrite(file_.get(), &size, kSpoolPrefix, end_) == kSpoolPrefix &&
        ::pwrite(file_.get(), bytes.data(), bytes.size(), end_ + kSpoolPrefix) == size);
  end_ += kSpoolPrefix + size;
}

std::string SpoolFile::pop() {
  off_t size = 0;
  errno = EIO;
  check(::pread(file_.get(), &size, kSpoolPrefix, begin_) == kSpoolPrefix && size >= 0 &&
        size < end_ - begin_);
  std::string bytes(static_cast<std::size_t>(size), '\0');
  check(::pread(file_.get(), bytes.data(), bytes.size(), begin_ + kSpoolPrefix) == size);
  begin_ += kSpoolPrefix + size;
  if (begin_ == end_) begin_ = end_ = 0;
  return bytes;
}

void SpoolFile::check(bool has_worked) const {
  if (has_worked) return;
  const std::string why = std::generic_category().message(errno);
  throw store::DiskError{"a temporary file in " + directory_ + " cannot be used: " + why};
}

}  // namespace supervisorring
