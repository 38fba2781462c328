#include "storage/embedded/arrivals.h"

#include <algorithm>
#include <utility>

namespace supervisorring::store {

namespace {

std::optional<MissingRows> missing_draft(LocalCopy& copy, const Key& key, SideRows& rows) {
  if (!rows.apart || rows.apart->held) return std::nullopt;
  return MissingRows{key, &rows, copy.any_branch_of(key)};
}

std::optional<MissingRows> first_missing(LocalCopy& copy, Arrivals::FencedPage& arrival) {
  for (Record& record : arrival.page.records) {
    if (!has_rows_apart(record)) continue;
    if (auto missing = copy.place_rows(record, arrival.page.clock)) return missing;
  }
  return std::nullopt;
}

// No digest can check a patch to damaged rows, so a repair always takes a draft.
std::optional<MissingRows> first_missing(LocalCopy& copy, Copy& repair) {
  for (Version& version : repair.record.versions)
    if (auto missing = missing_draft(copy, repair.record.key, version.side_rows)) return missing;
  return std::nullopt;
}

std::optional<MissingRows> first_missing(LocalCopy& copy, Offer& offer) {
  return missing_draft(copy, offer.key, offer.rows);
}

bool is_page(const Arrivals::Arrival& arrival) {
  return std::holds_alternative<Arrivals::FencedPage>(arrival);
}

}  // namespace

bool has_rows_apart(const Record& record) {
  return std::ranges::any_of(record.versions,
                             [](const Version& each) { return each.side_rows.apart != nullptr; });
}

void Arrivals::add(Arrival arrival) {
  if (is_page(arrival)) drop_page();
  if (auto* const offer = std::get_if<Offer>(&arrival))
    offer->rows.apart = std::make_shared<RowsApart>();
  waiting_.push_back(std::move(arrival));
}

void Arrivals::drop_page() {
  if (!empty() && is_page(waiting_.front())) pull_.reset();
  waiting_.remove_if(is_page);
}

void Arrivals::clear() {
  pull_.reset();
  waiting_.clear();
}

std::optional<Arrivals::Arrival> Arrivals::take_complete(LocalCopy& copy, const Limits& limits) {
  if (empty() || pull_) return std::nullopt;
  const auto missing =
      std::visit([&](auto& first) { return first_missing(copy, first); }, waiting_.front());
  if (missing) {
    pull_.emplace(copy.table().branches(), limits, *missing);
    return std::nullopt;
  }

  Arrival complete = std::move(waiting_.front());
  waiting_.pop_front();
  return complete;
}

std::optional<FetchRows> Arrivals::ask(std::int64_t id, Instant now) {
  if (!pull_ || asked_at()) return std::nullopt;
  request_ = id;
  return pull_->ask(id, growth_, now);
}

void Arrivals::received(Rows rows, Instant now) {
  const std::optional<Instant> since = asked_at();
  if (!pull_ || !since || rows.id != request_) return;

  growth_.note(now - *since);
  if (pull_->take(std::move(rows))) pull_.reset();
}

const Page* Arrivals::page() const {
  const auto found = std::ranges::find_if(waiting_, is_page);
  return found == waiting_.end() ? nullptr : &std::get<FencedPage>(*found).page;
}

bool Arrivals::has_copy_of(const Key& key) const {
  return std::ranges::any_of(waiting_, [&](const Arrival& each) {
    const auto* const copy = std::get_if<Copy>(&each);
    return copy != nullptr && copy->record.key == key;
  });
}

// ---- RowPull ---------------------------------------------------------------------------------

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
