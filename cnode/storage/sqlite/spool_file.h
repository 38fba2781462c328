// SpoolFile: a store::Spool in a file without a name, which therefore outlives no crash.
//
// A backup keeps the old versions of changing states here, in the data directory, once they exceed
// 32 MiB. The file grows to at most the size of the store.
#pragma once

#include <sys/types.h>

#include <string>

#include "otp/util/file_descriptor.h"
#include "storage/embedded/disk.h"

namespace supervisorring {

class SpoolFile final : public store::Spool {
 public:
  explicit SpoolFile(std::string directory);  // throws store::DiskError

  void push(std::string_view) override;
  std::string pop() override;

 private:
  void check(bool has_worked) const;

  const std::string directory_;
  FileDescriptor file_;
  off_t begin_ = 0, end_ = 0;
};

}  // namespace supervisorring
