#include "cluster/views/links.h"

#include <algorithm>

#include "cluster/crdt/mutation.h"

namespace supervisorring {

namespace {

// Gossip has usually given up a dead member before it is missed here.
constexpr int kTicksUntilProbe = 4, kTicksUntilMissed = 10;
// While links are broken, gossip drops members and takes them back within this time.
constexpr int kTicksWatchedWhileDown = 8;
// A report takes up to one tick for each member that relays it.
constexpr int kTicksOfReport = 6;
// Links that break together are missed up to kTicksUntilProbe apart. A member of the view loses its
// children when it is left out, so that waits until the reports are complete.
constexpr int kTicksUntilLeftOut = kTicksUntilProbe + 1;

}  // namespace

void Links::heard(const Term& node) {
  const auto found = contacts_.find(node);
  if (found == contacts_.end()) return;
  found->second = {.ticks_down = found->second.ticks_down, .has_spoken = true};
}

void Links::is_up(const Term& node) {
  if (node == self_) return;
  contacts_.try_emplace(node, Contact{kTicksUntilProbe}).first->second.ticks_down = 0;
}

// The connection may close again before the next tick.
std::optional<Term> Links::greeting(const Term& node) const {
  if (!is_alert() || !contacts_.contains(node)) return std::nullopt;
  return reports_for(node);
}

bool Links::is_alert() const {
  return std::ranges::any_of(reports_, [](const auto& each) { return each.second.misses_member; });
}

void Links::forget_report(const Term& node) {
  reports_.erase(node);
  ages_.erase(node);
}

// A probe is an empty list of reports.
std::optional<Term> Links::received(const Term& node, const Term& message) {
  if (message.is_atom("quiet")) {
    forget_report(node);
    return std::nullopt;
  }
  if (!message.is_proper_list()) throw BadTerm("expected quiet, or a list of reports");
  for (const Term& entry : message.elements()) {
    if (!entry.is_tuple(3) || !entry[0].is_atom()) throw BadTerm("expected {Node, Age, Report}");
    const std::int64_t age = entry[1].to_int64();
    const auto known = ages_.find(entry[0]);
    const bool is_news = known == ages_.end() ? ages_.size() < kMaxMembers : age <= known->second;
    if (!is_news || entry[0] == self_ || age < 0 || age > kTicksOfReport) continue;
    reports_.insert_or_assign(entry[0], read_link_report(entry[2]));
    ages_[entry[0]] = static_cast<int>(age);
    // Gossip may have dropped a member that is several relays away.
    is_up(entry[0]);
  }
  // Then the next tick answers.
  if (is_alert() && contacts_.contains(node)) return std::nullopt;
  return atom("quiet");
}

std::vector<Links::Send> Links::tick(Fitness fitness) {
  std::vector<Term> expired;
  for (auto& [node, age] : ages_)
    if (++age > kTicksOfReport) expired.push_back(node);
  for (const Term& node : expired) forget_report(node);

  LinkReport own = count_silence();
  own.fitness = std::move(fitness);
  reports_[self_] = std::move(own);
  ages_[self_] = 0;
  choose();
  update_exclusion();

  std::vector<Send> sends;
  const bool alert = is_alert();
  for (const auto& [node, contact] : contacts_) {
    if (alert) sends.push_back({node, reports_for(node)});
    else if (contact.silent_ticks >= kTicksUntilProbe) sends.push_back({node, Term::nil()});
  }
  return sends;
}

LinkReport Links::count_silence() {
  std::erase_if(contacts_,
                [](const auto& each) { return each.second.ticks_down > kTicksWatchedWhileDown; });
  LinkReport report;
  for (auto& [node, contact] : contacts_) {
    contact.silent_ticks = std::min(contact.silent_ticks + 1, kTicksUntilMissed);
    const bool is_silent = contact.silent_ticks == kTicksUntilMissed;
    // A member that gossip has given up in time raises no alert.
    if (is_silent && contact.ticks_down == 0) contact.is_missed = true;
    ++contact.ticks_down;
    if (contact.is_missed) report.misses_member = true;
    if (contact.has_spoken && !is_silent) report.heard.insert(node);
  }
  return report;
}

Term Links::reports_for(const Term& node) const {
  const auto theirs = reports_.find(node);
  std::vector<Term> entries;
  for (const auto& [member, report] : reports_) {
    const bool hears_it = theirs != reports_.end() && theirs->second.heard.contains(member);
    if (member == self_ || (member != node && !hears_it))
      entries.push_back(tuple(member, integer(ages_.at(member)), to_term(report)));
  }
  return Term::list(std::move(entries));
}

void Links::choose() {
  NodeSet rest;
  if (is_alert() && !mutated(Mutation::transitive_links)) {
    const NodeSet chosen = connected_set(reports_);
    for (const auto& [node, report] : reports_)
      if (!chosen.contains(node)) rest.insert(node);
  }
  ticks_proposed_ = rest == proposed_ ? std::min(ticks_proposed_ + 1, kTicksUntilLeftOut) : 0;
  proposed_ = std::move(rest);
  const NodeSet& in_view = latest_of(reports_).members;
  const bool fences = std::ranges::any_of(proposed_, [&](const Term& node) {
    return in_view.contains(node) && !left_out_.contains(node);
  });
  if (fences && ticks_proposed_ < kTicksUntilLeftOut) return;
  left_out_ = proposed_;
  broken_ = left_out_.empty() ? std::vector<BrokenLink>() : broken_links(reports_);
}

void Links::update_exclusion() {
  Exclusion next{.hides_all = left_out_.contains(self_)};
  const NodeSet& heard = reports_.at(self_).heard;
  for (const auto& [node, contact] : contacts_) {
    const bool is_silent = !heard.contains(node);
    // When a hidden member dies, gossip may take long to notice, having grown patient with it.
    if (left_out_.contains(node) || (is_silent && exclusion_.hides(node)))
      next.hidden.push_back(node);
    if (reports_.contains(node)) next.alive.push_back(node);
  }
  exclusion_ = std::move(next);
}

}  // namespace supervisorring
