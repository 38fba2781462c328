// Database: a member's store and list of children in PostgreSQL, and its session there.
//
// It exists only on a member that is configured so. The peer process starts and sweeps it.
#pragma once

#include "cluster/database_lists.h"
#include "cluster/database_store.h"
#include "cluster/peer_topic.h"
#include "postgres/session.h"

namespace supervisorring {

struct DatabaseOptions {
  sql::Connection* connection = nullptr;  // not owned. Null: the member uses no database
  std::string schema;
};

class Database final : public PeerTopic, private postgres::Session::Listener {
 public:
  Database(SupervisionState&, const DatabaseOptions&);

  void started(ProcessContext&);
  void handle_event(ProcessContext&, const sql::Event&);
  // Reads the rows of these children again.
  void refresh(ProcessContext&, const std::vector<postgres::RowKey>&);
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

  SupervisionState& all_;
};

}  // namespace supervisorring
