#include "io/kept_ring.h"

#include <cstdio>

#include "io/driver.h"
#include "io/file_descriptor.h"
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

MapFile::OrFailure<KeptMap> open_map(const DataDirectory& directory, const MapFile::Kind& kind) {
  auto opened = MapFile::open(directory.path(), kind);
  if (auto* failure = std::get_if<MapFile::Failure>(&opened)) return std::move(*failure);
  auto& file = std::get<std::unique_ptr<MapFile>>(opened);
  auto rows = file->read_all();
  if (auto* failure = std::get_if<MapFile::Failure>(&rows)) return std::move(*failure);
  return KeptMap{std::move(file), std::get<std::vector<replica::Row>>(std::move(rows))};
}

// The write-ahead log has the latest rows, so it goes along. SQLite rebuilds the other file.
Result<std::string> set_map_aside(const DataDirectory& directory, const std::string& name) {
  auto aside = directory.set_aside(name);
  if (!aside) return aside;
  const std::string log = directory.path() + "/" + name + "-wal";
  if (std::rename(log.c_str(), (*aside + "-wal").c_str()) != 0 && errno != ENOENT)
    return system_error("cannot set " + log + " aside");
  if (const auto failed = directory.remove(name + "-shm")) return *failed;
  return aside;
}

Result<KeptMap> read_map(const DataDirectory& directory, const MapFile::Kind& kind,
                         std::vector<std::string>& warnings) {
  auto map = open_map(directory, kind);
  if (const auto* failure = std::get_if<MapFile::Failure>(&map); failure && failure->is_corrupt) {
    const auto aside = set_map_aside(directory, kind.file_name);
    if (!aside) return Error{aside.error()};
    warnings.push_back(failure->text + "; it is kept as " + *aside);
    map = open_map(directory, kind);
  }
  if (const auto* failure = std::get_if<MapFile::Failure>(&map)) return Error{failure->text};
  return std::get<KeptMap>(std::move(map));
}

}  // namespace

Result<KeptRing> read_ring_files(const DataDirectory& directory, KeptMaps maps) {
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
  auto crashes =
      read_one<std::vector<ChildFault>>(directory, kCrashFileName, read_crash_file, kept.warnings);
  if (!crashes) return Error{crashes.error()};
  if (*crashes) kept.crashes = std::move(**crashes);
  if (maps == KeptMaps::none) return kept;
  auto children = read_map(directory, MapFile::kChildren, kept.warnings);
  if (!children) return Error{children.error()};
  kept.children = std::move(*children);
  if (maps == KeptMaps::children) return kept;
  auto states = read_map(directory, MapFile::kStates, kept.warnings);
  if (!states) return Error{states.error()};
  kept.states = std::move(*states);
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

void forget_store(const DataDirectory& directory) {
  for (const MapFile::Kind& kind : {MapFile::kChildren, MapFile::kStates})
    for (const char* part : {"-wal", "-shm", ""})
      directory.remove(std::string(kind.file_name) + part);
  directory.remove(kViewFileName);
}

}  // namespace supervisorring
