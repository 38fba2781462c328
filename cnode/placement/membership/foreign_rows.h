// ForeignRows: passes the side rows that are apart from a page of foreign states, page by page.
//
//   {foreign_rows, Bytes}    a store::FetchRows to the member that yields, and store::Rows back
//
// A member of the older cluster has at most one request open. It runs in the peer process.
#pragma once

#include <map>
#include <optional>

#include "storage/checkpoints/drafts.h"

namespace supervisorring {

class ForeignRows {
 public:
  ForeignRows(const ReplicaDriver& records, const PostBox& peer_box)
      : records_(records), peer_box_(peer_box) {}

  // Holds the rows of this page in place of those of the previous one.
  void lend(const store::Page&);
  RowSource source(const Term& node, const store::SideRows&);

  Result<bool> handle(ProcessContext&, const Term& node, const Term& bytes);
  void tick(ProcessContext&);

 private:
  struct Request {
    Instant until;
    RowsAnswer then;
  };
  store::Rows answer(const store::FetchRows&) const;
  void conclude(ProcessContext&, Result<store::RowsPage>);
  void send(ProcessContext&, const Term& node, const store::Message&) const;

  const ReplicaDriver& records_;
  const PostBox& peer_box_;
  std::map<std::uint64_t, store::HeldRowsPtr> lent_;  // by their digests
  std::optional<Request> open_;
  std::int64_t requests_ = 0;
};

}  // namespace supervisorring
