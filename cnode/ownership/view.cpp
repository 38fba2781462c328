#include "ownership/view.h"

#include <algorithm>

#include "supervisorring/external_format.h"

namespace supervisorring {

namespace {

constexpr std::int64_t kViewFileVersion = 1;
constexpr std::int64_t kMaxSeats = 16;

void expect_shape(bool holds, const char* what) {
  if (!holds) throw BadTerm(std::string("expected ") + what);
}

bool is_quorum_of(const NodeSet& voters, const NodeSet& members) {
  const auto present =
      std::ranges::count_if(voters, [&](const Term& voter) { return members.contains(voter); });
  const auto twice = 2 * static_cast<std::size_t>(present);
  if (twice != voters.size()) return twice > voters.size();
  return !voters.empty() && members.contains(*voters.begin());
}

const Seats* seats_of(const View::Member& member, const Term& supervisor) {
  const auto seats = std::ranges::find(member.seats, supervisor, &Seats::supervisor);
  return seats == member.seats.end() ? nullptr : &*seats;
}

}  // namespace

bool Voters::has_quorum(const NodeSet& members) const {
  return is_quorum_of(current, members) && (!changing() || is_quorum_of(previous, members));
}

const View::Member* View::find(const Term& node) const {
  const auto member = std::ranges::lower_bound(members, node, precedes, &Member::node);
  return member != members.end() && member->node == node ? &*member : nullptr;
}

NodeSet View::nodes() const {
  NodeSet nodes;
  for (const Member& member : members) nodes.insert(nodes.end(), member.node);
  return nodes;
}

NodeSet View::runners(const Term& supervisor) const {
  NodeSet nodes;
  for (const Member& member : members)
    if (const Seats* const seats = seats_of(member, supervisor); seats && seats->runs)
      nodes.insert(nodes.end(), member.node);
  return nodes;
}

std::vector<Term> View::owners(const Term& supervisor) const {
  std::vector<Term> nodes;
  for (const Member& member : members)
    if (const Seats* const seats = seats_of(member, supervisor))
      nodes.insert(nodes.end(), seats->count, member.node);
  return nodes;
}

// ---- terms -----------------------------------------------------------------------------------

Term to_term(ViewNumber number) { return integer(static_cast<std::int64_t>(number)); }
Term to_term(Epoch epoch) { return integer(static_cast<std::int64_t>(epoch)); }

Term to_term(const NodeSet& nodes) {
  return Term::list(std::vector<Term>(nodes.begin(), nodes.end()));
}

Term to_term(const Voters& voters) {
  return tuple(integer(voters.ring), to_term(voters.stamp), to_term(voters.current),
               to_term(voters.previous));
}

Term to_term(const std::vector<Seats>& all) {
  std::vector<Term> terms;
  terms.reserve(all.size());
  for (const Seats& seats : all)
    terms.push_back(tuple(seats.supervisor, integer(seats.count), Term::boolean(seats.runs)));
  return Term::list(std::move(terms));
}

Term to_term(const View& view) {
  std::vector<Term> members;
  members.reserve(view.members.size());
  for (const View::Member& member : view.members)
    members.push_back(tuple(member.node, to_term(member.since), to_term(member.seats)));
  return tuple(to_term(view.number), Term::list(std::move(members)), to_term(view.voters));
}

ViewNumber read_view_number(const Term& term) {
  const std::int64_t number = term.to_int64();
  expect_shape(number >= 0 && number <= kMaxViewNumber, "a view number");
  return ViewNumber{number};
}

NodeSet read_nodes(const Term& term) {
  NodeSet nodes;
  for (const Term& node : term.elements()) {
    expect_shape(node.is_atom(), "a node name");
    nodes.insert(nodes.end(), node);
  }
  return nodes;
}

Voters read_voters(const Term& term) {
  expect_shape(term.is_tuple(4), "{Ring, Stamp, Voters, Previous}");
  return {term[0].to_int64(), read_view_number(term[1]), read_nodes(term[2]), read_nodes(term[3])};
}

std::vector<Seats> read_seats(const Term& term) {
  std::vector<Seats> all;
  for (const Term& seats : term.elements()) {
    expect_shape(seats.is_tuple(3) && seats[0].is_atom(), "{Supervisor, Seats, Runs}");
    const std::int64_t count = seats[1].to_int64();
    expect_shape(count >= 0 && count <= kMaxSeats, "0 to 16 seats");
    all.push_back({seats[0], static_cast<unsigned>(count), seats[2].is_atom("true")});
  }
  return all;
}

View read_view(const Term& term) {
  expect_shape(term.is_tuple(3), "{Number, Members, Voters}");
  View view{read_view_number(term[0]), {}, read_voters(term[2])};
  for (const Term& member : term[1].elements()) {
    expect_shape(member.is_tuple(3) && member[0].is_atom(), "{Node, Since, Seats}");
    expect_shape(view.members.empty() || precedes(view.members.back().node, member[0]),
                 "members in the order of their names");
    view.members.push_back({member[0], read_view_number(member[1]), read_seats(member[2])});
  }
  return view;
}

// ---- the file --------------------------------------------------------------------------------

Bytes write_view_file(const ViewRecord& record) {
  return external_form(tuple(atom("supervisorring_views"), integer(kViewFileVersion),
                             to_term(record.reserved), to_term(record.installed),
                             to_term(record.voters)));
}

Result<ViewRecord> read_view_file(const Bytes& content) {
  const Result<Term> term = decode_whole(content);
  if (!term) return Error{term.error()};
  try {
    expect_shape(term->is_tuple() && term->size() > 1 && (*term)[0].is_atom("supervisorring_views"),
                 "{supervisorring_views, ...}");
    expect_shape((*term)[1] == integer(kViewFileVersion), "version 1");
    expect_shape(term->is_tuple(5), "five elements");
    return ViewRecord{read_view_number((*term)[2]), read_view_number((*term)[3]),
                      read_voters((*term)[4])};
  } catch (const BadTerm& error) {
    return Error{std::string(error.what()) + ", got " + to_text(*term, 200)};
  }
}

}  // namespace supervisorring
