// ViewRecord: what a member keeps in the file `views`. docs/internals/formats.md has the format.
//
// A vote belongs to a replica, which is the random id of a member's data. A copy of the data
// directory is recognized by the inode and birth time of the file `lock`.
#pragma once

#include <chrono>

#include "cluster/views/lineage.h"
#include "cluster/views/view.h"

namespace supervisorring {

// Stays the same when a directory is moved or mounted elsewhere, and differs for a copy.
enum class DirectoryId : std::int64_t { unknown = 0 };

// Returns Voters::ring for a ring that is founded at that time since 1970.
std::int64_t new_ring_at(std::chrono::microseconds wall, std::uint64_t random);
ClusterId cluster_of_ring(std::int64_t ring);
// Returns the time since 1970 at which the id was drawn, which is 0 for an undated one.
std::chrono::milliseconds birth_of(ClusterId);

// Why a member has no voters.
enum class Origin : std::uint8_t {
  fresh,      // it has heard of none
  learner,    // it has joined a cluster that has voters, so it must not found one
  dissolved,  // its cluster has run without voters, beside legacy members or under `keep_all`
};

struct ViewRecord {
  ViewNumber reserved = ViewNumber::none;   // it has promised no higher number
  ViewNumber installed = ViewNumber::none;  // its last view with voters
  Voters voters;
  ReplicaId replica = ReplicaId::none;
  DirectoryId directory = DirectoryId::unknown;  // in which it last promised or installed one
  ClusterId cluster = ClusterId::none;
  Origin origin = Origin::fresh;
  // It has a file of its own. It is that of `cluster`, or of a successor that this member has met.
  Lineage lineage = {};

  // The member has promised the first view of that cluster, and has installed no later one.
  bool is_heir_in(const Lineage&) const;
  // The member's data has to be set aside before it starts again.
  bool is_superseded() const { return lineage.ancestors.contains(cluster) && !is_heir_in(lineage); }
  // Returns the record with which it starts then. Its epochs still grow.
  ViewRecord emptied() const;
};

inline constexpr const char* kViewFileName = "views";
Bytes write_view_file(const ViewRecord&);
Result<ViewRecord> read_view_file(const Bytes& content);

}  // namespace supervisorring
