// Backup: exports the states and child specs of the embedded store in pages, and imports them.
//
// It implements the functions of Store that have the same names, whoever holds the children.
#pragma once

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

  void export_page(ProcessContext&, const Term& cursor, Answer);
  void reserve_epochs(ProcessContext&, Epoch, Answer);
  void import(ProcessContext&, std::span<const BackupRecord>, Overwrite, Answer);

 private:
  store::Replica& replica() const { return records_.replica(); }
  void export_states(ProcessContext&, const store::Key& first, std::size_t done, const Answer&);
  StoreResult export_specs(const Term& position, std::size_t done) const;
  Term specs_cursor(std::size_t left, std::size_t done) const;
  StoreResult exported(std::vector<Term> records, const Term& next, std::size_t done) const;
  void import_state(ProcessContext&, const BackupRecord&, Overwrite, Answer);

  const RingView& ring_;
  CurrentView& views_;
  ReplicaDriver& records_;
  ReplicatedLists& lists_;
  ReadQueue& queue_;
  EpochBounds& epochs_;
};

}  // namespace supervisorring
