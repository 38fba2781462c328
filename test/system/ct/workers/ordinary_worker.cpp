// The workers of ordinary_SUITE: some that start slowly, and one that uses its process freely.
#include <sys/wait.h>
#include <unistd.h>

#include <csignal>
#include <cstdio>
#include <cstdlib>
#include <filesystem>
#include <fstream>
#include <iostream>
#include <locale>
#include <thread>

#include "supervisorring/actor.h"

using namespace supervisorring;

// It stands for a copy of SQLite that is compiled in.
extern "C" const char* sqlite3_libversion() { return "the worker's"; }

struct Size {
  int size = 0;
};
SR_STATE(Size, 1, size);

// Its argument is {How, Path}. Each slow step appends a byte to that file, and then waits while
// Path.closed exists.
template <class Self>
struct Slow : Actor<Self, Size> {
  int grow() { return ++this->state.size; }
  std::tuple<Term, int, int> look() const {
    return {this->process().node_name(), this->state.size, built_for};
  }

  void begin_step() const { std::ofstream(path, std::ios::app) << '.'; }
  bool is_closed() const { return std::filesystem::exists(path + ".closed"); }
  void block() const {
    begin_step();
    do std::this_thread::sleep_for(kStep);
    while (is_closed());
  }

  static constexpr std::chrono::milliseconds kStep{600};
  std::string path;
  int built_for = -1;
};

struct Index : Slow<Index> {
  Task<> setup(std::pair<Atom, std::string> argument) {
    path = argument.second;
    if (argument.first.name() == "blocks") co_return block();
    co_await delay(kStep);
    built_for = state.size;
    begin_step();
    while (is_closed()) co_await delay(kStep);
    if (argument.first.name() == "saves") co_await save_checkpoint();
  }
};
SR_HANDLERS(Index, grow, look);

struct Cache : Slow<Cache>, Activated {
  void setup(const std::pair<Atom, std::string>& argument) { path = argument.second; }
  void activate() override { block(); }
};
SR_HANDLERS(Cache, grow, look);

// NOLINTBEGIN(readability-convert-member-functions-to-static): they are handlers.
struct Guest : Actor<Guest, Size> {
  int print() {
    std::cout << "a line of the worker\n" << std::flush;
    return ::getpid();
  }
  // More than one thread is a data race.
  int count_in_threads(std::size_t count) {
    std::vector<std::jthread> threads(count);
    for (std::jthread& thread : threads) thread = std::jthread([this] { ++state.size; });
    threads.clear();
    return state.size;
  }
  int read_input() { return std::getchar(); }
  std::string sqlite() { return sqlite3_libversion(); }
  std::pair<int, std::string> shell(const std::string& command) {
    // NOLINTNEXTLINE(bugprone-command-processor,cert-env33-c)
    FILE* const pipe = ::popen(command.c_str(), "r");
    if (pipe == nullptr) throw std::runtime_error("popen");
    std::string output(4096, '\0');
    output.resize(std::fread(output.data(), 1, output.size(), pipe));
    return {::pclose(pipe), output};
  }
  int fork_until(int signal) {
    const pid_t child = ::fork();
    if (child < 0) throw std::runtime_error("fork");
    if (child == 0) std::exit(signal == 0 ? 0 : ::pause());
    ::kill(child, signal);
    int status = -1;
    ::waitpid(child, &status, 0);
    return status;
  }
  int settle_in(const std::string& directory) {
    struct Grouping : std::numpunct<char> {
      char do_decimal_point() const override { return ','; }
      char do_thousands_sep() const override { return ' '; }
      std::string do_grouping() const override { return "\1"; }
    };
    std::locale::global(std::locale(std::locale(), new Grouping));
    std::filesystem::current_path(directory);
    return ++state.size;
  }
};
// NOLINTEND(readability-convert-member-functions-to-static)
SR_HANDLERS(Guest, print, count_in_threads, read_input, sqlite, shell, fork_until, settle_in);

SUPERVISORRING_WORKERS(registry) {
  std::cout << "the workers are loaded\n" << std::flush;
  registry.add<Index>("index");
  registry.add<Cache>("cache");
  registry.add<Guest>("guest");
}
