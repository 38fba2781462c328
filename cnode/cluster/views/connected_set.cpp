#include "cluster/views/connected_set.h"

#include <algorithm>
#include <optional>
#include <ranges>
#include <tuple>

namespace supervisorring {

namespace {

// The search is exponential. So many sets are all that there are for a dozen members.
constexpr int kMostSetsCompared = 512;

// Takes the member with the most broken links, and drops either it or all their other ends.
class SetSearch {
 public:
  explicit SetSearch(const LinkReports& reports) : reports_(reports), latest_(latest_of(reports)) {}

  void visit(const NodeSet& members, std::vector<BrokenLink> broken) {
    if (compared_ >= kMostSetsCompared) return;
    std::erase_if(broken, [&](const BrokenLink& link) {
      return !members.contains(link.first) || !members.contains(link.second);
    });
    if (broken.empty()) return compare_with_best(members);
    const Term worst = most_often_in(broken);
    NodeSet without = members, with = members;
    without.erase(worst);
    for (const auto& [a, b] : broken)
      if (a == worst || b == worst) with.erase(a == worst ? b : a);
    visit(without, broken);
    visit(with, broken);
  }

  const NodeSet& best() const { return best_; }

 private:
  using Merit = std::tuple<bool, bool, bool, std::size_t, std::size_t, std::size_t, std::size_t>;

  // In a tie it is the last name, so that the leader of the views tends to stay.
  static Term most_often_in(const std::vector<BrokenLink>& links) {
    std::map<Term, int, Precedes> counts;
    for (const auto& [a, b] : links) {
      ++counts[a];
      ++counts[b];
    }
    const auto has_fewer = [](const auto& a, const auto& b) { return a.second < b.second; };
    return std::max_element(counts.rbegin(), counts.rend(), has_fewer)->first;
  }

  void compare_with_best(const NodeSet& members) {
    ++compared_;
    NodeSet sound;
    std::size_t staying = 0, voting = 0, beams = 0;
    for (const Term& member : members) {
      const Fitness& fitness = reports_.at(member).fitness;
      if (fitness.is_sound) sound.insert(member);
      // A member that has restarted cannot vouch for the newest writes (next_view.h).
      if (fitness.has_served && latest_.members.contains(member)) ++staying;
      if (latest_.voters.includes(member)) ++voting;
      if (fitness.is_beam) ++beams;
    }
    // Half of the voters write only if the view has no other voter (View::write_quorum).
    const bool has_disks = is_quorum(sound) && latest_.voters.has_strict_majority(sound);
    const Merit merit{
        has_disks, is_quorum(sound), is_quorum(members), staying, voting, members.size(), beams};
    if (merit <= best_merit_) return;
    best_merit_ = merit;
    best_ = members;
  }

  bool is_quorum(const NodeSet& members) const {
    return !latest_.voters.current.empty() && latest_.voters.has_quorum(members);
  }

  const LinkReports& reports_;
  const Fitness& latest_;
  NodeSet best_;
  std::optional<Merit> best_merit_;
  int compared_ = 0;
};

}  // namespace

Term to_term(const LinkReport& report) {
  const auto& [is_sound, has_served, is_beam, view, members, voters] = report.fitness;
  return tuple(to_term(report.heard), Term::boolean(report.misses_member), Term::boolean(is_sound),
               Term::boolean(has_served), Term::boolean(is_beam), to_term(view), to_term(members),
               tuple(to_term(voters.current), to_term(voters.previous), voters.tie_breaker,
                     voters.previous_tie_breaker));
}

LinkReport read_link_report(const Term& term) {
  if (!term.is_tuple(8) || !term[7].is_tuple(4)) throw BadTerm("expected a report of links");
  const Term& voters = term[7];
  return {read_nodes(term[0]),
          term[1].is_atom("true"),
          {term[2].is_atom("true"), term[3].is_atom("true"), term[4].is_atom("true"),
           read_view_number(term[5]), read_nodes(term[6]),
           Voters{.current = read_nodes(voters[0]),
                  .previous = read_nodes(voters[1]),
                  .tie_breaker = voters[2],
                  .previous_tie_breaker = voters[3]}}};
}

std::vector<BrokenLink> broken_links(const LinkReports& reports) {
  std::vector<BrokenLink> broken;
  for (auto a = reports.begin(); a != reports.end(); ++a)
    for (auto b = std::next(a); b != reports.end(); ++b)
      if (!a->second.heard.contains(b->first) || !b->second.heard.contains(a->first))
        broken.emplace_back(a->first, b->first);
  return broken;
}

// A member that has restarted knows the number of its last view, but not who was in it.
const Fitness& latest_of(const LinkReports& reports) {
  const auto recency = [](const auto& each) {
    return std::pair(each.second.fitness.view, each.second.fitness.members.size());
  };
  return std::ranges::max_element(reports, {}, recency)->second.fitness;
}

NodeSet connected_set(const LinkReports& reports) {
  SetSearch search(reports);
  search.visit(std::ranges::to<NodeSet>(std::views::keys(reports)), broken_links(reports));
  return search.best();
}

}  // namespace supervisorring
