// UnservedData: reports data that this node has stored earlier, and that its present store lacks.
//
// The report ends with a restore into PostgreSQL. A member that was down meanwhile learns of the
// restore from the hello of one that has seen it.
#pragma once

#include <set>
#include <string>
#include <vector>

#include "storage/postgres/database.h"
#include "storage/postgres/store_record.h"

namespace supervisorring {

class UnservedData final : public PeerTopic {
 public:
  // `database` is null without PostgreSQL. Otherwise `location` names its tables.
  UnservedData(StoreRecord record, const Database* database, std::string location)
      : record_(std::move(record)), database_(database), location_(std::move(location)) {}

  // Each line names the data and the remedy.
  std::vector<std::string> lines() const;
  // Logs new lines, and records tables that have all the data.
  void refresh(ProcessContext&);
  // A restore is complete.
  void restored(ProcessContext&);

  std::optional<Term::Pair> entry() const override;
  Result<bool> on_hello(ProcessContext&, const Term& node, const Term& entries) override;
  void tick(ProcessContext& context) override { refresh(context); }

 private:
  std::string_view identity() const {
    return database_ ? database_->session.identity() : std::string_view();
  }

  StoreRecord record_;
  const Database* database_;
  std::string location_;
  std::set<std::string, std::less<>> restored_;  // the identities of tables that have had a restore
  bool is_logged_ = false;
};

}  // namespace supervisorring
