// The sql::Connection to a PostgreSQL server, through libpq in pipeline mode.
//
// It runs on a thread of its own, since libpq blocks while it resolves a host's name.
#pragma once

#include <functional>
#include <memory>
#include <string>

#include "store/postgres/sql.h"
#include "supervisorring/result.h"

namespace supervisorring {

inline bool is_postgres_url(std::string_view store) {
  return store.starts_with("postgres://") || store.starts_with("postgresql://");
}

// It is called on the connection's thread.
using SqlEventHandler = std::function<void(sql::Event)>;

// Fails also if libpq cannot be loaded. No error repeats the URL, which may have a password.
std::optional<Error> check_postgres_url(const std::string& url);
// It does not connect yet. REQUIRES: check_postgres_url() has passed the URL.
std::unique_ptr<sql::Connection> make_postgres_connection(const std::string& url, SqlEventHandler);

}  // namespace supervisorring
