// Rename: what `ringnode restore FILE Old --as New` adds to a restore. It moves a supervisor's
// records to a new name, and refuses if that could lose data or deliver a message twice. The
// records are its states, checkpoints, timers, messages, dead letters, rows, saved replies and
// dynamic children.
//
// It changes the keys as the command reads the file. Values and side rows stay as they are, so no
// version changes. The exceptions are `via` names in child specs, and the rows that name a server
// of the old supervisor:
//   - A message within the old supervisor gets the new name as its target. A receipt within it gets
//     the new name as its sender, so it still covers that message.
//   - A message from another supervisor to the old one would never arrive, so the rename is
//     refused.
//   - A message from the old supervisor to another one is refused too, since its target may have a
//     receipt under the old name.
//   - A receipt that another supervisor has from the old one covers no message. It stays and
//     expires.
//
// Before step 1 of the restore (restore_command.h), the command exports the whole store and
// compares checksums. A record of the old name has to equal the file's, so that deleting it loses
// nothing. One of the new name that equals the renamed record is from an interrupted run, and is
// skipped.
//
// After step 4, `delete_all` deletes the old name's records. That does not happen if the import has
// skipped more records than the comparison has found, since a server of the new name has then
// saved.
//
// Every method throws admin::Refusal.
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
