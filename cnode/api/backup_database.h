// The requests of backup.h that read or write the store, when that is PostgreSQL.
#pragma once

#include "node/node.h"
#include "persistence/database.h"

namespace supervisorring {

void export_from_database(ProcessContext&, Database&, const Term& cursor, const RpcDone&);
void reserve_in_database(ProcessContext&, Database&, Epoch, const RpcDone&);
// REQUIRES: the records are well-formed.
void import_into_database(ProcessContext&, Database&, const Term& records, bool overwrite,
                          const RpcDone&);

}  // namespace supervisorring
