// RowLoans: the side rows that this replica holds for one peer, which may fetch them in pages.
//
// The peer names them by their digest. A loan ends when the peer has been silent for kPageIsLost.
#pragma once

#include <span>
#include <vector>

#include "storage/embedded/local_copy.h"

namespace supervisorring::store {

class RowLoans {
 public:
  // These lend the rows that are apart. A page ends the loans of the previous one.
  void lend(const Page&, Instant now);
  void lend(const Copy& copy, Instant now) { lend({&copy.record, 1}, Kind::copy, now); }
  void offer(HeldRowsPtr draft, Instant now);

  // It throws DiskError only if the disk is corrupt.
  Rows answer(LocalCopy&, const FetchRows&, Instant now);
  // Tells whether the peer is still fetching that draft.
  bool awaits(const HeldRowsPtr& draft, Instant now) const;
  void tick(const Clock& of_peer, Instant now);

 private:
  enum class Kind : std::uint8_t { page, copy, offer };
  struct Loan {
    HeldRowsPtr rows;
    Kind kind;
    Instant heard_at;
  };
  void lend(std::span<const Record>, Kind, Instant now);
  void end_loans_of_page();

  std::vector<Loan> loans_;  // in the order in which the peer asks for them
  Clock of_page_;
};

}  // namespace supervisorring::store
