// The files that a command is given. Each may also be a pipe, or `-` for a standard stream.
#pragma once

#include <cstdio>
#include <memory>
#include <optional>
#include <string>
#include <string_view>

#include "supervisorring/result.h"

namespace supervisorring {

struct CloseStream {
  void operator()(std::FILE* file) const { (void)std::fclose(file); }
};
using OwnedStream = std::unique_ptr<std::FILE, CloseStream>;

// A regular file appears under its name only when it is whole and synced, and only its owner may
// read it. All functions throw admin::Refusal.
class OutputFile {
 public:
  explicit OutputFile(const std::string& path);
  OutputFile(const OutputFile&) = delete;
  OutputFile& operator=(const OutputFile&) = delete;
  ~OutputFile();

  const std::string& name() const { return name_; }
  bool is_standard_output() const { return is_standard_output_; }
  bool is_terminal() const;
  void write(std::string_view bytes);
  void finish();

 private:
  int create_temporary(const std::string& path);
  [[noreturn]] void fail() const;

  const bool is_standard_output_;
  const std::string name_;
  std::string target_, temporary_;  // Both are empty for a pipe or a device.
  OwnedStream stream_;
};

struct InputFile {
  std::string name;
  OwnedStream stream;
};
inline constexpr std::size_t kHeaderBytes = 64;
using HeaderCheck = std::optional<Error> (*)(const InputFile&);
// Returns a file that can be read several times. A pipe is first copied to a nameless file in
// $TMPDIR, unless `check` refuses a copy of its first kHeaderBytes.
Result<InputFile> open_rereadable(const std::string& path, HeaderCheck check);

// Keeps a socket from taking the number of a standard stream that the caller has closed. Using that
// stream still fails.
void reserve_standard_streams();

}  // namespace supervisorring
