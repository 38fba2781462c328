// The layers of cnode/: a folder includes only what cnode/CMakeLists.txt lets it use, and only a
// few sub-folders do I/O.
#include <gtest/gtest.h>

#include <algorithm>
#include <filesystem>
#include <fstream>
#include <map>
#include <regex>
#include <set>

#include "test_paths.h"

namespace {

namespace fs = std::filesystem;
using Names = std::set<std::string>;

const fs::path kRoot = fs::path(test_paths::kTestDir).parent_path();

bool starts_with_any(const std::string& text, const Names& prefixes) {
  return std::ranges::any_of(prefixes,
                             [&](const auto& prefix) { return text.starts_with(prefix); });
}

std::string folder_of(const std::string& file) { return file.substr(0, file.find('/')); }

std::vector<std::string> matches_in(const fs::path& path, const std::regex& pattern) {
  std::vector<std::string> found;
  std::ifstream file(path);
  for (std::string line; std::getline(file, line);)
    for (std::sregex_iterator it(line.begin(), line.end(), pattern), end; it != end; ++it)
      found.push_back((*it)[1]);
  return found;
}

// Returns the includes of each file of the eight folders, by its path in cnode/.
const std::map<std::string, Names>& includes() {
  static const auto all = [] {
    std::map<std::string, Names> files;
    const std::regex include("^#include [<\"]([^>\"]+)");
    for (const auto& entry : fs::recursive_directory_iterator(kRoot / "cnode")) {
      const std::string file = entry.path().lexically_relative(kRoot / "cnode").string();
      if (!entry.is_regular_file() || starts_with_any(file, {"include/", "examples/"})) continue;
      for (const std::string& header : matches_in(entry.path(), include))
        files[file].insert(header);
    }
    return files;
  }();
  return all;
}

void add_reached(const std::string& file, Names& reached) {
  if (!includes().contains(file)) return;
  for (const std::string& header : includes().at(file))
    if (reached.insert(header).second) add_reached(header, reached);
}

// Expects that the files below `folders` include nothing that is `forbidden`, directly or not.
void expect_free_of(const Names& folders, const Names& forbidden) {
  for (const std::string& folder : folders)
    EXPECT_TRUE(fs::exists(kRoot / "cnode" / folder)) << folder;
  for (const auto& [file, headers] : includes()) {
    Names reached;
    if (starts_with_any(file, folders)) add_reached(file, reached);
    for (const std::string& header : reached)
      EXPECT_FALSE(starts_with_any(header, forbidden)) << file << " reaches " << header;
  }
}

TEST(Layers, IncludeOnlyWhatTheyMayUse) {
  std::map<std::string, Names> may_use;
  const std::regex module("^sr_module\\(([^)]+)");
  for (const std::string& line : matches_in(kRoot / "cnode/CMakeLists.txt", module)) {
    std::istringstream words(line);
    std::string name, used;
    words >> name;
    Names& all = may_use[name] = {name};
    while (words >> used)
      if (used.starts_with("sr_")) all.merge(Names(may_use.at(used.substr(3))));
  }
  EXPECT_GT(includes().size(), 250U);
  for (const auto& [file, headers] : includes())
    for (const std::string& header : headers)
      EXPECT_TRUE(!may_use.contains(folder_of(header)) ||
                  may_use.at(folder_of(file)).contains(folder_of(header)))
          << file << " includes " << header;
}

TEST(Layers, OnlyTheProgramAndTheDatabaseDriversDoIo) {
  const Names drivers{"program/", "storage/sqlite/", "storage/libpq/", "otp/util/file_descriptor"};
  const Names outside{"boost/",   "spdlog/", "CLI/",       "ei.h",      "sys/", "unistd.h",
                      "netinet/", "fstream", "filesystem", "sqlite3.h", "libpq"};
  const Names pure{"boost/algorithm/hex.hpp", "boost/locale/utf.hpp"};
  const Names threads{"thread", "mutex", "condition_variable", "future"};
  for (const auto& [file, headers] : includes()) {
    if (starts_with_any(file, drivers)) continue;
    // Terms go between the threads of the workers, so what terms share is locked too.
    const bool has_threads = starts_with_any(file, {"worker/", "otp/term/node_pool"});
    for (const std::string& header : headers) {
      // It protects a page of a thread's own stack, which is no I/O.
      if (file == "worker/threads/thread_crew.cpp" && header == "sys/mman.h") continue;
      EXPECT_FALSE((starts_with_any(header, outside) && !pure.contains(header)) ||
                   starts_with_any(header, drivers) || (threads.contains(header) && !has_threads))
          << file << " includes " << header;
    }
  }
}

TEST(Layers, TheStateMachinesKnowNeitherProcessesNorWorkers) {
  expect_free_of({"otp/util", "otp/term", "otp/dist", "otp/supervisor", "cluster/crdt",
                  "cluster/hash_ring", "cluster/gossip", "cluster/views", "cluster/serverring",
                  "storage/embedded", "storage/spec_map", "placement/manager", "placement/handoff"},
                 {"otp/node/", "supervisorring/cnode.h", "supervisorring/worker.h",
                  "supervisorring/gen_server"});
}

TEST(Layers, TheBackendsOfTheStoreKnowNoTerms) {
  expect_free_of(
      {"storage/embedded", "storage/postgres/records.cpp", "storage/postgres/schema.cpp"},
      {"otp/dist", "otp/node", "otp/supervisor", "otp/term", "supervisorring/term.h",
       "supervisorring/external_format.h"});
}

TEST(Layers, OnlyAssemblyAndReportsSeeTheWholeMember) {
  const Names sources{"api/rpc/api.cpp", "api/rpc/composition.cpp", "api/admin/status.cpp",
                      "supervision/port/port_supervision.cpp",
                      "supervision/member/supervision.cpp"};
  const Names headers{"api/rpc/api.h", "api/admin/status.h", "supervision/member/shared_state.h",
                      "supervision/member/supervision.h"};
  const std::regex use("(SupervisionState|shared_state\\.h\")");
  for (const auto& [file, included] : includes()) {
    if (sources.contains(file)) continue;
    // A header may name the struct, but must not pass its definition on.
    for (const std::string& found : matches_in(kRoot / "cnode" / file, use))
      EXPECT_TRUE(headers.contains(file) && found == "SupervisionState") << file << ": " << found;
  }
}

TEST(Layers, EveryFileThatTheInternalDocsNameExists) {
  const std::regex path("`((cnode|erl|test)/[^` *]*)[ `]");
  int named = 0;
  for (const auto& page : fs::directory_iterator(kRoot / "docs/internals"))
    for (const std::string& file : matches_in(page.path(), path)) {
      EXPECT_TRUE(fs::exists(kRoot / file)) << page.path() << ": " << file;
      ++named;
    }
  EXPECT_GT(named, 10);
}

}  // namespace
