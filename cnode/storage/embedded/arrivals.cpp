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

}  // namespace supervisorring::store
