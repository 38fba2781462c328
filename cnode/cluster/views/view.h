// View: the members that agree to share the children, in a sequence that is numbered.
//
// A view records which members may hold children, and each member's weight on the ring of each
// supervisor. Its number is the base of all epochs that are claimed in it. views.h says how members
// agree on the next one, and docs/internals/protocol.md has the grammar.
#pragma once

#include <cstdint>
#include <map>
#include <optional>
#include <set>
#include <string_view>
#include <vector>

#include "cluster/views/epoch.h"
#include "supervisorring/external_format.h"
#include "supervisorring/result.h"
#include "supervisorring/term.h"

namespace supervisorring {

using NodeSet = std::set<Term, Precedes>;
using SupervisorSet = std::set<Term, Precedes>;

NodeSet without(const NodeSet& nodes, const NodeSet& others);
NodeSet common(const NodeSet& nodes, const NodeSet& others);

// The supervisors that a view concerns (amendments.h).
using ViewScope = std::optional<SupervisorSet>;
inline constexpr std::nullopt_t kAllSupervisors = std::nullopt;

enum class ViewNumber : std::int64_t { none = 0 };

// A child that needs more epochs than this gets a new view. The block is small, so that epochs fit
// into 32 bits for two million views.
inline constexpr std::int64_t kEpochsInView = 1'024;
inline constexpr std::int64_t kMaxViewNumber = std::int64_t{1} << 48;

constexpr ViewNumber operator+(ViewNumber number, std::int64_t more) {
  return ViewNumber{static_cast<std::int64_t>(number) + more};
}
constexpr Epoch first_epoch(ViewNumber view) {
  return Epoch{static_cast<std::int64_t>(view) * kEpochsInView};
}
constexpr ViewNumber view_of(Epoch epoch) {
  return ViewNumber{static_cast<std::int64_t>(epoch) / kEpochsInView};
}
// An epoch from outside the cluster has to leave room for the views that follow it.
constexpr bool may_be_reserved(Epoch epoch) {
  return epoch >= Epoch::none && view_of(epoch) < ViewNumber{kMaxViewNumber / 2};
}

// Names a member's data, whatever the node is called. It is drawn at random.
enum class ReplicaId : std::int64_t { none = 0 };

// Without `cluster_size`, the voters shrink to the smallest number that tolerates a failure.
inline constexpr std::size_t kDefaultLeastVoters = 3;

// What a stop of a voter means for its vote depends on these (autopilot.h).
struct VoterMarks {
  NodeSet stopped = {};    // They are stopping or have stopped, gracefully.
  NodeSet newcomers = {};  // They have got their votes lately, and have replaced nobody yet.
  bool operator==(const VoterMarks&) const = default;
};

// The members of which a quorum has to be in a view, under the policy `quorum`.
struct Voters {
  std::int64_t ring = 0;                // chosen by the founder; 0: there are no voters
  ViewNumber stamp = ViewNumber::none;  // the view that last wrote this record
  NodeSet current;
  NodeSet previous;  // not empty during a change, which needs a quorum of both sets

  // What follows is missing in the files of release 0.3, and beside a member that keeps all.
  std::map<Term, ReplicaId, Precedes> replicas;
  Term tie_breaker, previous_tie_breaker;  // []: the first name. A rename does not move it
  std::size_t cluster_size = 0;            // as the members of that view have set it, or 0
  VoterMarks marks = {};                   // Release 0.10 reads past them, and drops them.

  bool exist() const { return ring != 0; }
  bool changing() const { return !previous.empty(); }
  bool includes(const Term& node) const {
    return current.contains(node) || previous.contains(node);
  }
  std::size_t least() const { return cluster_size > 0 ? cluster_size : kDefaultLeastVoters; }
  Term name_of(ReplicaId) const;  // [] if it has no vote
  // Tells whether `members` has a majority of each set, or half of it with its tie-breaker.
  bool has_quorum(const NodeSet& members) const;
  bool has_previous_quorum(const NodeSet& members) const;
  bool has_strict_majority(const NodeSet& members) const;  // of each set
  Voters names_only() const { return {ring, stamp, current, previous}; }
  bool operator==(const Voters&) const = default;
};

// Returns the voter that a tie-breaker of `Voters` stands for. REQUIRES: `voters` is not empty.
inline Term tie_holder(const NodeSet& voters, const Term& tie_breaker) {
  return tie_breaker.is_nil() ? *voters.begin() : tie_breaker;
}

// A member's part in one supervisor.
struct RingWeight {
  Term supervisor;
  unsigned count = 0;  // its weight on the supervisor's ring, or 0 if it is to own no child
  bool runs = true;    // false: it keeps its weight, but holds no child and declares none
  std::string_view name() const { return supervisor.atom_name(); }
  bool operator==(const RingWeight&) const = default;
};
// Returns null if there is none. REQUIRES: the weights are in the order of their names.
const RingWeight* find_weight(const std::vector<RingWeight>&, const Term& supervisor);

// Any `size` of these voters have a member in common with every quorum.
struct WriteQuorum {
  std::vector<Term> voters;
  std::size_t size = 0;
};

struct View {
  struct Member {
    Term node;
    ViewNumber since;  // it has been in every view from this one on
    std::vector<RingWeight> weights;
  };

  ViewNumber number = ViewNumber::none;
  std::vector<Member> members;  // in the order of their names
  Voters voters;

  const Member* find(const Term& node) const;
  NodeSet nodes() const;
  // Returns the members that run the supervisor.
  NodeSet runners(const Term& supervisor) const;
  // Returns each member as many times as its weight.
  std::vector<Term> owners(const Term& supervisor) const;
  // Returns the voters among the members. It is empty if there are no voters.
  WriteQuorum write_quorum() const;
};

inline Term id_term(auto id) { return integer(static_cast<std::int64_t>(id)); }

// Returns the list of what `convert` makes of each item.
Term list_term(const auto& items, const auto& convert) {
  std::vector<Term> terms;
  terms.reserve(items.size());
  for (const auto& item : items) terms.push_back(convert(item));
  return Term::list(std::move(terms));
}

Term to_term(ViewNumber);
Term to_term(Epoch);
Term to_term(const NodeSet&);
Term to_term(const std::map<Term, ReplicaId, Precedes>&);
Term to_term(const Voters&);
Term to_term(const std::vector<RingWeight>&);
Term to_term(const View&);

// These throw BadTerm for a term of another shape.
ViewNumber read_view_number(const Term&);
std::size_t read_cluster_size(const Term&);
NodeSet read_nodes(const Term&);
SupervisorSet read_supervisor_names(const Term&);
std::map<Term, ReplicaId, Precedes> read_replicas(const Term&);
Voters read_voters(const Term&);
std::vector<RingWeight> read_ring_weights(const Term&);
View read_view(const Term&);

// Decodes a file that holds one term, and returns what `read` makes of it. That may throw BadTerm.
template <class Value>
Result<Value> read_term_file(const Bytes& content, const auto& read) {
  const Result<Term> term = decode_whole(content);
  if (!term) return Error{term.error()};
  try {
    return read(*term);
  } catch (const BadTerm& error) {
    return Error{std::string(error.what()) + ", got " + to_text(*term, 200)};
  }
}

}  // namespace supervisorring
