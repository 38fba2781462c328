// Lineage: how a cluster came to be, if an operator had a hand in it.
//
// Whatever overrules the voters starts a cluster with a new id, and data never crosses between ids
// by itself. So a cluster with a lineage merges with no other. It has one if it was bootstrapped or
// restored, has taken over from another cluster, or has had a member that may not found itself.
// docs/internals/formats.md has the format.
#pragma once

#include <chrono>
#include <map>
#include <optional>
#include <set>

#include "cluster/views/view.h"

namespace supervisorring {

// Names the cluster to which a member's data belongs. An older cluster has a lower id.
// All clusters that release 0.3 has founded are `undated`.
enum class ClusterId : std::int64_t { none = 0, undated = 1 };

// Members of earlier ancestors stay apart. The limit bounds the size of a hello.
inline constexpr std::size_t kMaxAncestors = 32;

// What shows whether a cluster has lived on since its voters were overruled.
struct SignsOfLife {
  Voters voters;
  NodeSet removed;  // from its ring, by a command
  // It has had a quorum without interruption since that time after 1970.
  std::optional<std::chrono::milliseconds> serves_since;
};

struct Lineage {
  // What the members last knew of a cluster whose voters they have overruled.
  struct Ancestor {
    ViewNumber view = ViewNumber::none;
    std::set<ReplicaId> voters;
    bool operator==(const Ancestor&) const = default;
  };

  ClusterId cluster = ClusterId::none;  // none: there is no lineage

  // These are set if the cluster has begun with the members of another one.
  ClusterId parent = ClusterId::none;
  ViewNumber first_view = ViewNumber::none;
  std::int64_t ring = 0;                      // Voters::ring of that view
  std::map<Term, ReplicaId, Precedes> heirs;  // the members of that view, also by former names
  // The clusters that it supersedes. One that has begun on copies of the disks supersedes none.
  // An empty entry stands for a cluster that has overruled this one in vain.
  std::map<ClusterId, Ancestor> ancestors;

  bool exists() const { return cluster != ClusterId::none; }
  bool has_parent() const { return parent != ClusterId::none; }
  bool overrules(ClusterId other) const;
  // Tells whether the cluster `other`, whose own lineage is `theirs`, has to give way to this one.
  bool supersedes(ClusterId other, const Lineage& theirs, const SignsOfLife&) const;
  bool operator==(const Lineage&) const = default;
};

Term to_term(const Lineage&);
Lineage read_lineage(const Term&);  // throws BadTerm

// It is apart from the file `views`, since release 0.8 refuses any addition to that.
inline constexpr const char* kLineageFileName = "lineage";
Bytes write_lineage_file(const Lineage&);
Result<Lineage> read_lineage_file(const Bytes& content);

}  // namespace supervisorring
