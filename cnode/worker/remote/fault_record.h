// FaultRecord: what a worker process leaves of its fault, in memory that its port program shares.
//
// The heap may be damaged and its lock held, so the writer needs neither, nor another thread. The
// record is a sequence of external terms, and one that is unfinished ends it. The blame comes
// first.
#pragma once

#include <cstdint>
#include <optional>
#include <span>
#include <string>
#include <utility>
#include <vector>

#include "worker/child/fault.h"

namespace supervisorring {

struct StackFrame {
  std::string file;
  std::uint64_t offset = 0;
  std::string symbol;  // It is mangled, and known only if the file exports it.
};

struct FaultRecord {
  static constexpr std::size_t kBytes = std::size_t{128} << 10;

  CodeFault fault;
  std::vector<StackFrame> stack = {};  // the innermost first
  std::vector<std::pair<LogLevel, std::string>> last_lines = {};

  // Returns nullopt if nothing was written.
  static std::optional<FaultRecord> read(BytesView);
};

class FaultRecordWriter {
 public:
  // REQUIRES: the memory has zeros.
  explicit FaultRecordWriter(std::span<char> memory);

  // A signal handler may call these. What does not fit is left out.
  void blame(const CodeFault&);
  void add_frame(std::string_view file, std::uint64_t offset, std::string_view symbol);
  void add_line(LogLevel, std::string_view text);

 private:
  template <class... Fields>
  void add(const Fields&...);
  void put(const Term&);
  void put(std::string_view);

  std::span<char> free_;
  Bytes entry_;  // Its capacity is reserved.
};

}  // namespace supervisorring
