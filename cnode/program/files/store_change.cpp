#include "program/files/store_change.h"

#include <algorithm>
#include <filesystem>

#include "storage/sqlite/sqlite_log_check.h"

namespace supervisorring {
namespace {

std::string path_in(const DataDirectory& directory, const std::string& name) {
  return directory.path() + "/" + name;
}

bool has_file(const DataDirectory& directory, const char* name) {
  std::error_code ignored;
  return std::filesystem::exists(path_in(directory, name), ignored);
}

std::optional<postgres::KnownTables> tables_in(const DataDirectory& directory, const char* name) {
  const auto content = directory.read(name);
  if (!content || !*content) return std::nullopt;
  const auto tables = postgres::read_identity_file(**content);
  return tables ? std::optional(*tables) : std::nullopt;
}

// Release 0.4 has no file `store`. It rewrites `database` at each start with PostgreSQL, and leaves
// that file behind when it goes back to the embedded store.
bool has_0_4_left_postgres(const DataDirectory& directory) {
  const auto written = [&](const std::string& name) {
    std::error_code missing;  // The result is then the earliest time.
    return std::filesystem::last_write_time(path_in(directory, name), missing);
  };
  const auto is_newer = [&](const std::string& name) {
    return std::max(written(name), written(name + "-wal")) > written(postgres::kIdentityFileName);
  };
  return !has_file(directory, kStoreFileName) &&
         (is_newer(StateFile::kName) || is_newer(MapFile::kName));
}

// In these two, a file that cannot be read may have data.
bool may_have_states(const DataDirectory& directory, const std::function<void()>& busy) {
  if (!has_file(directory, StateFile::kName)) return false;
  if (sqlite::damage_in_log(path_in(directory, StateFile::kName))) return true;
  try {
    StateFile file(directory.path(), store::CopyState::partial, busy);
    const auto header = store::decode_header(file.header());
    return !header || header->records > 0;
  } catch (const store::DiskError&) { return true; }
}

bool may_have_children(const DataDirectory& directory) {
  if (!has_file(directory, MapFile::kName)) return false;
  if (sqlite::damage_in_log(path_in(directory, MapFile::kName))) return true;
  const auto file = MapFile::open(directory.path());
  if (std::holds_alternative<MapFile::Failure>(file)) return true;
  const auto all = std::get<std::unique_ptr<MapFile>>(file)->read_all();
  const auto* const rows = std::get_if<std::vector<replica::Row>>(&all);
  return rows == nullptr ||
         std::ranges::any_of(*rows, [](const replica::Row& row) { return row.key.is_tuple(1); });
}

}  // namespace

std::optional<Error> check_fallback(const DataDirectory& directory,
                                    std::vector<std::string>& warnings) {
  if (!has_file(directory, postgres::kIdentityFileName)) {
    if (!has_file(directory, kStoreFileName)) return std::nullopt;
    if (const auto left = tables_in(directory, kStoreFileName); left && !left->identity.empty())
      warnings.push_back("this node has left PostgreSQL (" + left->location +
                         "). It does not serve the states that were saved there until you run "
                         "ringnode restore --overwrite with their backup");
    return directory.remove(kStoreFileName);
  }
  const auto tables = tables_in(directory, postgres::kIdentityFileName);
  const std::string text =
      "the data directory " + directory.path() + " has been used with PostgreSQL" +
      (tables ? " (" + tables->location + ")" : "") +
      ", but the setting store has no URL now, so states may be old or missing. Set the URL again, "
      "or to leave PostgreSQL on purpose, delete the file " +
      path_in(directory, postgres::kIdentityFileName);
  if (!has_0_4_left_postgres(directory)) return Error{text};
  warnings.push_back(text);
  return std::nullopt;
}

Result<StoreRecord> record_store(const DataDirectory& directory, KeptMaps maps,
                                 const std::optional<postgres::KnownTables>& last_used,
                                 const std::function<void()>& busy) {
  StoreRecord record{.directory = directory.path(), .tables = {}};
  if (maps == KeptMaps::children) record.has_unused_files = may_have_states(directory, busy);
  if (maps != KeptMaps::none) return record;

  const auto recorded = tables_in(directory, kStoreFileName);
  if (last_used && !has_0_4_left_postgres(directory)) record.tables = recorded.value_or(*last_used);
  if (!recorded || recorded->identity != record.tables.identity)
    if (auto failed = directory.write(kStoreFileName, postgres::write_identity_file(record.tables)))
      return *failed;
  record.has_unused_files = record.tables.identity.empty() &&
                            (may_have_states(directory, busy) || may_have_children(directory));
  return record;
}

void date_lone_node(KeptRing& kept, const Term& self) {
  if (!kept.states || !kept.views || !kept.ring || kept.ring->nodes.members().size() != 1) return;
  ViewRecord& views = *kept.views;
  if (views.cluster != ClusterId::none || views.voters.exist()) return;
  const auto header = store::decode_header(kept.states->header());
  if (!header || header->records == 0) return;
  const auto is_member = [](const auto& each) { return each.second.is_member(); };
  const Timestamp at = *std::ranges::find_if(kept.ring->nodes.entries(), is_member)->second.added;
  const auto founded =
      std::chrono::seconds(at.mega * 1'000'000 + at.seconds) + std::chrono::microseconds(at.micro);
  views.voters.ring = new_ring_at(founded, static_cast<std::uint64_t>(views.replica));
  views.voters.current = {self};
  views.voters.stamp = views.installed = views.reserved;
  views.cluster = cluster_of_ring(views.voters.ring);
}

}  // namespace supervisorring
