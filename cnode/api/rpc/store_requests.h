// The functions of `supervisorring` through which a child on the BEAM reads and writes the store
// (supervisorring_checkpoint). The first three arguments of each are Sup, Id and Role.
#pragma once

#include "otp/node/node.h"
#include "storage/interface/store.h"
#include "supervision/servers/committer.h"

namespace supervisorring {

void define_store_requests(Node&, Store&, Committer&);

}  // namespace supervisorring
