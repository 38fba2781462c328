// Backup: exports the states and child specs of the embedded store in pages, and imports them.
//
// It implements the functions of Store that have the same names, whoever holds the children.
#pragma once

#include <map>
#include <memory>
#include <span>
#include <vector>

#include "storage/checkpoints/epoch_bounds.h"
#include "storage/checkpoints/read_queue.h"

namespace supervisorring {

class ReplicatedLists;

class Backup {
 public:
  using Answer = Store::Answer;
  using Overwrite = Store::Overwrite;

  Backup(const RingView& ring, CurrentView& views, ReplicaDriver& records, ReplicatedLists& lists,
         ReadQueue& queue, EpochBounds& epochs)
      : ring_(ring),
        views_(views),
        records_(records),
        lists_(lists),
        queue_(queue),
        epochs_(epochs) {}

  void open_snapshot(ProcessContext&, Store::Reads, Answer);
  void export_page(ProcessContext&, const Term& cursor, Answer);
  void reserve_epochs(ProcessContext&, Epoch, Answer);
  void import(ProcessContext&, std::span<const BackupRecord>, Overwrite, Answer);
  // Drops the snapshots that nobody reads any more.
  void expire(Instant now);

 private:
  struct Export;
  using ExportPtr = std::shared_ptr<Export>;

  store::Replica& replica() const { return records_.replica(); }
  StoreResult freeze(ProcessContext&);
  void export_states(ProcessContext&, const ExportPtr&, const Answer&);
  StoreResult export_specs(Export&);
  StoreResult finish_page(Export&);
  StoreResult abandon(const Export&, StoreResult why);
  void import_state(ProcessContext&, const BackupRecord&, Overwrite, Instant until, Answer);
  // Goes on waiting for a write that has exceeded the store's timeout.
  void await_import(ProcessContext&, const store::Dot&, Instant until, const Answer&);

  const RingView& ring_;
  CurrentView& views_;
  ReplicaDriver& records_;
  ReplicatedLists& lists_;
  ReadQueue& queue_;
  EpochBounds& epochs_;
  std::map<std::int64_t, ExportPtr> exports_;
};

}  // namespace supervisorring
