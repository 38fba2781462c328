// How Erlang terms become keys of the tables. This is part of their format.
#pragma once

#include "storage/interface/types.h"
#include "storage/postgres/sql.h"
#include "supervisorring/term.h"

namespace supervisorring::postgres {

// The SHA-256 of {Supervisor, Id} in the external format, with the pairs of each map in the order
// of their encoded keys. An id may be longer than an index entry.
struct RowKey {
  Bytes digest;
  sql::Parameter parameter() const { return sql::bytea(digest); }
};
RowKey row_key(const Term& name);
// `part` is an atom, or [] for the whole state.
store::Key record_key(const Term& name, const Term& part);

// Reads the payload of a notification, which is a key in hexadecimal.
std::optional<RowKey> notified_key(std::string_view payload);

}  // namespace supervisorring::postgres
