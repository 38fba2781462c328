// ExportCursor: the place of an export from PostgreSQL, and the pages that follow from it. The
// client keeps it.
//
//   states or keys -> specs -> done
//
// The side rows of a large state have pages of their own, if there is a snapshot.
#pragma once

#include <cstdint>
#include <optional>
#include <vector>

#include "storage/postgres/records.h"
#include "storage/postgres/request_queue.h"
#include "supervisorring/result.h"

namespace supervisorring::postgres {

class ExportCursor {
 public:
  static ExportCursor of_store(Bytes snapshot, std::int64_t total);
  static ExportCursor of_state(Bytes snapshot, const store::Key&);
  // It also takes `start` and `keys`, whose pages each have a snapshot of their own.
  static std::optional<ExportCursor> from(const Term&);
  Term term() const;

  bool has_snapshot() const { return !snapshot_.empty(); }
  sql::Transaction next_page() const;
  // These take the outcome of next_page().
  bool is_of_snapshot(const Outcome&) const;
  StoreResult advance(const Outcome&);
  bool is_done() const { return section_ == Section::done; }

 private:
  enum class Section : std::uint8_t { states, keys, one_state, specs, done };

  Result<std::vector<Term>> take_records(const Outcome&);
  Result<std::vector<Term>> take_rows(const Outcome&);
  Result<Term> entry_of(const Scanned&, const Term& name, const Term& part) const;

  Section section_ = Section::states;
  store::Key last_;  // It is that of the last record, or of the one state.
  // These are set within the side rows of that record.
  std::optional<Bytes> next_row_;
  Bytes if_damaged_;
  std::int64_t done_ = 0, total_ = 0;
  Bytes snapshot_;
};

}  // namespace supervisorring::postgres
