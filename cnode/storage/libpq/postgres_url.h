// The URL of a PostgreSQL database, as libpq or Ecto takes it.
//
// `ssl=false` leaves `sslmode` as it is, which by default uses TLS if the server has it.
// `socket_dir` names the directory of a Unix socket. The log names the parameters of a pool, which
// are ignored. Those of libpq go to it, except that a member always chooses the primary. Any other
// parameter stops the start with an error that names it.
#pragma once

#include <chrono>
#include <map>
#include <string>
#include <string_view>
#include <vector>

#include "supervisorring/result.h"

namespace supervisorring {

struct PostgresUrl {
  // An empty field is left to libpq, which consults the environment.
  struct Host {
    std::string name, address, port;
  };
  std::vector<Host> hosts;                        // at least one
  std::map<std::string, std::string> parameters;  // libpq's others
  std::chrono::seconds connect_timeout{10};       // for each address of each host
  std::vector<std::string> ignored;               // the parameters of Ecto's own pool

  // Names the hosts and the database, without credentials.
  std::string location() const;
};

bool is_postgres_url(std::string_view store);
// Fails also if libpq cannot be loaded. No error repeats the URL, which may have a password.
Result<PostgresUrl> parse_postgres_url(std::string_view);

}  // namespace supervisorring
