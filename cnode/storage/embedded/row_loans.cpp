#include "storage/embedded/row_loans.h"

#include <algorithm>
#include <unordered_map>
#include <utility>

namespace supervisorring::store {

namespace {

Rows without_shared(RowsPage page, const FetchRows& fetch) {
  std::unordered_map<Checksum, std::size_t> indexes;
  for (std::size_t index = 0; index < fetch.own.size(); ++index) indexes[fetch.own[index]] = index;

  Rows answer{fetch.id, Rows::Outcome::read, {{}, page.next}};
  for (SideRow& row : page.rows) {
    const auto found = indexes.find(checksum_of(row));
    if (found == indexes.end()) {
      answer.page.rows.push_back(std::move(row));
      continue;
    }
    for (; answer.shared < found->second; ++answer.shared) answer.except.push_back(answer.shared);
    ++answer.shared;
  }
  return answer;
}

}  // namespace

void RowLoans::lend(std::span<const Record> records, Kind kind, Instant now) {
  for (const Record& record : records)
    for (const Version& version : record.versions)
      if (version.side_rows.apart && !version.damaged)
        loans_.push_back({version.side_rows.apart->held, kind, now});
}

void RowLoans::lend(const Page& page, Instant now) {
  end_loans_of_page();
  of_page_ = page.clock;
  lend(page.records, Kind::page, now);
}

void RowLoans::offer(HeldRowsPtr draft, Instant now) {
  loans_.push_back({std::move(draft), Kind::offer, now});
}

void RowLoans::end_loans_of_page() {
  std::erase_if(loans_, [](const Loan& loan) { return loan.kind == Kind::page; });
}

Rows RowLoans::answer(LocalCopy& copy, const FetchRows& fetch, Instant now) {
  for (Loan& each : loans_) each.heard_at = now;
  const auto loan = std::ranges::find(loans_, fetch.digest,
                                      [](const Loan& each) { return each.rows->sum.digest; });
  if (loan == loans_.end()) return {fetch.id};

  try {
    RowsPage page = copy.read(*loan->rows, fetch.wanted);
    // The rows of a page are read a second time if their patch does not fit.
    if (!page.next && fetch.wanted.end.empty() && loan->kind != Kind::page) loans_.erase(loan);
    return without_shared(std::move(page), fetch);
  } catch (const DiskError& error) {
    if (error.is_corrupt) throw;
    const bool is_damaged = copy.table().branches().is_damaged(loan->rows->sum);
    // It would hide the repaired rows, which have the same digest.
    loans_.erase(loan);
    return {fetch.id, is_damaged ? Rows::Outcome::damaged : Rows::Outcome::unavailable};
  }
}

bool RowLoans::awaits(const HeldRowsPtr& draft, Instant now) const {
  const auto loan = std::ranges::find(loans_, draft, &Loan::rows);
  return loan != loans_.end() && now - loan->heard_at < kAwaitDraftRequest;
}

void RowLoans::tick(const Clock& of_peer, Instant now) {
  if (of_peer.covers(of_page_)) end_loans_of_page();
  std::erase_if(loans_, [now](const Loan& loan) { return now - loan.heard_at >= kPageIsLost; });
}

}  // namespace supervisorring::store
