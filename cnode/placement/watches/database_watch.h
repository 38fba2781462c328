// DatabaseWatch: compares a member's standing in PostgreSQL with its ring.
//
// A member that has lost its lease while another one has the database drains itself. It then gives
// up the children that it could not hand off, whose claims the others are free to take. While no
// member has the database, nothing moves.
//
// It also reports strangers: nodes that have a lease in the schema, and are not in the ring.
//
// The log and the status, as `SHARED SCHEMA`, name a stranger after 8 s.
#pragma once

#include <map>
#include <optional>
#include <string>
#include <unordered_set>
#include <vector>

#include "cluster/gossip/ring_view.h"
#include "cluster/member/current_view.h"
#include "cluster/member/peer_topic.h"
#include "placement/owners/draining.h"
#include "storage/postgres/database.h"

namespace supervisorring {

class DatabaseWatch final : public PeerTopic {
 public:
  DatabaseWatch(const RingView& ring, const CurrentView& views, Draining& draining,
                Database& database)
      : ring_(ring), views_(views), draining_(draining), database_(database) {}

  const std::vector<std::string>& strangers() const { return strangers_; }

  std::optional<Term::Pair> entry() const override;
  Result<bool> on_hello(ProcessContext&, const Term& node, const Term& entries) override;
  void gone(ProcessContext&, const Term& node) override { with_database_.erase(node); }
  void tick(ProcessContext&) override;

 private:
  void check_lease(ProcessContext&);
  void look_for_strangers(ProcessContext&);

  const RingView& ring_;
  const CurrentView& views_;
  Draining& draining_;
  Database& database_;
  bool has_database_ = false;  // as announced
  std::unordered_set<Term> with_database_;
  std::optional<Instant> cut_off_since_;
  std::map<std::string, Instant> outside_since_;
  std::vector<std::string> strangers_;
};

}  // namespace supervisorring
