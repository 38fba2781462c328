// connected_set(): which members go on when some of them cannot reach each other.
//
// It is a pure function, so all members that have the same reports choose the same set.
//
// It prefers a quorum with working disks, and then the members of the last view. With PostgreSQL,
// the others stop their children, and the chosen members claim them.
#pragma once

#include <map>
#include <utility>
#include <vector>

#include "cluster/views/view.h"

namespace supervisorring {

// What makes a member a good choice, besides its links.
struct Fitness {
  bool is_sound = false;    // It has the data, and can write to its disk or database.
  bool has_served = false;  // It has been active in a view since it started.
  bool is_beam = false;
  // These describe its last view.
  ViewNumber view = ViewNumber::none;
  NodeSet members;
  Voters voters;
};

struct LinkReport {
  NodeSet heard;
  bool misses_member = false;  // A member that should be heard has been silent for seconds.
  Fitness fitness;
};
using LinkReports = std::map<Term, LinkReport, Precedes>;

Term to_term(const LinkReport&);
LinkReport read_link_report(const Term&);  // throws BadTerm

// A link works if each end hears the other.
using BrokenLink = std::pair<Term, Term>;
std::vector<BrokenLink> broken_links(const LinkReports&);

// Returns the fitness that has the latest view. REQUIRES: there is a report.
const Fitness& latest_of(const LinkReports&);

// Returns members with no broken link between them. It prefers, in this order, a quorum of sound
// members, any quorum, the members of the latest view, voters, more members, and BEAMs. So once a
// set has become a view, it is chosen again for as long as it works.
NodeSet connected_set(const LinkReports&);

}  // namespace supervisorring
