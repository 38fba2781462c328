// Backup: exports the states and child specs of the embedded store in pages.
#pragma once

#include <map>
#include <memory>

#include "storage/checkpoints/epoch_bounds.h"
#include "storage/checkpoints/read_queue.h"

namespace supervisorring {

class ReplicatedLists;

class Backup final : public Exports {
 public:
  Backup(const RingView& ring, CurrentView& views, ReplicaDriver& records, ReplicatedLists& lists,
         ReadQueue& queue, EpochBounds& epochs)
      : ring_(ring),
        views_(views),
        records_(records),
        lists_(lists),
        queue_(queue),
        epochs_(epochs) {}

  void open_snapshot(ProcessContext&, Reads, Answer) override;
  void open_state(ProcessContext&, const ChildKey&, Answer) override;
  void export_page(ProcessContext&, const Term& cursor, Answer) override;
  // Drops the snapshots that nobody reads any more.
  void expire(Instant now);

 private:
  struct Export;
  using ExportPtr = std::shared_ptr<Export>;

  store::Replica& replica() const { return records_.replica(); }
  StoreResult freeze(ProcessContext&);
  ExportPtr begin_export(ProcessContext&);
  // Each returns false if the record has to be repaired first.
  Result<bool> export_record(Export&, const store::Record&);
  bool export_rows(Export&);
  void repair(ProcessContext&, const ExportPtr&, const Answer&);
  void export_states(ProcessContext&, const ExportPtr&, const Answer&);
  StoreResult export_specs(Export&);
  StoreResult finish_page(Export&);
  StoreResult abandon(const Export&, StoreResult why);

  const RingView& ring_;
  CurrentView& views_;
  ReplicaDriver& records_;
  ReplicatedLists& lists_;
  ReadQueue& queue_;
  EpochBounds& epochs_;
  std::map<std::int64_t, ExportPtr> exports_;
};

}  // namespace supervisorring
