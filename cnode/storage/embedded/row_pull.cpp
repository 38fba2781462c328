#include "storage/embedded/row_pull.h"

#include <algorithm>
#include <utility>

namespace supervisorring::store {

RowPull::RowPull(Branches& branches, const Limits& limits, const MissingRows& missing)
    : branches_(&branches), missing_(missing), patch_budget_(limits) {
  if (!missing.may_patch) begin_draft();
}

void RowPull::begin_draft() {
  draft_ = branches_->begin_draft(missing_.key);
  patch_ = {};
  next_.clear();
}

// The pages of a far source grow until they take about as long to handle as to travel.
FetchRows RowPull::ask(std::int64_t id, Instant now) {
  constexpr Duration kTimeOfPage = std::chrono::milliseconds(5);
  const Duration round_trip = quickest_.value_or(Duration::zero());
  const bool is_far = round_trip >= kFarPage && round_trip <= kAwaitPage;
  RowsWanted wanted{next_, {}, is_far ? static_cast<std::size_t>(round_trip / kTimeOfPage) : 1};

  if (missing_.similar)
    own_ = branches_->read_intact(Branch::of(missing_.key, *missing_.similar), wanted);
  wanted.end = own_.next.value_or("");
  FetchRows fetch{id, missing_.rows->digest, std::move(wanted), {}};
  for (const SideRow& row : own_.rows) fetch.own.push_back(checksum_of(row));
  asked_at_ = now;
  return fetch;
}

bool RowPull::extend_patch(std::vector<SideRow> differing, const std::vector<SideRow>& dropped) {
  if (patch_budget_.is_spent()) return differing.empty() && dropped.empty();

  patch_budget_.spend(0, std::max(differing.size(), dropped.size()));
  for (const SideRow& row : dropped) patch_.erase.push_back(row.name);
  for (SideRow& row : differing)
    patch_budget_.spend(patch_.put.emplace_back(std::move(row)).size(), 0);
  return true;
}

bool RowPull::take(Rows answer, Instant now) {
  const Duration took = now - std::exchange(asked_at_, std::nullopt).value_or(now);
  quickest_ = std::min(took, quickest_.value_or(took));
  if (answer.outcome == Rows::Outcome::damaged) {
    missing_.rows->apart = nullptr;
    return true;
  }
  if (answer.outcome != Rows::Outcome::read) throw DiskError{"the source has not held the rows"};

  // The source's page may end before the range does.
  const std::optional<std::string> next = answer.page.next ? answer.page.next : own_.next;
  std::vector<SideRow>& rows = answer.page.rows;
  std::vector<SideRow> dropped;
  for (std::size_t index = 0; index < own_.rows.size(); ++index) {
    SideRow& row = own_.rows[index];
    if (next && row.name >= *next) break;
    if (index >= answer.shared || std::ranges::binary_search(answer.except, index))
      dropped.push_back(std::move(row));
    else if (draft_) rows.push_back(std::move(row));
  }

  if (draft_) {
    std::ranges::sort(rows, {}, &SideRow::name);
    branches_->append(*draft_, rows);
  } else if (!extend_patch(std::move(rows), dropped)) {
    begin_draft();
    return false;
  }
  if (next) next_ = *next;
  else finish();
  return !next;
}

void RowPull::finish() {
  SideRows& rows = *missing_.rows;
  if (!draft_) *rows.apart = {.patch = std::move(patch_), .is_compared = true};
  else if (draft_->sum.equals(rows)) *rows.apart = {.held = draft_, .onto = draft_->sum.branch};
  else rows.apart = nullptr;
}

}  // namespace supervisorring::store
