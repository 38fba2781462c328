// The rooms of cnode/: each includes only what cnode/CMakeLists.txt lets it use, and no core the
// outside world.
#include <gtest/gtest.h>

#include <filesystem>
#include <fstream>
#include <map>
#include <regex>
#include <set>

namespace {

namespace fs = std::filesystem;
using Names = std::set<std::string>;

const fs::path kRooms = fs::path(SR_TEST_DIR) / ".." / "cnode";

const std::vector<std::string> kOutside = {"boost/",   "spdlog/",  "CLI/",    "ei.h",      "sys/",
                                           "unistd.h", "netinet/", "fstream", "filesystem"};
const Names kThreads = {"thread", "mutex", "condition_variable", "future"};

// Headers of the API that stand above all cores but for the workers'.
const Names kAboveCores = {"supervisorring/cnode.h", "supervisorring/worker.h",
                           "supervisorring/gen_server.h", "supervisorring/gen_serverring.h"};
const Names kWithoutTerms = {"supervisorring/result.h", "supervisorring/time.h"};
const Names kPure = {"term", "dist",      "crdt",  "replica", "serverring",
                     "ring", "ownership", "store", "handoff", "rules"};

std::vector<std::string> lines_with(const fs::path& path, const std::regex& pattern) {
  std::vector<std::string> found;
  std::ifstream file(path);
  std::smatch match;
  for (std::string line; std::getline(file, line);)
    if (std::regex_search(line, match, pattern)) found.push_back(match[1]);
  return found;
}

// What each room may use: sr_module(name sr_used ...), and what those may use.
std::map<std::string, Names> rooms() {
  std::map<std::string, Names> may_use;
  const std::regex room("^sr_module\\(([^)]+)\\)");
  for (const std::string& words : lines_with(kRooms / "CMakeLists.txt", room)) {
    std::istringstream stream(words);
    std::string name, used;
    stream >> name;
    Names& all = may_use[name] = {name};
    while (stream >> used)
      if (used.starts_with("sr_")) all.merge(Names(may_use.at(used.substr(3))));
  }
  return may_use;
}

TEST(Rooms, IncludeOnlyWhatTheyMayUse) {
  const auto all = rooms();
  EXPECT_GE(all.size(), 11u);
  int files = 0;
  for (const auto& [room, may_use] : all) {
    for (const auto& entry : fs::recursive_directory_iterator(kRooms / room)) {
      ++files;
      const std::string file = room + "/" + entry.path().filename().string();
      const std::regex include("^#include [<\"]([^>\"]+)");
      for (const std::string& header : lines_with(entry.path(), include)) {
        const std::string other = header.substr(0, header.find('/'));
        EXPECT_TRUE(!fs::is_directory(kRooms / other) || may_use.contains(other))
            << file << " includes " << header;
        EXPECT_FALSE(kPure.contains(room) && kAboveCores.contains(header))
            << file << " includes " << header;
        EXPECT_FALSE(room == "store" && header.starts_with("supervisorring/") &&
                     !kWithoutTerms.contains(header))
            << file << " includes " << header;
        if (room == "io") continue;
        for (const std::string& outside : kOutside)
          EXPECT_FALSE(header.starts_with(outside)) << file << " includes " << header;
        // Terms go between the threads of the workers, so what terms share is locked too.
        EXPECT_FALSE(kThreads.contains(header) && room != "worker" &&
                     !file.starts_with("term/node_pool"))
            << file << " includes " << header;
      }
    }
  }
  EXPECT_GT(files, 250);
}

TEST(Rooms, OnlyAssemblyAndReportsSeeTheWholeMember) {
  const Names sources = {"api/api.cpp", "api/composition.cpp", "api/status.cpp",
                         "beam/port_supervision.cpp", "supervision/supervision.cpp"};
  const Names headers = {"api/api.h", "api/status.h", "supervision/shared_state.h",
                         "supervision/supervision.h"};
  const std::regex use("(SupervisionState|shared_state\\.h\")");
  for (const auto& entry : fs::recursive_directory_iterator(kRooms)) {
    const std::string file = entry.path().lexically_relative(kRooms).string();
    if (!entry.is_regular_file() || sources.contains(file)) continue;
    // A header may name the struct, but must not pass its definition on.
    for (const std::string& found : lines_with(entry.path(), use))
      EXPECT_TRUE(headers.contains(file) && found == "SupervisionState") << file << ": " << found;
  }
}

TEST(Rooms, EveryFileThatTheArchitectureNamesIsThere) {
  const fs::path root = kRooms / "..";
  const std::regex path("`((cnode|erl|test)/[^`]*)`");
  int named = 0;
  std::ifstream file(root / "docs" / "internals" / "architecture.md");
  for (std::string line; std::getline(file, line);)
    for (std::sregex_iterator it(line.begin(), line.end(), path), end; it != end; ++it, ++named)
      EXPECT_TRUE(fs::exists(root / (*it)[1].str())) << (*it)[1];
  EXPECT_GT(named, 10);
}

}  // namespace
