// What a ChildManager wants done: effects, carried out in their order.
//
// The driver takes them after each input. Where an effect names an input of the manager, the driver
// calls that when it is done.
#pragma once

#include <optional>
#include <string>
#include <utility>
#include <variant>
#include <vector>

#include "cluster/hash_ring/consistent_hash.h"
#include "cluster/member/peer_messages.h"
#include "otp/supervisor/supervisor.h"
#include "placement/handoff/protocol.h"

namespace supervisorring {

// Start a child: restart_child when it `is_there`, else start_child. Then start_done().
struct MgrStart {
  SharedSpec spec;
  bool is_there;
};
// Forget a child that is down.
struct MgrDelete {
  Term id;
};
// Terminate a child and forget it. Then stopped().
struct MgrStop {
  Term id;
};
// Have the instance handle the requests that it has been sent, and then end.
struct MgrPassivate {
  Term id, pid;
};
// Who looks up owners has to know that the child lies there, as it is pinned; nullopt: no more.
// `only_on`: the member that owns it, or nobody; []: there is none.
struct MgrPinned {
  Term id;
  std::optional<Digest> place;
  Term only_on = {};
};
// The child's start has failed, and is tried again after `delay`.
struct MgrFailing {
  Term id, reason;
  Duration delay;
};
// Ask for a view that concerns the supervisor, in which all holders declare their children anew.
struct MgrRenewView {};
struct MgrSend {
  Term node;
  PeerBody body;
};
struct MgrReport {
  SupReport::Level level;
  std::string text;
};

// A handoff::Command is answered by command_done().
using MgrEffect = std::variant<MgrStart, MgrDelete, MgrStop, MgrPassivate, MgrPinned, MgrFailing,
                               MgrRenewView, MgrSend, MgrReport, handoff::Send, handoff::Command,
                               handoff::Record, handoff::Dropped>;

// The effects of one supervisor's manager, which its parts add to.
class ChildEffects {
 public:
  explicit ChildEffects(Term supervisor) : supervisor_(std::move(supervisor)) {}

  const Term& supervisor() const { return supervisor_; }
  void add(MgrEffect effect);
  // A line in the log: "child <id> of <supervisor>", then `what`.
  void report(SupReport::Level level, const Term& id, const std::string& what);
  std::vector<MgrEffect> take();

 private:
  const Term supervisor_;
  std::vector<MgrEffect> list_;
};

}  // namespace supervisorring
