#include "meeting.h"

#include <algorithm>
#include <array>
#include <cstdio>

#include "forked.h"
#include "sim_cluster.h"

namespace supervisorring::sim {
namespace {

using Past = MeetingGroup::Past;

constexpr std::array kPastNames{"empty",    "unused", "self-founded",     "bootstrapped",
                                "restored", "copied", "other-application"};
constexpr std::chrono::seconds kGroupSettles{4};
// Both groups write to the first id. The second is a different one for each.
constexpr const char* kSharedId = "shared";

// A group, as it lives in the simulation.
struct Side {
  MeetingGroup group;
  std::int64_t number;  // It is the entry that this side writes into its journals.
  std::vector<std::string> nodes = {};
  Term journal = {};
  Term cluster = {};  // before the meeting
  bool is_copy_of_other = false;

  bool is_of_other_application() const { return group.past == Past::other_application; }
  std::string supervisor() const { return is_of_other_application() ? "orders" : kSupervisor; }
  std::string own_id() const { return "own" + std::to_string(number); }
  bool is_of_operator() const {
    return group.past == Past::bootstrapped || group.past == Past::restored ||
           is_of_other_application();
  }
  bool has_data() const { return is_of_operator() || group.past == Past::self_founded; }
};

class MeetingJudge {
 public:
  explicit MeetingJudge(const Meeting& meeting)
      : sides_{Side{meeting.older, 1}, Side{meeting.younger, 2}} {}

  std::optional<std::string> run();

 private:
  void live(Side&);
  void start(Side&, char letter);
  void found(Side&);
  void restore(Side&);
  void copy(Side&);
  void write(Side&);
  void connect(const std::vector<std::string>& some, const std::vector<std::string>& others);

  std::optional<Term> read(const Side&, const std::string& node, const std::string& id);
  Term status(const std::string& node, const char* key) {
    return cluster_.rpc(node, "status", {}).at(key);
  }
  void expect_silence(const Side&);
  void check_during(const Side&, const Side& other);
  void check_end(const Side&, const Side& other);
  void fail(const char* rule, const std::string& why) {
    if (!failure_) failure_ = rule + (": " + why);
  }

  SimCluster cluster_{{.children = 0,
                       .definition_after = [] { return std::chrono::milliseconds(1); },
                       .journals = true,
                       .registered = false,
                       .passivate_after = std::chrono::milliseconds(500),
                       .longest_write = std::chrono::milliseconds(10),
                       .bootstraps = false}};
  std::array<Side, 2> sides_;
  std::optional<std::string> failure_;
};

std::optional<std::string> MeetingJudge::run() {
  auto& [older, younger] = sides_;
  live(older);
  live(younger);
  connect(older.nodes, younger.nodes);

  for (int round = 0; round < 4; ++round) {
    cluster_.advance(std::chrono::milliseconds(200 << round));
    check_during(older, younger);
    check_during(younger, older);
  }
  cluster_.advance(2 * kGroupSettles);
  for (const auto& [side, other] : {std::tie(older, younger), std::tie(younger, older)}) {
    check_during(side, other);
    check_end(side, other);
  }
  return failure_;
}

// ---- their pasts -----------------------------------------------------------------------------

void MeetingJudge::live(Side& side) {
  if (side.group.past == Past::copied) return copy(side);

  start(side, side.number == 1 ? 'a' : 'b');
  if (side.group.past == Past::empty) expect_silence(side);
  else if (side.group.past == Past::restored) restore(side);
  else if (side.is_of_operator()) found(side);
  else if (side.has_data()) write(side);
  side.cluster = status(side.nodes.front(), "cluster");
}

void MeetingJudge::start(Side& side, char letter) {
  const bool is_in_development =
      side.group.past == Past::unused || side.group.past == Past::self_founded;
  side.nodes.clear();
  for (int each = 1; each <= side.group.size; ++each) {
    const std::string name = letter + std::to_string(each);
    cluster_.start_beam(side.nodes.emplace_back(name + "@h" + name), {},
                        {.supervisor = side.supervisor(),
                         .join_mode = JoinMode::sharing,
                         .is_in_development = is_in_development});
  }
  cluster_.advance(std::chrono::milliseconds(100));
  connect(side.nodes, side.nodes);
  cluster_.advance(2 * kGroupSettles);
}

void MeetingJudge::found(Side& side) {
  cluster_.rpc(side.nodes.back(), "cluster", {atom("bootstrap")});
  cluster_.advance(kGroupSettles);
  write(side);
}

void MeetingJudge::write(Side& side) {
  const std::int64_t entry = side.journal.is_nil() ? side.number : -side.number;
  std::vector<Term> entries(side.journal.elements().begin(), side.journal.elements().end());
  entries.push_back(integer(entry));
  side.journal = Term::list(entries);

  for (const std::string& id : {std::string(kSharedId), side.own_id()}) {
    const Term answer = cluster_.rpc(side.nodes.front(), "call",
                                     {atom(side.supervisor()), atom(id),
                                      tuple(atom("increment"), integer(entry)), integer(4'000)});
    if (!answer.is_int64()) fail("serves", "a new cluster answers " + to_text(answer, 200));
  }
}

// Callers arrive before the first state does.
void MeetingJudge::restore(Side& side) {
  const auto ask = [&](const Term& request) {
    Term answer;
    for (int tries = 0; tries < 20 && (tries == 0 || answer.is_tagged("wait", 2)); ++tries) {
      answer = cluster_.rpc(side.nodes.back(), "store", {request});
      cluster_.advance(std::chrono::milliseconds(200));
    }
    if (!answer.is_atom("ok") && answer != tuple(atom("ok"), integer(0)))
      fail("serves", to_text(request, 50) + " gives " + to_text(answer, 200));
  };
  ask(tuple(atom("restore"), atom("found")));
  expect_silence(side);

  side.journal = Term::list({integer(side.number)});
  std::vector<Term> records;
  for (const std::string& id : {std::string(kSharedId), side.own_id()})
    records.push_back(
        tuple(atom("state"), tuple(atom(kSupervisor), atom(id)), server_record(side.journal)));
  ask(tuple(atom("restore"), atom("pause")));
  ask(tuple(atom("import"), Term::list(records), atom("false")));
  ask(tuple(atom("restore"), atom("resume")));
  cluster_.advance(std::chrono::seconds(1));
}

void MeetingJudge::copy(Side& side) {
  Side& older = sides_.front();
  side.is_copy_of_other = side.number == 2 && older.group.past == Past::bootstrapped &&
                          older.group.size == side.group.size;
  Side stopped{{Past::bootstrapped, side.group.size}, side.number};
  Side& original = side.is_copy_of_other ? older : stopped;
  if (!side.is_copy_of_other) {
    start(stopped, side.number == 1 ? 'x' : 'y');
    found(stopped);
  }
  cluster_.advance(std::chrono::seconds(2));

  const char letter = side.number == 1 ? 'a' : 'b';
  for (int each = 1; const std::string& node : original.nodes) {
    const std::string name = letter + std::to_string(each++);
    cluster_.copy_directory(node, name + "@h" + name, SimCluster::Volume::copied);
  }
  if (side.is_copy_of_other) write(original);
  for (const std::string& node : stopped.nodes) cluster_.crash(node);

  start(side, letter);
  expect_silence(side);
}

void MeetingJudge::connect(const std::vector<std::string>& some,
                           const std::vector<std::string>& others) {
  for (const std::string& one : some)
    for (const std::string& other : others)
      if (one < other)
        cluster_.network().run(one, [other](ProcessContext& in) { in.connect(atom(other)); });
}

// ---- the judge -------------------------------------------------------------------------------

std::optional<Term> MeetingJudge::read(const Side& side, const std::string& node,
                                       const std::string& id) {
  const Term answer = cluster_.rpc(
      node, "call", {atom(side.supervisor()), atom(id), atom("get_state"), integer(300)});
  return answer.is_proper_list() ? std::optional(answer) : std::nullopt;
}

void MeetingJudge::expect_silence(const Side& side) {
  for (const std::string& node : side.nodes)
    if (const auto journal = read(side, node, kSharedId))
      fail("waits", node + " answers " + to_text(*journal));
}

void MeetingJudge::check_during(const Side& side, const Side& other) {
  if (side.group.past == Past::copied && !side.is_copy_of_other) expect_silence(side);

  const bool are_strangers = side.is_of_other_application() != other.is_of_other_application();
  for (const std::string& node : side.nodes) {
    if (are_strangers && status(node, "members").size() != side.nodes.size())
      fail("spread", node + " has the members " + to_text(status(node, "members")));
    if (are_strangers && !status(node, "other_cluster").is_nil())
      fail("spread", node + " reports the other application as another cluster");

    if (!side.is_of_operator() && !side.is_copy_of_other) continue;
    const Term& expected = side.is_copy_of_other ? other.journal : side.journal;
    if (const auto journal = read(side, node, kSharedId); journal && *journal != expected)
      fail("foreign", node + " answers " + to_text(*journal));
  }
}

void MeetingJudge::check_end(const Side& side, const Side& other) {
  const auto expect = [&](const Side& writer) {
    for (const std::string& node : side.nodes)
      if (const auto journal = read(side, node, writer.own_id()); journal != writer.journal)
        fail("serves", node + " answers " + to_text(journal.value_or(atom("nothing"))) + " for " +
                           writer.own_id() + ": " + to_text(status(node, "unavailable")));
  };
  if (side.has_data()) expect(side);
  if (side.has_data() && !other.has_data() && status(side.nodes.front(), "cluster") != side.cluster)
    fail("stays", side.nodes.front() + " has gone over to the other cluster");

  const bool is_blank = side.group.past == Past::empty || side.group.past == Past::unused;
  const bool both_merge =
      side.group.past == Past::self_founded && other.group.past == side.group.past;
  const bool joins = is_blank && other.has_data() && !other.is_of_other_application();
  if (joins || both_merge || side.is_copy_of_other) expect(other);
}

}  // namespace

std::string to_text(const Meeting& meeting) {
  const auto text = [](const MeetingGroup& group) {
    return kPastNames.at(std::to_underlying(group.past)) + (":" + std::to_string(group.size));
  };
  return text(meeting.older) + "," + text(meeting.younger);
}

std::vector<Meeting> all_meetings() {
  std::vector<MeetingGroup> groups;
  for (std::size_t past = 0; past < kPastNames.size(); ++past)
    for (const int size : {1, 2, 3}) groups.push_back({static_cast<Past>(past), size});

  std::vector<Meeting> meetings;
  for (const MeetingGroup& older : groups)
    for (const MeetingGroup& younger : groups) meetings.push_back({older, younger});
  return meetings;
}

std::optional<std::string> judge_meeting(const Meeting& meeting) {
  return MeetingJudge(meeting).run();
}

bool search_meetings(const std::string& part, std::size_t jobs) {
  Forked children(jobs);
  std::size_t count = 0;
  for (const Meeting& meeting : all_meetings()) {
    const std::string text = to_text(meeting);
    if (!text.contains(part)) continue;

    ++count;
    const std::string replay = "\n  replay: ringsim --meetings " + text + "\n";
    children.run("FAILED: a signal" + replay, [&]() -> Forked::Told {
      const auto failure = judge_meeting(meeting);
      return {failure ? "FAILED: " + *failure + replay : "", !failure};
    });
  }

  const std::uint64_t failed = children.finish();
  std::printf("%zu meetings\n", count);
  return failed == 0 && count > 0;
}

}  // namespace supervisorring::sim
