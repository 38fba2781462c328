// What the data directory says about the ring and its children when a node starts.
//
// A missing file is no error. One that cannot be parsed is kept under another name, with a warning,
// and the node starts as if there were none. A file that cannot be read now, or a database of a
// later release, is an error and stays as it is. Damaged checkpoints and children have to come from
// another member.
#pragma once

#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "cluster/gossip/ring_file.h"
#include "cluster/views/disk_marks.h"
#include "cluster/views/view_record.h"
#include "placement/owners/child_faults.h"
#include "program/files/data_directory.h"
#include "storage/postgres/store_record.h"
#include "storage/sqlite/map_file.h"
#include "storage/sqlite/state_file.h"
#include "supervisorring/worker.h"

namespace supervisorring {

struct KeptMap {
  std::unique_ptr<MapFile> file;  // null: the map is kept in memory
  std::vector<replica::Row> rows;
};

struct KeptRing {
  std::optional<RingFile> ring;
  std::optional<RingFacts> facts;
  std::optional<ViewRecord> views;
  DirectoryId directory = DirectoryId::unknown;
  DiskMarks marks;
  bool is_behind = false;
  std::vector<ChildFault> crashes;
  std::optional<postgres::KnownTables> tables;
  std::string tables_path;
  StoreRecord store_record;
  KeptMap children;
  std::unique_ptr<StateFile> states;             // null: they are not kept here
  std::string damaged_states, damaged_children;  // as in CompositionConfig
  std::vector<std::string> warnings;
};

// Adds the ring file of each GenServerring as the argument of its process.
std::optional<Error> read_serverring_files(const DataDirectory& directory,
                                           std::vector<Worker>& rings);

enum class KeptMaps : std::uint8_t { none, children, both };
// `busy` is called several times a second while a file is migrated or checked.
Result<KeptRing> read_ring_files(const DataDirectory& directory, KeptMaps,
                                 const std::function<void()>& busy = {});
// Returns the folders with the data that recoveries have superseded.
std::vector<std::string> superseded_folders(const std::string& directory);
// When the node has left for good, and other members have its data.
void forget_store(const DataDirectory& directory);

}  // namespace supervisorring
