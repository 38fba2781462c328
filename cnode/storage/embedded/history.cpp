#include "storage/embedded/history.h"

#include <utility>

namespace supervisorring::store {

namespace {

constexpr std::size_t kMaxSegments = 32;

// Joins the two neighbours that are shortest for their age.
void thin_out(std::vector<History::Segment>& segments) {
  const auto cost = [&](std::size_t i) {
    const Position first = i == 0 ? Position::none : segments[i - 1].last;
    return static_cast<double>(segments[i + 1].last - first) /
           static_cast<double>(segments.back().last - first);
  };
  std::size_t best = 0;
  for (std::size_t i = 1; i + 1 < segments.size(); ++i)
    if (cost(i) < cost(best)) best = i;
  segments[best + 1].changes.raise(segments[best].changes);
  segments.erase(segments.begin() + static_cast<std::ptrdiff_t>(best));
}

}  // namespace

Position History::add(const Clock& seen, std::int64_t segment_length) {
  open.last = open.last + 1;
  for (const Dot& dot : seen.dots())
    if (!horizon.covers(dot)) open.changes.raise(dot);
  if (open.last - (segments.empty() ? Position::none : segments.back().last) >= segment_length)
    close_segment();
  return open.last;
}

void History::close_segment() {
  if (open.last == (segments.empty() ? Position::none : segments.back().last)) return;
  segments.push_back({open.last, std::exchange(open.changes, {})});
  if (segments.size() > kMaxSegments) thin_out(segments);
}

Clock History::up_to(Position position) const {
  const auto segment = std::ranges::lower_bound(segments, position, {}, &Segment::last);
  Clock changes = horizon;
  changes.raise(segment == segments.end() ? open.changes : segment->changes);
  return changes;
}

// An interrupted transfer leaves changes in the table that `own` does not cover. Nobody needs them.
std::optional<Position> History::known_to(const Clock& theirs, const Clock& own) const {
  if (!theirs.covers(horizon.meet(own))) return std::nullopt;
  Position known = Position::none;
  for (const Segment& segment : segments) {
    if (!theirs.covers(segment.changes.meet(own))) return known;
    known = segment.last;
  }
  return theirs.covers(open.changes.meet(own)) ? open.last : known;
}

void History::age(const Clock& own) { raise_horizon(std::exchange(next_horizon, own)); }

void History::raise_horizon(const Clock& changes) {
  horizon.raise(changes);
  for (Segment& segment : segments) segment.changes.erase_covered_by(horizon);
  open.changes.erase_covered_by(horizon);
  next_horizon.erase_covered_by(horizon);
}

}  // namespace supervisorring::store
