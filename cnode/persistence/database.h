// Database: a member's store and list of children in PostgreSQL, and its session there.
//
// It exists only on a member that is configured so. The peer process starts and sweeps it.
#pragma once

#include "member/peer_topic.h"
#include "member/settings.h"
#include "node/post_box.h"
#include "persistence/database_lists.h"
#include "persistence/database_store.h"
#include "postgres/session.h"

namespace supervisorring {

struct DatabaseOptions {
  sql::Connection* connection = nullptr;  // not owned. Null: the member uses no database
  std::string schema;
};

class Database final : public PeerTopic, private postgres::Session::Listener {
 public:
  Database(const MemberSettings&, const Peers&, PostBox& peer_box, CurrentView&, const ChildTables&,
           ChildHolders&, FaultListener&, const DatabaseOptions&);

  void started(ProcessContext&);
  void handle_event(ProcessContext&, const sql::Event&);
  // Runs `then` in the calling process when all requests have been executed, or cannot be.
  void flush(ProcessContext&, ProcessWork then);
  void forget_callers();

  // Names the store in a hello: its identity, or `postgres` until that is known.
  Term name() const;

  std::optional<Term::Pair> entry() const override { return Term::Pair{atom("store"), name()}; }
  Result<bool> heard(ProcessContext&, const Term&, const Term&) override { return true; }
  void sweep(ProcessContext&) override;

  postgres::Session session;
  DatabaseLists lists;
  DatabaseStore store;

 private:
  void resumed(ProcessContext&) override;
  void notified(ProcessContext&, const std::vector<std::string>& payloads) override;

  const MemberSettings& settings_;
  PostBox& peer_box_;
};

}  // namespace supervisorring
