// RestoreIndex: what `ringnode restore` remembers of each record, in a temporary file.
//
// A name is {child | state, Key}, where the key begins with the supervisor and the id. Every method
// throws store::DiskError.
#pragma once

#include <cstddef>
#include <functional>
#include <optional>

#include "storage/sqlite/sqlite_query.h"
#include "supervisorring/term.h"

namespace supervisorring {

// Returns the name of a backup's record. Throws admin::Refusal if it is no record.
Term record_name(const Term& record);
// That of a state covers its side rows. REQUIRES: a state has a checksum.
std::size_t content_hash(const Term& record);

class RestoreIndex {
 public:
  struct Wanted {
    std::size_t position = 0;  // A file before version 3 can repeat a record. The last one counts.
    std::size_t content_hash = 0;  // of a spec, and in a rename also of a state
    bool is_blank = false;         // in a rename; see storage/interface/blank_record.h
  };

  using Visit = std::function<void(const Term& name)>;

  RestoreIndex();

  // These are the records of the backup.
  void want(const Term& name, Wanted);
  std::optional<Wanted> wanted(const Term& name);
  std::size_t count_wanted();
  void visit_wanted(const Visit&);

  // These are the records that the cluster has and the backup lacks.
  void add_surplus(const Term& name);
  bool is_surplus(const Term& name);
  void visit_surplus(const Visit&);

 private:
  void visit_names(const char* query, const Visit&);

  sqlite::Connection file_;
};

}  // namespace supervisorring
