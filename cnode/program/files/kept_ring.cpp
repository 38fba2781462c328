#include "program/files/kept_ring.h"

#include <fcntl.h>
#include <sys/stat.h>
#include <unistd.h>

#include <cstdio>
#include <filesystem>
#include <future>

#include "otp/util/file_descriptor.h"
#include "program/files/store_change.h"
#include "program/runtime/driver.h"
#include "program/system/system.h"
#include "storage/sqlite/sqlite_log_check.h"
#include "worker/child/ring_process.h"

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

// The lock file is never replaced, so its identity is that of the directory.
DirectoryId identity_of(const DataDirectory& directory) {
  const auto lock = os::file_identity(directory.path() + "/lock");
  if (!lock) return DirectoryId::unknown;
  return DirectoryId{static_cast<std::int64_t>(store::checksum_of(*lock))};
}

// Finds the damage that SQLite would pass over. It takes a file of at most one byte for a new one,
// and deletes its log, but a member makes its files before its first view.
template <class File>
std::optional<std::string> hidden_damage(const DataDirectory& directory, const KeptRing& kept) {
  const std::string path = directory.path() + "/" + File::kName;
  std::error_code missing;
  if (std::filesystem::exists(directory.path() + "/" + File::kCondemnedName, missing))
    return path + " was found corrupt";
  const auto size = std::filesystem::file_size(path, missing);
  if (missing) return std::nullopt;
  if (kept.views && size <= 1) return path + " is empty";
  return sqlite::damage_in_log(path);
}

enum class IsLost : bool { no, yes };

MapFile::OrFailure<KeptMap> open_map(const DataDirectory& directory, IsLost is_lost) {
  auto opened = MapFile::open(directory.path());
  if (auto* failure = std::get_if<MapFile::Failure>(&opened)) return std::move(*failure);
  auto& file = std::get<std::unique_ptr<MapFile>>(opened);
  if (is_lost == IsLost::yes)
    if (auto failure = file->mark_as_lost()) return *std::move(failure);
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

// Returns a pattern, since there may also be logs and numbered files, or "" if there is none.
std::string files_set_aside(const DataDirectory& directory, const char* name) {
  const std::string first = directory.path() + "/" + name + ".damaged";
  std::error_code missing;
  return std::filesystem::exists(first, missing) ? first + "*" : "";
}

// A corrupt file is replaced only if another member can have its data. The marker has to stay until
// the new file says that it lacks the data, so that a kill cannot leave one that seems new.
template <class File>
std::optional<Error> condemn(const DataDirectory& directory, const std::string& why,
                             KeptRing& kept) {
  if (!kept.ring || kept.ring->nodes.members().size() <= 1)
    return Error{why + ". No other member has a copy. Put back a copy of the file, or delete " +
                 File::kName + "* and use ringnode restore"};
  if (auto failed = directory.write(File::kCondemnedName, "")) return failed;
  std::error_code ignored;
  if (!std::filesystem::exists(directory.path() + "/" + File::kName, ignored)) return std::nullopt;
  const auto aside = set_map_aside(directory, File::kName);
  if (!aside) return Error{aside.error()};
  kept.warnings.push_back(why + "; it is kept as " + *aside);
  return std::nullopt;
}

Result<KeptMap> replace_map(const DataDirectory& directory, const std::string& why,
                            KeptRing& kept) {
  if (const auto failed = condemn<MapFile>(directory, why, kept)) return *failed;
  auto map = open_map(directory, IsLost::yes);
  if (const auto* failure = std::get_if<MapFile::Failure>(&map)) return Error{failure->text};
  if (const auto failed = directory.remove(MapFile::kCondemnedName)) return *failed;
  return std::get<KeptMap>(std::move(map));
}

Result<KeptMap> read_map(const DataDirectory& directory, KeptRing& kept) {
  if (const auto why = hidden_damage<MapFile>(directory, kept))
    return replace_map(directory, *why, kept);
  auto map = open_map(directory, IsLost::no);
  if (const auto* failure = std::get_if<MapFile::Failure>(&map))
    return failure->is_corrupt ? replace_map(directory, failure->text, kept) : Error{failure->text};
  return std::get<KeptMap>(std::move(map));
}

Result<bool> replace_states(const DataDirectory& directory, const std::string& why,
                            KeptRing& kept) {
  if (const auto failed = condemn<StateFile>(directory, why, kept)) return *failed;
  try {
    kept.states = std::make_unique<StateFile>(directory.path(), store::CopyState::partial, nullptr);
  } catch (const store::DiskError& error) { return Error{error.text}; }
  if (const auto failed = directory.remove(StateFile::kCondemnedName)) return *failed;
  return true;
}

Result<bool> open_states(const DataDirectory& directory, const std::function<void()>& busy,
                         KeptRing& kept) {
  if (const auto why = hidden_damage<StateFile>(directory, kept))
    return replace_states(directory, *why, kept);
  try {
    kept.states = std::make_unique<StateFile>(directory.path(), store::CopyState::empty, busy);
  } catch (const store::DiskError& error) {
    return error.is_corrupt ? replace_states(directory, error.text, kept) : Error{error.text};
  }
  if (const auto& warning = kept.states->warning()) kept.warnings.push_back(*warning);
  return true;
}

// Returns the folder. It gets its name when it is complete, so a start can resume after a crash.
Result<std::string> move_store_aside(const DataDirectory& directory) {
  namespace fs = std::filesystem;
  const fs::path base = directory.path(), unfinished = base / "superseded.new";
  try {
    fs::create_directory(unfinished);
    fs::permissions(unfinished, fs::perms::owner_all);
    for (const std::string name : {MapFile::kName, StateFile::kName})
      for (const char* const part : {"", "-wal", "-shm"})
        if (fs::exists(base / (name + part)))
          fs::rename(base / (name + part), unfinished / (name + part));

    fs::path folder = base / "superseded";
    for (int i = 1; fs::exists(folder); ++i) folder = base / ("superseded." + std::to_string(i));
    fs::rename(unfinished, folder);
    const FileDescriptor moved(::open(folder.c_str(), O_RDONLY | O_DIRECTORY | O_CLOEXEC));
    if (!moved || ::fsync(moved.get()) != 0) return system_error("cannot sync " + folder.string());
    return folder.string();
  } catch (const fs::filesystem_error& error) {
    return Error{std::string("cannot set the superseded data aside: ") + error.what()};
  }
}

// The file `views` is replaced last, since it says that this remains to be done.
std::optional<Error> start_empty(const DataDirectory& directory, KeptRing& kept) {
  const auto folder = move_store_aside(directory);
  if (!folder) return Error{folder.error()};
  for (const char* const name :
       {kMarksFileName, kBehindFileName, MapFile::kCondemnedName, StateFile::kCondemnedName})
    if (auto failed = directory.remove(name)) return failed;

  kept.views = kept.views->emptied();
  kept.warnings.push_back(
      "the cluster has been recovered without this node, so its former data is kept in " + *folder);
  return directory.write(kViewFileName, write_view_file(*kept.views));
}

std::optional<Error> follow_lineage(const DataDirectory& directory, KeptRing& kept) {
  auto lineage = read_one<Lineage>(directory, kLineageFileName, read_lineage_file, kept.warnings);
  if (!lineage) return Error{lineage.error()};
  if (!*lineage) return std::nullopt;
  if (!kept.views) return directory.remove(kLineageFileName);

  kept.views->lineage = std::move(**lineage);
  return kept.views->is_superseded() ? start_empty(directory, kept) : std::nullopt;
}

}  // namespace

Result<KeptRing> read_ring_files(const DataDirectory& directory, KeptMaps maps,
                                 const std::function<void()>& busy) {
  KeptRing kept;
  if (maps != KeptMaps::none)
    if (const auto refused = check_fallback(directory, kept.warnings)) return *refused;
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
  if (const auto failed = follow_lineage(directory, kept)) return *failed;
  kept.directory = identity_of(directory);
  auto marks = read_one<DiskMarks>(directory, kMarksFileName, read_marks_file, kept.warnings);
  if (!marks) return Error{marks.error()};
  kept.marks = marks->value_or(DiskMarks{});
  const auto behind = directory.read(kBehindFileName);
  if (!behind) return Error{behind.error()};
  kept.is_behind = behind->has_value();
  auto crashes =
      read_one<std::vector<ChildFault>>(directory, kCrashFileName, read_crash_file, kept.warnings);
  if (!crashes) return Error{crashes.error()};
  if (*crashes) kept.crashes = std::move(**crashes);
  auto tables = read_one<postgres::KnownTables>(directory, postgres::kIdentityFileName,
                                                postgres::read_identity_file, kept.warnings);
  if (!tables) return Error{tables.error()};
  kept.tables = std::move(*tables);
  kept.tables_path = directory.path() + "/" + postgres::kIdentityFileName;
  auto record = record_store(directory, maps, kept.tables, busy);
  if (!record) return Error{record.error()};
  kept.store_record = std::move(*record);
  if (maps == KeptMaps::none) return kept;

  // Each database takes a sync to create, so a new member creates both at once.
  if (maps == KeptMaps::both && !kept.ring) {
    const auto creation = std::async(MapFile::create, directory.path());
    if (const auto opened = open_states(directory, busy, kept); !opened)
      return Error{opened.error()};
    creation.wait();
  }

  auto children = read_map(directory, kept);
  if (!children) return Error{children.error()};
  kept.children = std::move(*children);
  if (maps == KeptMaps::children) return kept;
  if (!kept.states)
    if (const auto opened = open_states(directory, busy, kept); !opened)
      return Error{opened.error()};
  kept.damaged_states = files_set_aside(directory, StateFile::kName);
  kept.damaged_children = files_set_aside(directory, MapFile::kName);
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

std::vector<std::string> superseded_folders(const std::string& directory) {
  std::vector<std::string> folders;
  std::error_code error;
  for (std::filesystem::directory_iterator each(directory, error), end; each != end && !error;
       each.increment(error))
    if (each->path().stem() == "superseded" && each->is_directory(error))
      folders.push_back(each->path());
  return folders;
}

void forget_store(const DataDirectory& directory) {
  for (const char* const name : {MapFile::kName, StateFile::kName})
    for (const char* part : {"-wal", "-shm", ""}) directory.remove(std::string(name) + part);
  for (const char* const name : {kViewFileName, kLineageFileName, kMarksFileName, kBehindFileName})
    directory.remove(name);
  directory.remove(MapFile::kCondemnedName);
  directory.remove(StateFile::kCondemnedName);
}

}  // namespace supervisorring
