// MemberClocks: compares the members' clocks, and sets the ring's time (otp/node/ring_time.h).
// docs/internals/protocol.md has the messages.
//
// The clock with which the most others agree within two seconds counts. Among equals, one that has
// counted so far wins, and then the earliest. A member whose own clock differs from it goes by that
// one instead. So a minority of wrong clocks changes no stored time.
//
// A *step* is a jump of the ring's time itself. row_times.h says what it does to timers and
// messages, and worker/server/request_table.h what it does to remembered replies. clocks_SUITE and
// test/sim/scenario_clocks.cpp check both.
#pragma once

#include <cstddef>
#include <optional>
#include <string>

#include "cluster/member/current_view.h"
#include "cluster/member/peer_topic.h"
#include "cluster/member/peers.h"
#include "cluster/member/settings.h"
#include "otp/node/ring_time.h"
#include "otp/util/ordered_table.h"
#include "placement/owners/supervisors.h"
#include "supervision/timers/clock_history.h"

namespace supervisorring {

class MemberClocks final : public PeerTopic {
 public:
  MemberClocks(const MemberSettings& settings, const Peers& peers, const CurrentView& views,
               const Supervisors& supervisors)
      : settings_(settings), peers_(peers), views_(views), supervisors_(supervisors) {}

  const ClockHistory& history() const { return history_; }
  // Returns how far this machine's clock is ahead of the ring's time.
  RingTime::Micros offset() const { return -correction_; }
  // Returns "" unless this machine's clock is far from that of a majority.
  std::string why_not_ready() const;
  // Tells whether that member is connected and has said hello.
  bool compares_with(const Term& node) const;

  std::optional<Term::Pair> entry() const override;
  Result<bool> on_hello(ProcessContext&, const Term& node, const Term& entries) override;
  std::optional<Result<bool>> handle(ProcessContext&, const Term& node, const Term& body) override;
  void gone(ProcessContext&, const Term& node) override;
  void tick(ProcessContext&) override;

 private:
  struct Reading {
    RingTime::Micros base{};  // as RingTime::base_of() gives it on this member
    bool has_counted = false;
  };
  struct Other {
    std::optional<Reading> reading = {};
    std::optional<Instant> gone_at = {};
    bool is_logged = false;  // as wrong
  };

  Result<bool> take_reading(ProcessContext&, const Term& node, const Term& body);
  RingTime::Micros elect();
  void settle(ProcessContext&);
  void tell_host(ProcessContext&, bool has_changed);
  void log_differences(ProcessContext&);

  const MemberSettings& settings_;
  const Peers& peers_;
  const CurrentView& views_;
  const Supervisors& supervisors_;
  OrderedTable<Term, Other> others_;  // by node
  std::optional<Reading> own_;
  ClockHistory history_;
  RingTime::Micros correction_{};
  bool is_in_use_ = false;  // This member has been in an active view, and may have stored a time.
  bool has_majority_ = true, is_logged_ = false;
  Instant changed_at_{}, read_again_at_{};
  std::optional<Instant> host_told_at_;
  std::size_t turn_ = 0;
};

}  // namespace supervisorring
