// DamagedRows: the states in PostgreSQL that this member has found damaged, for its status.
//
// Another member or an operator's SQL can repair or delete a row, so they are read again in turn.
#pragma once

#include <cstddef>
#include <deque>

#include "storage/postgres/session.h"

namespace supervisorring {

class DamagedRows {
 public:
  // `name` is {Supervisor, Id}.
  void add(const Term& name, const Term& part);
  std::size_t count() const { return rows_.size(); }
  // Reads the next row again.
  void tick(ProcessContext&, postgres::Session&);

 private:
  std::deque<Term> rows_;  // {Name, Part}
  Instant read_again_at_{};
};

}  // namespace supervisorring
