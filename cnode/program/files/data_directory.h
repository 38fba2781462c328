// DataDirectory: the files of one node, locked for one program at a time.
//
// open() it, then read() and write() whole files. A write is atomic and on disk when it returns.
// The lock goes with the program, however that ends. A name with a slash or a leading dot is
// refused.
#pragma once

#include <optional>
#include <string>

#include "otp/util/file_descriptor.h"
#include "supervisorring/result.h"
#include "supervisorring/term.h"

namespace supervisorring {

class DataDirectory {
 public:
  // Creates what is missing of `path` (mode 0700) and locks it.
  static Result<DataDirectory> open(const std::string& path);
  // Returns true if it is certain that no node runs in the directory. It changes nothing there.
  static bool is_unlocked(const std::string& path);

  // Call it before a write: somebody may have moved or deleted the directory. True: it is still the
  // same. False: another one is at the path, created where it was missing, and is open now.
  Result<bool> look_again();

  // Returns a handle for another thread. It relies on the lock of this one.
  DataDirectory share() const;

  const std::string& path() const { return path_; }
  // nullopt: there is no such file.
  Result<std::optional<Bytes>> read(const std::string& name) const;
  std::optional<Error> write(const std::string& name, BytesView content) const;
  // No error when there is no such file.
  std::optional<Error> remove(const std::string& name) const;
  // Renames a file to <name>.damaged, <name>.damaged.1, …; returns the new path.
  Result<std::string> set_aside(const std::string& name) const;

 private:
  DataDirectory(std::string path, FileDescriptor directory, FileDescriptor lock)
      : path_(std::move(path)), directory_(std::move(directory)), lock_(std::move(lock)) {}

  std::string path_;
  FileDescriptor directory_;
  FileDescriptor lock_;
};

}  // namespace supervisorring
