// Arrivals: the messages of one peer that wait for side rows, which it fetches in their order.
//
// Nothing of such a message takes effect before all its rows are here. To the rest of the replica
// it has only been slow, or was lost.
//
// A record with more than a page of rows travels without them. Its source adds a *patch* if it
// remembers which rows have changed since the receiver's clock (edit_log.h), and the receiver
// checks that against the digest. Otherwise the receiver fetches the rows that differ (RowPull).
#pragma once

#include <list>
#include <optional>
#include <string>
#include <variant>
#include <vector>

#include "storage/embedded/local_copy.h"

namespace supervisorring::store {

bool has_rows_apart(const Record&);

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

// RowPull: fetches the side rows of one version from one peer, a page at a time.
//
// Each request has the checksums of the rows that are here, so only those that differ are sent.
//
//   patches -> drafts    While the differences fit into a page, they are collected as a patch.
//                        Otherwise it begins again, and puts all rows into a draft.
//
// Its functions throw DiskError, after which it is of no further use.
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

class Arrivals {
 public:
  // A later fence of the source would void writes that the page merely predates.
  struct FencedPage {
    Page page;
    Fence fence;
  };
  using Arrival = std::variant<FencedPage, Copy, Offer>;

  void add(Arrival);
  void drop_page();
  void clear();

  // These throw DiskError, and clear() has to follow.
  // Returns the first message if it lacks no rows. It has to be taken at once.
  std::optional<Arrival> take_complete(LocalCopy&, const Limits&);
  // Returns the next request, unless one is open.
  std::optional<FetchRows> ask(std::int64_t id, Instant now);
  void received(Rows, Instant now);

  bool empty() const { return waiting_.empty(); }
  const Page* page() const;
  bool has_copy_of(const Key&) const;
  // Returns since when a request is open.
  std::optional<Instant> asked_at() const { return pull_ ? pull_->asked_at() : std::nullopt; }

 private:
  std::list<Arrival> waiting_;
  std::optional<RowPull> pull_;  // It points into the first one.
  PageGrowth growth_;
  std::int64_t request_ = 0;
};

}  // namespace supervisorring::store
