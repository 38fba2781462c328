// RestoreIndex: what `ringnode restore` remembers of each record, in a temporary file.
//
// A name is {child | state, Key}. Every method throws store::DiskError.
#pragma once

#include <cstddef>
#include <functional>
#include <optional>

#include "storage/sqlite/sqlite_query.h"
#include "supervisorring/term.h"

namespace supervisorring {

class RestoreIndex {
 public:
  struct Wanted {
    std::size_t position = 0;  // A file before version 3 can repeat a record. The last one counts.
    std::size_t spec_hash = 0;
  };

  RestoreIndex();

  // These are the records of the backup.
  void want(const Term& name, Wanted);
  std::optional<Wanted> wanted(const Term& name);
  std::size_t count_wanted();

  // These are the records that the cluster has and the backup lacks.
  void add_surplus(const Term& name);
  bool is_surplus(const Term& name);
  void visit_surplus(const std::function<void(const Term& name)>&);

 private:
  sqlite::Connection file_;
};

}  // namespace supervisorring
