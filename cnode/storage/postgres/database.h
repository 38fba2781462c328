// Database: a member's store and list of children in PostgreSQL, and its session there.
//
// It exists only on a member that is configured so. The peer process starts and ticks it.
#pragma once

#include "cluster/gossip/ring_view.h"
#include "cluster/member/peer_topic.h"
#include "cluster/member/settings.h"
#include "otp/node/post_box.h"
#include "storage/postgres/database_lists.h"
#include "storage/postgres/postgres_store.h"
#include "storage/postgres/session.h"

namespace supervisorring {

struct DatabaseOptions {
  sql::Connection* connection = nullptr;  // not owned. Null: the member uses no database
  sql::Connection* scans = nullptr;       // the same, for timers and listings
  sql::Connection* backup = nullptr;
  postgres::Session::Options session = {};
  std::string location = {};              // see storage/postgres/identity_file.h
  std::vector<std::string> ignored = {};  // parameters of the URL
};

class Database final : public PeerTopic, private postgres::Session::Listener {
 public:
  Database(const RingView&, const MemberSettings&, const Peers&, PostBox& peer_box, CurrentView&,
           const ChildTables&, ChildHolders&, FaultListener&, const DatabaseOptions&);

  void started(ProcessContext&);
  void handle_event(ProcessContext&, postgres::Purpose, const sql::Event&);
  // Runs `then` in the calling process when all requests have been executed, or cannot be.
  void flush(ProcessContext&, ProcessWork then);
  // The same, when this member has also acted on all that others have announced so far.
  void catch_up(ProcessContext&, ProcessWork then);
  void forget_callers();

  // Names the store in a hello: its identity, or `postgres` until that is known.
  Term name() const;
  // Counts how often this member has found that the database went back in time.
  std::size_t rewinds() const { return rewinds_; }

  std::optional<Term::Pair> entry() const override { return Term::Pair{atom("store"), name()}; }
  void tick(ProcessContext&) override;

  postgres::Session session, scans, backup;
  DatabaseLists lists;
  PostgresStore store;

 private:
  void resumed(ProcessContext&) override;
  void notified(ProcessContext&, const std::vector<std::string>& payloads) override;
  void rewound(ProcessContext&, postgres::MemberId) override;
  std::string why_not_create(Instant now) const override;
  void keep_id(postgres::MemberId);

  const RingView& ring_;
  const MemberSettings& settings_;
  const CurrentView& views_;
  const Peers& peers_;
  PostBox& peer_box_;
  const DatabaseOptions options_;
  Instant started_{};
  std::size_t rewinds_ = 0;
};

}  // namespace supervisorring
