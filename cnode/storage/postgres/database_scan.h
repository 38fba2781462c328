// DatabaseScan: the StateScan of PostgreSQL. Keys are digests there, so a scan passes the names of
// all supervisors' children, and a page may be empty. The cursor is the last key that was read.
#pragma once

#include "storage/interface/state_scan.h"
#include "storage/postgres/session.h"

namespace supervisorring {

class DatabaseScan final : public StateScan {
 public:
  explicit DatabaseScan(postgres::Session& scans) : scans_(scans) {}

  void read(ProcessContext&, const Term& supervisor, const Term& cursor, Contents,
            StoreAnswer) override;
  void list_owners(ProcessContext&, const Wanted&, const Term& cursor, StoreAnswer) override;

 private:
  postgres::Session& scans_;
};

}  // namespace supervisorring
