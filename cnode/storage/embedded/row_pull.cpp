#include "storage/embedded/row_pull.h"

#include <algorithm>
#include <utility>

namespace supervisorring::store {

void PageGrowth::note(Duration round_trip) {
  quickest_ = std::min(quickest_, round_trip);
  ++answers_;
}

std::size_t PageGrowth::factor() const {
  constexpr std::size_t kLeastAnswers = 8;
  constexpr Duration kTimeOfPage = std::chrono::milliseconds(5);
  const bool is_far = answers_ >= kLeastAnswers && quickest_ >= kFarPage && quickest_ <= kAwaitPage;
  return is_far ? static_cast<std::size_t>(quickest_ / kTimeOfPage) : 1;
}

RowPull::RowPull(Branches& branches, const Limits& limits, const MissingRows& missing)
    : branches_(&branches), missing_(missing), patch_budget_(limits) {
  if (!missing.may_patch) begin_draft();
}

void RowPull::begin_draft() {
  draft_ = branches_->begin_draft(missing_.key);
  patch_ = {};
  next_.clear();
}

FetchRows RowPull::ask(std::int64_t id, const PageGrowth& growth, Instant now) {
  RowsWanted wanted{next_, {}, growth.factor()};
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

bool RowPull::take(Rows answer) {
  asked_at_.reset();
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
