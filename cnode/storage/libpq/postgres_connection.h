// The sql::Connection to a PostgreSQL server, through libpq in pipeline mode.
//
// It runs on a thread of its own, since libpq blocks while it resolves a host's name. It tries the
// addresses of all hosts itself, since an asynchronous libpq never gives up on one that hangs.
// Behind a pooler it prepares no named statements.
#pragma once

#include <memory>

#include "otp/util/shared_function.h"
#include "storage/libpq/postgres_url.h"
#include "storage/postgres/sql.h"

namespace supervisorring {

// It is called on the connection's thread.
using SqlEventHandler = SharedFunction<void(sql::Event)>;

// It does not connect yet.
std::unique_ptr<sql::Connection> make_postgres_connection(const PostgresUrl&, SqlEventHandler);

}  // namespace supervisorring
