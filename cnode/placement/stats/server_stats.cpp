#include "placement/stats/server_stats.h"

#include <algorithm>
#include <chrono>
#include <functional>
#include <utility>

#include "otp/term/failure_summary.h"

namespace supervisorring {
namespace {

constexpr Duration kStatsWindow = std::chrono::minutes(1);
constexpr std::size_t kShownWriters = 5, kKeptWriters = 32, kMaxWriters = 1'024;

// Returns the entries with the highest values of that field, the highest first.
template <class Map, class Field>
auto top_writers(const Map& writers, Field field, std::size_t count) {
  std::vector<std::pair<Term, typename Map::mapped_type>> top(writers.begin(), writers.end());
  const auto end = top.begin() + static_cast<std::ptrdiff_t>(std::min(count, top.size()));
  std::ranges::partial_sort(top, end, std::greater(),
                            [&](const auto& each) { return each.second.*field; });
  top.erase(end, top.end());
  return top;
}

// Returns 0 for a count that the report lacks.
std::uint64_t count_in_load(const Term& load, const char* key) {
  const Term* const value = load.is_map() ? load.find(key) : nullptr;
  return static_cast<std::uint64_t>(value != nullptr ? value->as_int64().value_or(0) : 0);
}

}  // namespace

void ServerStats::saved(const Term& id, std::size_t bytes, Duration took, Instant now) {
  saves_.add(took);
  saved_bytes_ += bytes;
  if (now - minute_began_ >= kStatsWindow) {
    previous_ = std::exchange(current_, {});
    if (now - std::exchange(minute_began_, now) >= 2 * kStatsWindow) previous_.clear();
  }
  if (current_.size() >= kMaxWriters) trim();
  Writer& writer = current_[id];
  writer = {writer.saves + 1, bytes};
}

void ServerStats::trim() {
  Writers kept;
  for (const auto field : {&Writer::saves, &Writer::bytes})
    for (auto& entry : top_writers(current_, field, kKeptWriters)) kept.insert(std::move(entry));
  current_ = std::move(kept);
}

void ServerStats::reported(const Term& id, const Term& load, Instant now) {
  const auto count = [&](const char* key) { return count_in_load(load, key); };
  // It comes from a sender's member, and has nothing else.
  if (count("late_ms") > 0) return loads_.arrived_late(id, count("late_ms"), now);

  retries_ += count("retry");
  refusals_ += count("refusal");
  crashes_ += count("crash");
  loads_.reported(id,
                  {count("open_calls"), count("queued"), count("running_ms"), count("slowest_ms"),
                   count("refusal"), count("unawaited") > 0},
                  now);
  if (const Term* const fullest = load.is_map() ? load.find("fullest") : nullptr)
    limits_.rows_reported(id, *fullest, count("fullest_percent"), now);

  // Only a report with crashes has a `reason`. That of a failed activation has none.
  const Term* const reason = load.is_map() ? load.find("reason") : nullptr;
  if (reason == nullptr) return;
  const std::string summary = failure_summary(*reason);
  failures_.crashed(id, {count("crash"), count("served"), summary, whole_reason(*reason)}, now);
  // A server refuses data beyond its limits itself, so the store sees no such save.
  if (reason->is_tagged("not_saved", 2) || reason->is_tagged("backlog_full", 2))
    failures_.not_saved(id, summary, count("crash"), now);
}

std::vector<std::string> ServerStats::take_warnings(const Term& supervisor, Instant now) {
  std::vector<std::string> lines;
  if (const auto warning = failures_.take_warning(now))
    lines.push_back("requests to " + to_text(supervisor, 100) + " fail, since " + *warning);
  for (const std::string& warning : limits_.take_warnings(now))
    lines.push_back("in " + to_text(supervisor, 100) + ", " + warning);
  return lines;
}

void ServerStats::forget(const Term& id) {
  failures_.forget(id);
  limits_.forget(id);
  loads_.forget(id);
  current_.erase(id);
  previous_.erase(id);
}

std::unordered_set<Term> ServerStats::ids() const {
  std::unordered_set<Term> all;
  failures_.add_ids_to(all);
  limits_.add_ids_to(all);
  loads_.add_ids_to(all);
  for (const Writers* const writers : {&current_, &previous_})
    for (const auto& [id, writer] : *writers) all.insert(id);
  return all;
}

Term ServerStats::load_of(const Term& id, Instant now) const {
  const Term load = loads_.load_of(id, now);
  std::vector<Term::Pair> fields(load.pairs().begin(), load.pairs().end());
  if (const std::string failure = failures_.failure_of(id, now); !failure.empty())
    fields.emplace_back(atom("failure"), binary(failure));
  return Term::map(std::move(fields));
}

std::vector<Term::Pair> ServerStats::figures(Instant now) const {
  Writers recent = now - minute_began_ < kStatsWindow ? previous_ : Writers();
  if (now - minute_began_ < 2 * kStatsWindow)
    for (const auto& [id, writer] : current_)
      recent[id] = {recent[id].saves + writer.saves, writer.bytes};
  const auto top = [&](std::uint64_t Writer::*field) {
    std::vector<Term> shown;
    for (const auto& [id, writer] : top_writers(recent, field, kShownWriters))
      shown.push_back(tuple(binary(to_text(id, 100)), Term::unsigned_integer(writer.*field)));
    return Term::list(std::move(shown));
  };
  return {{atom("activations"), Term::unsigned_integer(activations_)},
          {atom("passivations"), Term::unsigned_integer(passivations_)},
          {atom("saved_bytes"), Term::unsigned_integer(saved_bytes_)},
          {atom("retries"), Term::unsigned_integer(retries_)},
          {atom("refusals"), Term::unsigned_integer(refusals_)},
          {atom("crashes"), Term::unsigned_integer(crashes_)},
          {atom("busiest"), top(&Writer::saves)},
          {atom("largest"), top(&Writer::bytes)}};
}

}  // namespace supervisorring
