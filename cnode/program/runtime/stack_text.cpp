#include "program/runtime/stack_text.h"

#include <dlfcn.h>
#include <fcntl.h>
#include <poll.h>
#include <spawn.h>
#include <sys/wait.h>
#include <unistd.h>

#include <array>
#include <chrono>
#include <csignal>
#include <cstdint>
#include <filesystem>
#include <map>
#include <sstream>
#include <vector>

#include "otp/util/file_descriptor.h"
#include "program/system/system.h"
#include "worker/child/user_code.h"

// macOS declares it in no header.
extern char** environ;  // NOLINT(readability-redundant-declaration)

namespace supervisorring {
namespace {

using StackClock = std::chrono::steady_clock;

constexpr std::chrono::milliseconds kFindNamesWithin{700};
constexpr std::size_t kLongestFunctionName = 100;  // Those of templates fill pages.

struct NamedFrame {
  std::string file, offset;
  std::string name;  // the function and its line, as far as they are known

  explicit NamedFrame(const StackFrame& frame)
      : file(frame.file),
        offset((std::ostringstream() << "0x" << std::hex << frame.offset).str()),
        name(demangled(frame.symbol.c_str()).substr(0, kLongestFunctionName)) {}
  std::string address() const { return file.substr(file.rfind('/') + 1) + "+" + offset; }
};

// Returns what the program has printed by the deadline.
std::string output_of(std::vector<std::string> words, StackClock::time_point deadline) {
  std::array<int, 2> ends{};
  if (os::private_pipe(ends) != 0) return "";
  const FileDescriptor reader(ends[0]);

  std::vector<char*> arguments;
  arguments.reserve(words.size() + 1);
  for (std::string& word : words) arguments.push_back(word.data());
  arguments.push_back(nullptr);
  posix_spawn_file_actions_t actions;
  ::posix_spawn_file_actions_init(&actions);
  ::posix_spawn_file_actions_adddup2(&actions, ends[1], STDOUT_FILENO);
  ::posix_spawn_file_actions_addopen(&actions, STDERR_FILENO, "/dev/null", O_WRONLY, 0);
  pid_t child = 0;
  const int error =
      ::posix_spawnp(&child, arguments[0], &actions, nullptr, arguments.data(), environ);
  ::posix_spawn_file_actions_destroy(&actions);
  ::close(ends[1]);
  if (error != 0) return "";

  std::string output;
  std::array<char, 4096> buffer{};
  for (pollfd readable{reader.get(), POLLIN, 0};;) {
    const auto left = (deadline - StackClock::now()) / std::chrono::milliseconds(1);
    if (left <= 0 || ::poll(&readable, 1, static_cast<int>(left)) <= 0) break;
    const ssize_t count = ::read(reader.get(), buffer.data(), buffer.size());
    if (count <= 0) break;
    output.append(buffer.data(), static_cast<std::size_t>(count));
  }

  ::kill(child, SIGKILL);
  ::waitpid(child, nullptr, 0);
  return output;
}

// addr2line prints two lines for each address: the function, and FILE:LINE. It has ?? for neither.
void name_frames(const std::string& file, const std::vector<NamedFrame*>& frames,
                 StackClock::time_point deadline) {
  std::vector<std::string> words{"addr2line",   "--demangle", "--functions",
                                 "--basenames", "-e",         file};
  for (const NamedFrame* const frame : frames) words.push_back(frame->offset);

  std::istringstream lines(output_of(std::move(words), deadline));
  std::string function, line;
  for (NamedFrame* const frame : frames) {
    if (!std::getline(lines, function) || !std::getline(lines, line)) return;
    // Without debug information, it takes the nearest symbol however far that is.
    if (function.starts_with('?') || (line.ends_with('?') && !frame->name.empty())) continue;
    frame->name = function.substr(0, kLongestFunctionName);
    if (line.find('?') == std::string::npos) frame->name += " at " + line.substr(0, line.find(' '));
  }
}

}  // namespace

void visit_frames(std::span<void* const> addresses,
                  const std::function<void(const char*, std::uint64_t, const char*)>& visit) {
  for (void* const& address : addresses) {
    Dl_info info{};
    if (::dladdr(address, &info) == 0) info = {};

    // All but the first are return addresses, which may belong to the next line.
    visit(info.dli_fname != nullptr ? info.dli_fname : "",
          reinterpret_cast<std::uintptr_t>(address) -
              reinterpret_cast<std::uintptr_t>(info.dli_fbase) -
              (&address == addresses.data() ? 0 : 1),
          info.dli_sname != nullptr ? info.dli_sname : "");
  }
}

std::string stack_key(std::span<const StackFrame> frames) {
  std::string key;
  for (const StackFrame& frame : frames) {
    std::error_code has_no_file;
    const auto changed = std::filesystem::last_write_time(frame.file, has_no_file);
    key += NamedFrame(frame).address() + "@" +
           std::to_string(static_cast<std::int64_t>(changed.time_since_epoch().count())) + " ";
  }
  return key;
}

std::string stack_text(std::span<const StackFrame> frames) {
  std::vector<NamedFrame> located(frames.begin(), frames.end());

  // The system's debug information would use up the time.
  std::map<std::string, std::vector<NamedFrame*>> by_file;
  for (NamedFrame& frame : located)
    if (!frame.file.empty() && frame.file.find("/libc.so") == std::string::npos &&
        frame.file.find("/libstdc++.so") == std::string::npos)
      by_file[frame.file].push_back(&frame);

  // The innermost frames matter most.
  const auto deadline = StackClock::now() + kFindNamesWithin;
  for (const NamedFrame& frame : located)
    if (const auto file = by_file.extract(frame.file))
      name_frames(file.key(), file.mapped(), deadline);

  std::string text;
  for (const NamedFrame& frame : located) {
    if (!text.empty()) text += " <- ";
    text += frame.name.empty() ? frame.address() : frame.name + " (" + frame.address() + ")";
  }
  return text;
}

}  // namespace supervisorring
