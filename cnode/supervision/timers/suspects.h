// Suspects: finds the timer or message that kills its node, at no cost to healthy delivery.
//
// A row is a suspect if it was due when a member died or this one started. It gets a saved mark
// before each attempt, and loses its marks when an attempt returns. A mark stays only if a member
// or the instance has died since, and not if the instance's member is in the view with the same
// incarnation. The death of a worker process counts because the delivery that sees it says so.
//
// With one mark a row runs as usual, with two beside at most seven other suspects, and with three
// alone. If that attempt does not return either, the row becomes a dead letter. The member of its
// handler grants these turns. A shared turn ends after a second and a lone one after a minute, and
// rows that are no suspects need none.
//
// A fault on a library's thread has no culprit, and may be that of any open call. So the member's
// C++ servers turn calls back before and during a lone turn, for up to four seconds.
#pragma once

#include <cstdint>
#include <list>
#include <map>
#include <optional>
#include <utility>
#include <vector>

#include "otp/util/shared_function.h"
#include "placement/membership/view_driver.h"
#include "supervision/timers/member_clocks.h"
#include "worker/child/native_process.h"
#include "worker/server/message_rows.h"

namespace supervisorring {

class Suspects {
 public:
  // A row with so many is set aside. It has killed one more node, before its first mark.
  static constexpr std::int64_t kMaxMarks = 3;
  static constexpr const char* kReason = "killed_its_node";  // of its dead letter
  enum class Turn : std::int64_t { none = 0 };

  Suspects(const Peers& peers, const ViewDriver& views, NativeRuntime& native)
      : peers_(peers), views_(views), native_(native) {}

  // An instance has died under a request. No view need show that, if its port program is back soon.
  void instance_died(ProcessContext& context) { last_death_ = context.time().now; }
  Instant last_death() const { return last_death_; }
  bool was_due_at_death(ProcessContext&, WallMs due);
  // Tells whether the row's last marked attempt may have killed its node.
  bool may_have_killed(ProcessContext&, const MessageRow&, const Term& instance);
  // Returns [] unless that member is in the view, and its incarnation is known.
  Term incarnation_of(const Term& node) const;
  // Returns nullopt unless the row is a suspect.
  std::optional<std::int64_t> marks_of(ProcessContext&, const MessageRow&);

  // Waits until an attempt with so many marks may run on that node. `then` runs in the calling
  // process, with Turn::none if the node has gone or does not answer.
  using Granted = SharedFunction<void(ProcessContext&, Turn)>;
  void await_turn(ProcessContext&, const Term& node, std::int64_t marks, Granted then);
  void end_turn(ProcessContext&, const Term& node, Turn);

  // These are called as those of a PeerTopic. handle() returns false for other messages.
  bool handle(ProcessContext&, const Term& node, const Term& body);
  void gone(ProcessContext&, const Term& node);
  void tick(ProcessContext&);

 private:
  struct Awaited {
    Term node, process;
    Instant until;
    Granted then;
  };
  struct Place {
    Term node;
    Turn turn;
    bool is_alone;
    Instant until = {};
  };

  void watch_view(ProcessContext&);
  void send(ProcessContext&, const Term& node, const Term& body);
  void grant(ProcessContext&);
  bool clear_of_calls(Instant now);
  void give_up(ProcessContext&, const SharedFunction<bool(const Awaited&)>& is_chosen);

  const Peers& peers_;
  const ViewDriver& views_;
  NativeRuntime& native_;
  Instant calls_resume_{};
  ViewNumber view_ = ViewNumber::none;
  std::vector<std::pair<Term, ViewNumber>> members_;  // of that view, with their `since`
  Instant last_death_{}, suspects_until_{};
  std::map<Turn, Awaited> awaited_;    // by this member
  std::list<Place> queued_, running_;  // on this member
};

}  // namespace supervisorring
