#include "cluster/crdt/vclock.h"

#include <algorithm>

namespace supervisorring {
namespace {

// So many actors are looked at one after the other: for atoms that is the faster way.
constexpr std::size_t kFewActors = 8;

bool is_before(const Vclock::Entry& entry, const Term& actor) {
  return compare_exact(entry.actor, actor) < 0;
}

// Merging looks at the dots of each element, nearly always one.
const Term* only_one(const Term& dots) {
  return dots.is_list() && dots.size() == 1 ? &dots[0] : nullptr;
}

struct Dot {
  explicit Dot(const Term& dot) {
    if (!dot.is_tuple(2)) throw BadTerm("expected {Actor, Event}, got " + to_text(dot, 100));
    actor = &dot[0];
    event = dot[1].to_int64();
  }
  const Term* actor;
  std::int64_t event;
};

bool are_same(const Term& a, const Term& b) {
  const Dot of_a(a), of_b(b);
  return of_a.event == of_b.event && *of_a.actor == *of_b.actor;
}

Term to_list(std::vector<Term> dots) {
  if (dots.size() < 2) return Term::list(std::move(dots));
  return Vclock(Term::list(std::move(dots))).to_term();
}

}  // namespace

Vclock::Vclock(const Term& list) {
  if (!list.is_proper_list()) throw BadTerm("expected a vector clock, got " + to_text(list, 100));
  entries_.reserve(list.size());
  bool in_order = true;
  for (const Term& dot : list.elements()) {
    const auto event = dot.is_tuple(2) ? dot[1].as_int64() : std::nullopt;
    if (!event || *event < 1 || *event > kMaxEvent)
      throw BadTerm("expected {Actor, Event}, got " + to_text(dot, 100));
    in_order = in_order && (entries_.empty() || is_before(entries_.back(), dot[0]));
    entries_.push_back({dot[0], *event});
  }
  if (in_order) return;
  std::ranges::sort(entries_, [](const Entry& a, const Entry& b) {
    const int order = compare_exact(a.actor, b.actor);
    return order != 0 ? order < 0 : a.event > b.event;
  });
  const auto twice = [](const Entry& a, const Entry& b) { return a.actor == b.actor; };
  entries_.erase(std::unique(entries_.begin(), entries_.end(), twice), entries_.end());
}

std::int64_t Vclock::event_of(const Term& actor) const {
  if (entries_.size() <= kFewActors) {
    for (const Entry& entry : entries_)
      if (entry.actor == actor) return entry.event;
    return 0;
  }
  const auto at = std::lower_bound(entries_.begin(), entries_.end(), actor, is_before);
  return at != entries_.end() && at->actor == actor ? at->event : 0;
}

bool Vclock::covers(const Term& dot) const {
  const Dot parts(dot);
  return event_of(*parts.actor) >= parts.event;
}

bool Vclock::covers(const Vclock& other) const {
  return std::ranges::all_of(
      other.entries_, [&](const Entry& entry) { return event_of(entry.actor) >= entry.event; });
}

void Vclock::add(const Term& actor, std::int64_t event) {
  const auto at = std::lower_bound(entries_.begin(), entries_.end(), actor, is_before);
  if (at == entries_.end() || !(at->actor == actor)) entries_.insert(at, {actor, event});
  else at->event = std::max(at->event, event);
}

void Vclock::join(const Vclock& other) {
  for (const Entry& entry : other.entries_) add(entry.actor, entry.event);
}

Vclock Vclock::common(const Vclock& other) const {
  Vclock result;
  for (const auto& [actor, event] : entries_)
    if (const std::int64_t theirs = other.event_of(actor))
      result.entries_.push_back({actor, std::min(event, theirs)});
  return result;
}

Term Vclock::to_term() const {
  std::vector<Term> dots;
  dots.reserve(entries_.size());
  for (const auto& [actor, event] : entries_) dots.push_back(tuple(actor, integer(event)));
  return Term::list(std::move(dots));
}

Term unseen(const Term& dots, const Vclock& seen) {
  if (const Term* dot = only_one(dots)) return seen.covers(*dot) ? Term() : dots;
  std::vector<Term> left;
  for (const Term& dot : dots.elements())
    if (!seen.covers(dot)) left.push_back(dot);
  return to_list(std::move(left));
}

Term merge_dots(const Term& of_a, const Vclock& clock_a, const Term& of_b, const Vclock& clock_b) {
  const Term *dot_a = only_one(of_a), *dot_b = only_one(of_b);
  if (dot_a != nullptr && dot_b != nullptr && are_same(*dot_a, *dot_b)) return of_a;
  const auto holds = [](const Term& dots, const Term& dot) {
    return std::ranges::find(dots.elements(), dot) != dots.elements().end();
  };
  std::vector<Term> left;
  for (const Term& dot : of_a.elements())
    if (holds(of_b, dot) || !clock_b.covers(dot)) left.push_back(dot);
  for (const Term& dot : of_b.elements())
    if (!holds(of_a, dot) && !clock_a.covers(dot)) left.push_back(dot);
  return to_list(std::move(left));
}

}  // namespace supervisorring
