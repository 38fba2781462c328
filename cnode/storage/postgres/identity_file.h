// The file in which a node remembers its tables, so that it notices their loss after a restart.
//
// It has {database, 1, Location, Identity} in the external term format, both as binaries. The
// location names the hosts, the database and the schema, and the identity counts only there.
//
// A node without this file asks the other members.
#pragma once

#include <string>

#include "supervisorring/external_format.h"
#include "supervisorring/result.h"

namespace supervisorring::postgres {

inline constexpr const char* kIdentityFileName = "database";

struct KnownTables {
  std::string location, identity;
};

inline Bytes write_identity_file(const KnownTables& known) {
  return external_form(tuple(atom("database"), integer(1), Term::binary(known.location),
                             Term::binary(known.identity)));
}

inline Result<KnownTables> read_identity_file(const Bytes& content) {
  const Result<Term> decoded = decode_whole(content);
  if (!decoded) return Error{decoded.error()};
  const Term& term = *decoded;
  if (!term.is_tagged("database", 4) || term[1] != integer(1) || !term[2].is_binary() ||
      !term[3].is_binary())
    return Error{"expected {database, 1, Location, Identity}, got " + to_text(term, 200)};
  return KnownTables{std::string(term[2].bytes()), std::string(term[3].bytes())};
}

}  // namespace supervisorring::postgres
