// Host: where this member's children run, and who keeps what a successor of this program needs.
//
// As it stands it is a C++ node's: children are C++ objects, and nothing outlives the program.
// supervision/port/beam.h is the one of a program beside a BEAM. Supervision asks its host instead
// of asking whether there is a BEAM. On the node's thread only.
#pragma once

#include <optional>

#include <string>
#include <vector>
#include "cluster/member/resources.h"
#include "otp/supervisor/owner_set.h"
#include "supervisorring/time.h"

namespace supervisorring {

// A port program halts with this status if its BEAM is to start the next one at once.
inline constexpr int kRestartsEmpty = 75;

class Host {
 public:
  virtual ~Host() = default;

  virtual MemberKind kind() const { return MemberKind::native; }
  virtual VmResources vm_resources() const { return {}; }

  // ---- what a successor of this program is handed: nothing, where it ends with the node -----
  virtual void keep(const Term& /*key*/, const Term& /*value*/) {}
  virtual void unkeep(const Term& /*key*/) {}
  virtual const Term* kept(const Term& /*key*/) const { return nullptr; }  // nullptr: not kept
  // Returns the ids and values of all keys {Kind, Supervisor, Id}.
  virtual std::vector<Term::Pair> kept_for(const char* /*kind*/, const Term& /*supervisor*/) const {
    return {};
  }

  // ---- what others here are told of ---------------------------------------------------------
  // Who owns the supervisor's children: all, or these members.
  virtual void owners_are(const Term& /*supervisor*/, const Term& /*members*/) {}
  // Its first children run.
  virtual void is_up(const Term& /*supervisor*/) {}
  // These are the members of the view now.
  virtual void view_is(const Term& /*nodes*/) {}
  // Makes the node's connections hidden, or visible again (erl/port/supervisorring_hiding.erl).
  virtual void hide(bool /*is_hidden*/) {}
  virtual void state_dropped(const Term& /*supervisor*/, const Term& /*id*/,
                             const std::string& /*cause*/) {}
  // The values are those of otp/node/ring_time.h.
  virtual void time_is(std::chrono::microseconds /*correction*/,
                       std::chrono::microseconds /*doubt*/) {}
  // This member is about to end its leave.
  virtual void handoffs_failed(std::size_t /*count*/) {}
  // See placement/watches/read_lease.h.
  virtual void read_lease_is(Time /*now*/, Instant /*end*/) {}
  // `details` is the metadata of the telemetry event.
  virtual void dead_letter(const Term& /*details*/) {}
  // Without a delay the child is quarantined.
  virtual void child_failed(const Term& /*supervisor*/, const Term& /*id*/, const Term& /*reason*/,
                            std::optional<Duration> /*delay*/) {}
};

// Of all C++ nodes in this program.
inline Host& c_node_host() {
  static Host host;
  return host;
}

}  // namespace supervisorring
