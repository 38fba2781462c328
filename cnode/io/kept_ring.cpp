#include "io/kept_ring.h"

#include "io/driver.h"
#include "worker/ring_process.h"

namespace supervisorring {
namespace {

// A file that cannot be parsed is set aside.
template <class Parsed, class Parse>
Result<std::optional<Parsed>> read_one(const DataDirectory& directory, const std::string& name,
                                       Parse parse, std::vector<std::string>& warnings) {
  const auto content = directory.read(name);
  if (!content) return Error{content.error()};
  if (!*content) return std::optional<Parsed>();
  Result<Parsed> parsed = parse(**content);
  if (parsed) return std::optional<Parsed>(std::move(*parsed));
  const auto aside = directory.set_aside(name);
  if (!aside) return Error{aside.error()};
  warnings.push_back(directory.path() + "/" + name + " cannot be understood and is kept as " +
                     *aside + ": " + parsed.error());
  return std::optional<Parsed>();
}

constexpr const char* kListFileName = "children.db";

// SQLite's, beside the list: they would be taken for parts of the next database.
std::optional<Error> remove_list_logs(const DataDirectory& directory) {
  for (const char* part : {"-wal", "-shm"})
    if (auto failed = directory.remove(std::string(kListFileName) + part)) return failed;
  return std::nullopt;
}

Result<bool> set_list_aside(const DataDirectory& directory, const std::string& why,
                            std::vector<std::string>& warnings) {
  const auto aside = directory.set_aside(kListFileName);
  if (!aside) return Error{aside.error()};
  if (const auto failed = remove_list_logs(directory)) return *failed;
  warnings.push_back(why + "; it is kept as " + *aside);
  return true;
}

Result<bool> open_list(const DataDirectory& directory, KeptRing& kept) {
  auto file = ListFile::open(directory.path() + "/" + kListFileName);
  if (!file) return Error{file.error()};
  auto rows = (*file)->read();
  if (!rows) return Error{rows.error()};
  kept.list = std::move(*file);
  kept.children = std::move(*rows);
  return true;
}

}  // namespace

Result<KeptRing> read_ring_files(const DataDirectory& directory) {
  KeptRing kept;
  const auto read_ring = [](const Bytes& content) {
    return read_ring_file(content, latest_at(Driver::now().wall));
  };
  auto ring = read_one<RingFile>(directory, kRingFileName, read_ring, kept.warnings);
  if (!ring) return Error{ring.error()};
  auto facts = read_one<RingFacts>(directory, kRingFactsFileName, read_ring_facts, kept.warnings);
  if (!facts) return Error{facts.error()};
  kept.ring = std::move(*ring);
  kept.facts = *facts;
  auto views = read_one<ViewRecord>(directory, kViewFileName, read_view_file, kept.warnings);
  if (!views) return Error{views.error()};
  kept.views = std::move(*views);
  auto list = open_list(directory, kept);
  std::string why = list ? "" : list.error();
  if (list && !kept.ring && !kept.children.empty())
    why = "this member is new to the ring, and does not take up the list of children of before";
  if (why.empty()) return kept;
  kept.list.reset();
  kept.children.clear();
  if (const auto aside = set_list_aside(directory, why, kept.warnings); !aside)
    return Error{aside.error()};
  if (list = open_list(directory, kept); !list) return Error{list.error()};
  return kept;
}

std::optional<Error> read_serverring_files(const DataDirectory& directory,
                                           std::vector<Worker>& rings) {
  for (Worker& ring : rings) {
    const auto content = directory.read(ring_file_name(ring.name));
    if (!content) return Error{content.error()};
    if (*content) ring.argument = binary(**content);
  }
  return std::nullopt;
}

void forget_list(const DataDirectory& directory) {
  const auto ring = directory.read(kRingFileName);
  if (!ring || *ring) return;
  directory.remove(kListFileName);
  directory.remove(kViewFileName);
  remove_list_logs(directory);
}

}  // namespace supervisorring
