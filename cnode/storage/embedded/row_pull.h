// RowPull: fetches the side rows of one version from one peer, a page at a time.
//
// Each request has the checksums of the rows that are here, so only those that differ are sent.
//
//   patches -> drafts    While the differences fit into a page, they are collected as a patch.
//                        Otherwise it begins again, and puts all rows into a draft.
//
// Its functions throw DiskError, after which it is of no further use.
#pragma once

#include <optional>
#include <string>
#include <vector>

#include "storage/embedded/local_copy.h"

namespace supervisorring::store {

// Sizes the pages of rows from one peer. Those of a far peer take about as long to handle as to
// travel. A peer that is merely busy answers quickly now and then, so its pages stay small.
class PageGrowth {
 public:
  void note(Duration round_trip);
  std::size_t factor() const;

 private:
  Duration quickest_ = Duration::max();
  std::size_t answers_ = 0;
};

class RowPull {
 public:
  RowPull(Branches&, const Limits&, const MissingRows&);

  // REQUIRES: no request is open.
  FetchRows ask(std::int64_t id, const PageGrowth&, Instant now);
  // Returns true when it has ended. The missing rows then have their patch or their draft, or
  // neither if they are damaged at the source. REQUIRES: it answers the open request.
  bool take(Rows);
  std::optional<Instant> asked_at() const { return asked_at_; }

 private:
  void begin_draft();
  // Returns false if the patch has outgrown a page.
  bool extend_patch(std::vector<SideRow> differing, const std::vector<SideRow>& dropped);
  void finish();

  Branches* branches_;
  MissingRows missing_;
  SideRowEdits patch_;
  PageBudget patch_budget_;
  HeldRowsPtr draft_;

  std::string next_;
  RowsPage own_;  // in the range of the open request
  std::optional<Instant> asked_at_;
};

}  // namespace supervisorring::store
