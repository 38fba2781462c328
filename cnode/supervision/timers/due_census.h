// DueCensus: counts the ring's timers, messages and dead letters, a page at a time.
//
// Counting reads the whole index again and again, so one member does it and tells the others. There
// is no election: a member counts unless one with a smaller name has just sent its counts.
//
//   {census, #{Supervisor => #{Figure => Count}}}
#pragma once

#include <array>
#include <map>
#include <vector>

#include "cluster/member/peer_topic.h"
#include "placement/membership/view_driver.h"
#include "supervision/timers/due_scanner.h"

namespace supervisorring {

class DueCensus final : public PeerTopic {
 public:
  DueCensus(Store& store, const ViewDriver& views) : store_(store), views_(views) {}

  // Counts one more page, if that is up to this member.
  void count(ProcessContext&);
  // Returns the figures of the last complete counts, as api/admin/status.h names them. One is
  // absent while the first count that has found such rows is under way.
  std::vector<Term::Pair> figures(const Term& supervisor) const;

  Result<bool> on_hello(ProcessContext&, const Term& node, const Term& entries) override;
  std::optional<Result<bool>> handle(ProcessContext&, const Term& node, const Term& body) override;
  void gone(ProcessContext&, const Term& node) override;

 private:
  using Counts = std::map<Term, std::uint64_t, Precedes>;  // by supervisor
  struct Tally {
    std::optional<store::DueRow> after;  // It is absent between two passes.
    Instant next_at{};
    bool is_reading = false;
    Counts partial, complete;
  };

  void take_page(ProcessContext&, Backlog, const std::vector<Store::Due>&);
  void publish(ProcessContext&);
  void adopt(const Term& by_supervisor);

  Store& store_;
  const ViewDriver& views_;
  std::array<Tally, 4> tallies_;  // by Backlog
  std::size_t turn_ = 0;
  NodeSet listeners_;  // the connected members whose names sort after this one
  Term counter_;       // the member whose counts have come last
  Instant rests_until_{}, repeats_at_{};
  Term published_;
};

}  // namespace supervisorring
