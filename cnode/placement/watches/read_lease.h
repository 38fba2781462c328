// ReadLease: until when this member's servers may answer from memory.
//
// A member asks for a *grant* at each tick. Whoever gives one promises no view without that member
// for kGrant, so nobody takes its servers over in that time. The lease lasts as long as
//
//   - with voters: the grants of a write quorum, which has a member in common with every view
//   - with PostgreSQL: the lease in the database, or else the grants of all members. These only
//     prolong a lease, since nothing but the database can tell that no claim was taken in a gap.
//
// A grant ends with its connection, so that a failover after a crash waits for nothing. Without a
// lease, a server confirms each call by a write (worker/server/server_ledger.h).
#pragma once

#include <map>

#include "placement/membership/view_driver.h"

namespace supervisorring {

class ReadLease final : public PeerTopic {
 public:
  // Gossip takes longer to give a silent member up, so a grant seldom delays a view.
  static constexpr Duration kGrant = std::chrono::seconds(2);

  ReadLease(const MemberSettings& settings, const Peers& peers, ViewDriver& views,
            const Stores& stores, const Supervisors& supervisors)
      : settings_(settings),
        peers_(peers),
        views_(views),
        stores_(stores),
        supervisors_(supervisors) {}

  // Call it after each change of the view, of a connection or of the database's session.
  void refresh(ProcessContext&);

  std::optional<Result<bool>> handle(ProcessContext&, const Term& node, const Term& body) override;
  void gone(ProcessContext&, const Term& node) override;
  void tick(ProcessContext&) override;

 private:
  struct Grant {
    Instant asked_at;
    Term incarnation;  // of the program that remembers it
  };

  void ask(ProcessContext&);
  void give(ProcessContext&, const Term& node, const Term& asked_at);
  WriteQuorum grantors() const;
  Instant end_of_grant(const Term& node) const;
  Instant end_of_grants() const;
  Instant end(Instant now) const;
  bool has_replaced_servers() const;

  const MemberSettings& settings_;
  const Peers& peers_;
  ViewDriver& views_;
  const Stores& stores_;
  const Supervisors& supervisors_;
  std::map<Term, Instant, Precedes> given_until_;
  std::map<Term, Grant, Precedes> got_;
  Instant asked_at_ = Instant::min();
  ViewNumber asked_in_ = ViewNumber::none;
  std::optional<Instant> told_;  // to the servers
};

}  // namespace supervisorring
