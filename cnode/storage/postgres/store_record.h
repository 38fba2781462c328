// StoreRecord: where a data directory says that the node's data is, whichever store is configured.
//
// The file `store` exists from the first start with PostgreSQL on, and has the format of
// identity_file.h. It names the tables that have the data, or has two empty fields while the data
// is still in the files of the embedded store. The file `database` names the tables last used.
#pragma once

#include <string>

#include "storage/postgres/identity_file.h"

namespace supervisorring {

inline constexpr const char* kStoreFileName = "store";

struct StoreRecord {
  std::string directory;
  postgres::KnownTables tables;
  bool has_unused_files = false;  // They have data that the configured store has not received.
};

}  // namespace supervisorring
