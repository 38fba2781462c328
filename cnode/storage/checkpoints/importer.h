// Importer: writes the records of a backup into the embedded store.
#pragma once

#include <map>
#include <span>

#include "storage/checkpoints/epoch_bounds.h"
#include "storage/checkpoints/read_queue.h"
#include "storage/interface/backup_record.h"

namespace supervisorring {

class ReplicatedLists;

class Importer final : public Imports {
 public:
  Importer(const RingView& ring, CurrentView& views, ReplicaDriver& records, ReplicatedLists& lists,
           ReadQueue& queue, EpochBounds& epochs)
      : ring_(ring),
        views_(views),
        records_(records),
        lists_(lists),
        queue_(queue),
        epochs_(epochs) {}

  void reserve_epochs(ProcessContext&, Epoch, Answer) override;
  void import(ProcessContext&, std::span<const BackupRecord>, Overwrite, Answer) override;
  void begin_import(ProcessContext&, ImportId, const BackupRecord&, Overwrite, Answer) override;
  void import_rows(ProcessContext&, ImportId, const store::RowsPage&, Answer) override;
  // Drops the imports in pieces that nobody continues.
  void expire(Instant now);

 private:
  struct StateImport {
    BackupRecord state;
    Overwrite overwrite;
    Instant until;
    store::HeldRowsPtr draft = {};  // It has the side rows, if they come in pieces.
  };

  store::Replica& replica() const { return records_.replica(); }
  void import_state(ProcessContext&, StateImport, Answer);
  // Goes on waiting for a write that has exceeded the store's timeout.
  void await_import(ProcessContext&, const store::Dot&, Instant until, const Answer&);

  const RingView& ring_;
  CurrentView& views_;
  ReplicaDriver& records_;
  ReplicatedLists& lists_;
  ReadQueue& queue_;
  EpochBounds& epochs_;
  std::map<ImportId, StateImport> in_pieces_;  // those that wait for their next piece
};

}  // namespace supervisorring
