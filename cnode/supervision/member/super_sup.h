// SuperSup: the process 'Elixir.Supervisorring.App.Sup.SuperSup'. Ends a supervisor on all members
// when it failed on one.
//
// Each global supervisor has itself monitored. If it ends after too many restarts, the other up
// members get {terminate, Name}, as from the original. The call prepare_leave is answered `ok` when
// all children have been handed over and their last callers answered, or the time is up.
#pragma once

#include <memory>
#include <vector>

#include "cluster/gossip/ring_view.h"
#include "cluster/member/defaults.h"
#include "cluster/member/peers.h"
#include "cluster/member/settings.h"
#include "otp/node/process.h"
#include "placement/membership/view_driver.h"
#include "placement/owners/owner_resolver.h"
#include "placement/owners/supervisors.h"
#include "storage/checkpoints/data_handover.h"
#include "storage/interface/dropped_states.h"
#include "storage/stores.h"
#include "supervision/member/caller_drain.h"

namespace supervisorring {

// So many children that were not handed over are named in the log, the others counted.
inline constexpr std::size_t kMaxLeftNamed = 20;

// Where the data of the embedded store is when this member has left.
enum class DataLeft : std::uint8_t {
  here,         // so its files have to stay
  with_others,  // a member that stays has all of it
  not_copied,   // the same as `here`, although members stay that were to copy it
};

// The time limit of a member's graceful leave, and its outcome.
//
// A member that is dead is taken out by `ringnode remove` instead. Under `quorum`, that command
// waits until the voters have changed, and warns if they have not within its timeout.
struct LeaveState {
  Duration timeout = default_options().leave_timeout;
  std::size_t failed_handoffs = 0;  // of children that another member was to take
  DataLeft data_left = DataLeft::here;
};

class SuperSup : public Process {
 public:
  struct Parts {
    const RingView& ring;
    const MemberSettings& settings;
    const Peers& peers;
    const Supervisors& supervisors;
    ViewDriver& views;
    OwnerResolver& resolver;
    Stores& stores;
    DroppedStates& dropped;
    LeaveState& leave;
  };
  explicit SuperSup(const Parts& parts) : parts_(parts) {}

  void handle_message(ProcessContext&, const Term& message) override;

 private:
  void handle_cast(ProcessContext&, const Term& request);
  void handle_monitor(ProcessContext&, const Term& global_sup);
  void handle_terminate(ProcessContext&, const Term& global_sup);
  void handle_down(ProcessContext&, const Term& message);
  void handle_prepare_leave(ProcessContext&, const Term& from);
  void check_leave(ProcessContext&);
  bool await_last_calls(ProcessContext&);
  void skip_pause(Instant now);
  void report_left(ProcessContext&) const;
  bool may_be_taken(SupervisorState&, Instant now) const;
  bool ring_goes_on() const;
  bool await_successors(ProcessContext&);
  DataLeft data_left() const;
  void drop_left(ProcessContext&, bool successor) const;
  SupervisorState* by_global_name(const Term& global_sup) const;

  struct Leaver {
    Term from;
    Instant until;
    int pauses = 0;  // of this node, by which `until` was put off
  };
  const Parts parts_;
  std::vector<std::pair<Term, Term>> monitors_;  // reference, name of the global supervisor
  std::vector<Leaver> leavers_;
  std::shared_ptr<CallerDrain> last_calls_;  // null until the children are gone
  std::optional<DataHandover> data_;         // the same
  bool has_handed_over_ = false, check_is_due_ = false;
  Instant checked_at_{}, data_until_{};
};

}  // namespace supervisorring
