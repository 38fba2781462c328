// Rename: what `ringnode restore FILE Old --as New` adds to a restore. It moves a supervisor's
// records to a new name, and refuses if that could lose data or deliver a message twice.
//
// docs/internals/backups.md gives the reasons. Every method throws admin::Refusal.
#pragma once

#include <cstddef>
#include <optional>
#include <string>

#include "program/cli/restore_index.h"
#include "program/cli/store_client.h"
#include "storage/interface/backup_record.h"

namespace supervisorring {

class Rename {
 public:
  // What the restore may replace under the new name.
  struct Replaces {
    bool states = false, specs = false;
  };

  Rename(Term from, Term to, StoreClient&, RestoreIndex&);

  // Returns the record under the new name, or nullopt if it is of another supervisor.
  std::optional<Term> apply(const Term& record) const;
  // It changes nothing. REQUIRES: the index has all results of apply() for the file.
  void check_cluster(Replaces);
  // Deletes the records of the old name, and returns what the command prints. `skipped` counts the
  // records that the import has not written.
  std::string delete_originals(std::size_t skipped);

 private:
  void rename_in_row(const ChildKey& owner, store::SideRow&) const;
  Term with_renamed_vias(const Term& spec) const;
  void check_original(const Term& renamed);
  void check_target(const Term& record);
  void delete_ids(const Term& ids);
  [[noreturn]] void refuse_old_backup(const std::string& difference) const;

  const Term from_, to_;
  StoreClient& store_;
  RestoreIndex& index_;
  Replaces replaces_;
  // These count the cluster's records that the file has too, under the old and the new name.
  std::size_t originals_ = 0, targets_ = 0;
};

}  // namespace supervisorring
