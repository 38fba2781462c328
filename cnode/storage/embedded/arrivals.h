// Arrivals: the messages of one peer that wait for side rows, which it fetches in their order.
//
// Nothing of such a message takes effect before all its rows are here. To the rest of the replica
// it has only been slow, or was lost.
//
// A record with more than a page of rows travels without them. Its source adds a *patch* if it
// remembers which rows have changed since the receiver's clock (edit_log.h), and the receiver
// checks that against the digest. Otherwise the receiver fetches the rows that differ (row_pull.h).
#pragma once

#include <list>
#include <optional>
#include <span>
#include <variant>

#include "storage/embedded/row_pull.h"

namespace supervisorring::store {

bool has_rows_apart(const Record&);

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
