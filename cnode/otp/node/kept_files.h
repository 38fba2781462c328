// KeptFiles: the files that the node keeps on disk.
//
// write() hands a file to the driver (effect.h). When the driver says that it failed, it is written
// again later, until it is there. The log says once why a file cannot be written, and once that it
// is written again.
#pragma once

#include <map>
#include <optional>
#include <string>
#include <vector>

#include "supervisorring/external_format.h"
#include "supervisorring/time.h"

namespace supervisorring {

class Kernel;

inline constexpr Duration kFirstWriteRetry = std::chrono::seconds(1);
inline constexpr Duration kLastWriteRetry = std::chrono::seconds(60);

struct UnwrittenFile {
  std::string name;
  std::string why;
  Instant since;
};

class KeptFiles {
 public:
  explicit KeptFiles(Kernel& kernel) : kernel_(kernel) {}

  void write(const std::string& name, Bytes content);
  void remove(const std::string& name);

  // ---- inputs -------------------------------------------------------------------------------
  void handle_written(const std::string& name);
  void handle_failed(const std::string& name, const std::string& why);
  void handle_directory_changed();  // an empty one is in its place: writes all files again
  void handle_timeout();

  std::optional<Instant> next_timeout() const;
  std::vector<UnwrittenFile> unwritten() const;  // by name

 private:
  struct Failure {
    std::string why;
    Instant since;
    Instant again_at;
    Duration delay;
  };
  struct File {
    Bytes content;
    std::optional<Failure> failure;
  };

  Kernel& kernel_;
  std::map<std::string, File> files_;
};

}  // namespace supervisorring
