#include "sim_serverring.h"

#include <algorithm>
#include <unordered_set>

#include "cluster/crdt/vclock.h"
#include "describe.h"

namespace supervisorring::sim {

using std::chrono::milliseconds;
using std::chrono::seconds;
using namespace serverring;

namespace {

constexpr Duration kAgreeWithin = seconds(30);  // from the end of all faults

Term changed_set(const Term& set, const char* operation, const Term& element, const Term& actor) {
  return crdt::update(set, tuple(atom(operation), element), {actor}).value();
}

// The elements that were written, and not removed.
Term elements_in(const Term& payload) {
  const Term value = crdt::value(payload);
  if (value.size() == 0 || !value[0].is_tuple()) return value;
  return value[1][1];  // {c, Count}, {s, Elements}
}

}  // namespace

SimServerring::SimServerring(ServerringOptions options)
    : options_(std::move(options)), as_map_(options_.seed % 2 == 1), random_(options_.seed) {
  members_.resize(options_.nodes);
  for (std::size_t i = 0; i < members_.size(); ++i) {
    members_[i].name = "n" + std::to_string(i + 1) + "@h" + std::to_string(i + 1);
    members_[i].node = atom(members_[i].name);
    by_name_.emplace(members_[i].node, i);
  }
}

ServerringResult SimServerring::live() {
  ServerringResult result;
  for (std::size_t i = 0; i < members_.size(); ++i) start(i, true);
  for (std::size_t i = 1; i < members_.size(); ++i)
    input(0, [&](RingMember& ring) { ring.add_node(members_[i].node); });
  pass(seconds(3));
  live_with_faults();
  meet_again();
  const Instant begin = now_;
  auto missing = disagreement();
  while (missing && now_ - begin < kAgreeWithin) {
    pass(milliseconds(100));
    missing = disagreement();
  }
  result.converged = now_ - begin;
  if (!missing) missing = lost_write();
  if (!missing && !refused_.empty()) missing = "refused: " + refused_;
  if (missing) result.failure = stamp(now_) + " s: " + *missing;
  result.lived = now_.time_since_epoch();
  result.messages = messages_;
  result.writes = writes_.size();
  return result;
}

// ---- members -----------------------------------------------------------------------------------

// `anew`: the node was started, so the payload is gone. Otherwise the process alone.
void SimServerring::start(std::size_t index, bool anew) {
  Member& member = members_[index];
  const Term payload = as_map_ ? crdt::map() : crdt::set();
  ++member.life;
  note(short_name(member.name) + " starts" + (anew ? "" : " again"));
  at(random_.between(milliseconds(0), seconds(1)),
     [this, index, life = member.life] { tick(index, life); });
  if (index >= members_.size() - options_.legacy) {
    member.legacy =
        Legacy{changed_set(crdt::set(), "add", member.node, member.node), crdt::set(), payload, {}};
    return;
  }
  if (anew) {
    member.kept = kept_of_new(member.node, payload, random_.next());
    if (member.has_file && !read_ring_file(member.file, member.kept)) refused_ = "the ring file";
  }
  const Term pid = Term::pid(member.node, member.life, 0, 1);
  member.core = std::make_unique<RingMember>(member.node, pid, member.kept,
                                             [this] { return random_.next(); });
  input(index, [](RingMember&) {});
}

void SimServerring::end(std::size_t index, const char* why) {
  Member& member = members_[index];
  note(short_name(member.name) + " " + why);
  doubt_what_only_knows(member);
  member.core.reset();
  member.watches.clear();
  for (std::size_t i = 0; i < members_.size(); ++i)
    if (members_[i].watches.erase(index) > 0)
      input_later(i, delay(), [node = member.node](RingMember& ring) { ring.lost(node); });
}

// What no other member has heard of may be lost with this one: a write, or that it was removed.
void SimServerring::doubt_what_only_knows(const Member& member) {
  struct Copy {
    Vclock clock;
    std::unordered_set<Term> elements;
    explicit Copy(const Term& payload) : clock(payload.at("vclock")) {
      const Term held = elements_in(payload);
      elements.insert(held.elements().begin(), held.elements().end());
    }
  };
  const Copy here(member.payload());
  std::vector<Copy> others;
  for (const Member& other : members_)
    if (&other != &member && !other.is_down()) others.emplace_back(other.payload());
  for (auto& [element, write] : writes_) {
    if (write.unsure || !here.clock.covers(write.dot)) continue;
    const bool is_there = here.elements.contains(integer(element));
    write.unsure = std::ranges::none_of(others, [&, dot = write.dot](const Copy& other) {
      return other.clock.covers(dot) && other.elements.contains(integer(element)) == is_there;
    });
  }
}

void SimServerring::input(std::size_t index, const Input& what) {
  Member& member = members_[index];
  what(*member.core);
  member.kept = member.core->kept();
  for (const serverring::Effect& effect : member.core->take_effects())
    if (member.core) perform(index, effect);
}

void SimServerring::input_later(std::size_t index, Duration after, Input what) {
  at(after, [this, index, life = members_[index].life, what = std::move(what)] {
    if (members_[index].core && members_[index].life == life) input(index, what);
  });
}

void SimServerring::tick(std::size_t index, std::uint32_t life) {
  Member& member = members_[index];
  if (member.is_down() || member.life != life) return;
  at(seconds(1), [this, index, life] { tick(index, life); });
  if (member.legacy) legacy_tick(member);
  else input(index, [](RingMember& ring) { ring.tick(); });
}

void SimServerring::perform(std::size_t from, const serverring::Effect& effect) {
  Member& member = members_[from];
  if (const auto* to = std::get_if<serverring::Send>(&effect)) send(from, to->node, to->message);
  else if (const auto* question = std::get_if<Ask>(&effect)) ask(from, question->node);
  else if (const auto* file = std::get_if<Keep>(&effect))
    member.file = file->content, member.has_file = !file->content.empty();
  else if (std::holds_alternative<Rest>(effect))
    input_later(from, milliseconds(10), [](RingMember& ring) { ring.rested(); });
  else if (std::holds_alternative<Merge>(effect))
    input_later(from, Duration(1), [this](RingMember& ring) {
      if (const auto merged = ring.merge_heard(); !merged) refused_ = merged.error();
    });
  else if (std::holds_alternative<Removed>(effect)) end(from, "ends: it was removed");
}

void SimServerring::ask(std::size_t from, const Term& node) {
  const std::size_t to = by_name_.at(node);
  const Duration there = delay();
  at(there, [this, from, to, life = members_[from].life] {
    if (members_[from].life != life || !members_[from].core || members_[to].is_down() ||
        !reaches(from, to))
      return;
    members_[from].watches.insert(to);
    input_later(from, delay(), [this, to](RingMember& ring) { ring.reached(members_[to].node); });
  });
}

void SimServerring::send(std::size_t from, const Term& node, const Term& message) {
  const std::size_t to = by_name_.at(node);
  ++messages_;
  if (!reaches(from, to)) return;
  Instant& last = last_arrival_[{from, to}];
  last = std::max(last + Duration(1), now_ + delay());
  at(last - now_, [this, from, to, message, connection = connection_[std::minmax(from, to)]] {
    Member& member = members_[to];
    if (member.is_down() || connection_[std::minmax(from, to)] != connection) return;
    if (member.legacy) {
      if (message.is_tagged("reconcile", 2)) legacy_take(to, message[1]);
      else refused_ = "the original got " + to_text(message, 200);
      return;
    }
    input(to, [&](RingMember& ring) {
      if (const auto taken = ring.received(message); !taken) refused_ = taken.error();
    });
  });
}

void SimServerring::cut(std::size_t a, std::size_t b) {
  cut_.insert(std::minmax(a, b));
  ++connection_[std::minmax(a, b)];
  for (const auto& [me, other] : {std::pair(a, b), std::pair(b, a)}) {
    if (members_[me].legacy) members_[me].legacy->up.erase(other);
    if (members_[me].watches.erase(other) > 0)
      input_later(me, delay(),
                  [node = members_[other].node](RingMember& ring) { ring.lost(node); });
  }
}

// ---- the original ------------------------------------------------------------------------------

void SimServerring::legacy_meet(std::size_t index, std::size_t other) {
  if (index != other && !members_[other].is_down() && reaches(index, other))
    members_[index].legacy->up.insert(other);
}

void SimServerring::legacy_take(std::size_t index, const Term& state) {
  Legacy& legacy = *members_[index].legacy;
  const Term before = crdt::value(legacy.nodes);
  legacy.nodes = crdt::merge(legacy.nodes, state.at("node_set"));
  legacy.payload = crdt::merge(legacy.payload, state.at("payload"));
  legacy.forced_down = crdt::merge(legacy.forced_down, state.at("forced_down"));
  const Term nodes = crdt::value(legacy.nodes);
  for (const Term& node : nodes.elements())
    if (std::ranges::find(before.elements(), node) == before.elements().end())
      legacy_meet(index, by_name_.at(node));
  legacy_meet(index, by_name_.at(state.at("from_node")[0]));
}

void SimServerring::legacy_tick(Member& member) {
  const Legacy& legacy = *member.legacy;
  if (legacy.up.empty()) return;
  const std::vector<std::size_t> up(legacy.up.begin(), legacy.up.end());
  send(by_name_.at(member.node), members_[random_.one_of(up)].node,
       tuple(atom("reconcile"), Term::map({{atom("node_set"), legacy.nodes},
                                           {atom("forced_down"), legacy.forced_down},
                                           {atom("payload"), legacy.payload},
                                           {atom("from_node"), list({member.node})}})));
}

// ---- writes and faults -------------------------------------------------------------------------

void SimServerring::write(std::size_t index) {
  Member& member = members_[index];
  if (member.is_down()) return;
  const Term held = elements_in(member.payload());
  const bool removes = !as_map_ && member.core && held.size() > 0 && random_.percent(30);
  const std::int64_t element = removes ? held[random_.below(held.size())].to_int64()
                                       : static_cast<std::int64_t>(writes_.size());
  const Term change = tuple(atom(removes ? "remove" : "add"), integer(element));
  const Term operation =
      !as_map_
          ? change
          : tuple(atom("update"),
                  list({tuple(atom("update"), atom("s"), change, crdt::set()),
                        tuple(atom("update"), atom("c"), atom("increment"), crdt::counter())}));
  if (member.legacy)
    member.legacy->payload = crdt::update(member.legacy->payload, operation, {member.node}).value();
  else
    input(index, [&](RingMember& ring) {
      if (const auto updated = ring.update(operation, {}); !updated) refused_ = updated.error();
    });
  Write& write = writes_[element];
  write.removed = removes;
  if (removes) return;
  const Term actor = member.legacy ? member.node : member.kept.actor;
  write.dot = tuple(actor, integer(Vclock(member.payload().at("vclock")).event_of(actor)));
}

void SimServerring::fault() {
  const std::size_t index = random_.below(members_.size()), other = random_.below(members_.size());
  Member& member = members_[index];
  const std::uint64_t kind = random_.below(10);
  if (kind < 3 && index != other) return cut(index, other);
  if (kind < 5) return cut_.clear();
  if (member.legacy) return;
  if (!member.core) return start(index, true);
  if (kind < 7) {
    end(index, "ends");
    if (random_.percent(20)) member.has_file = false;
    if (random_.percent(50)) start(index, false);
  } else if (kind == 7 && index != other) {
    note(short_name(member.name) + " removes " + short_name(members_[other].name));
    if (!members_[other].legacy)
      input(index, [&](RingMember& ring) { ring.del_node(members_[other].node); });
  } else if (kind == 8) {
    input(index, [&](RingMember& ring) { ring.add_node(members_[other].node); });
  }
}

void SimServerring::live_with_faults() {
  for (int step = 0; step < 60; ++step) {
    if (random_.percent(40)) fault();
    for (std::uint64_t i = random_.below(6); i > 0; --i) write(random_.below(members_.size()));
    pass(random_.between(milliseconds(1), seconds(1)));
  }
  note("the faults end");
  cut_.clear();
  // Who was removed finds out and ends, also one that was down meanwhile, or when rings meet of
  // which one had removed it. Then it is added again.
  for (int i = 0; i < 3; ++i) {
    pass(seconds(20));
    for (std::size_t each = 0; each < members_.size(); ++each)
      if (members_[each].is_down()) start(each, true);
    for (const Member& member : members_)
      input(0, [&](RingMember& ring) { ring.add_node(member.node); });
  }
  pass(seconds(10));
}

// After a time in which each was alone and wrote.
void SimServerring::meet_again() {
  for (std::size_t a = 0; a < members_.size(); ++a)
    for (std::size_t b = a + 1; b < members_.size(); ++b) cut(a, b);
  pass(seconds(10));
  for (std::size_t i = 0; i < 5 * members_.size(); ++i) write(i % members_.size());
  cut_.clear();
  note("all meet again");
}

// ---- time --------------------------------------------------------------------------------------

void SimServerring::pass(Duration by) {
  const Instant end = now_ + by;
  while (!events_.empty() && events_.next_time() <= end) {
    now_ = std::max(now_, events_.next_time());
    events_.take()();
  }
  now_ = end;
}

void SimServerring::note(const std::string& text) const {
  if (options_.trace) options_.trace(stamp(now_) + " " + text);
}

// ---- checkers ----------------------------------------------------------------------------------

std::optional<std::string> SimServerring::disagreement() const {
  for (const Member& member : members_)
    if (member.is_down()) return short_name(member.name) + " is down";
  const Term expected = crdt::value(members_[0].payload());
  for (const Member& member : members_) {
    if (!(crdt::value(member.payload()) == expected))
      return short_name(member.name) + " has " + to_text(crdt::value(member.payload()), 300) +
             ", n1 " + to_text(expected, 300);
    if (member.core && member.core->up().size() != members_.size())
      return short_name(member.name) + " counts " + std::to_string(member.core->up().size()) +
             " members up";
  }
  return std::nullopt;
}

std::optional<std::string> SimServerring::lost_write() const {
  const Term& payload = members_[0].payload();
  const Term held = elements_in(payload);
  for (const auto& [element, write] : writes_) {
    const bool is_there = std::ranges::count(held.elements(), integer(element)) > 0;
    if (!write.unsure && is_there == write.removed)
      return "write " + std::to_string(element) + (is_there ? " is back" : " is lost");
  }
  if (as_map_ && held.size() > 0 &&
      !(crdt::value(payload)[0][1] == integer(static_cast<std::int64_t>(held.size()))))
    return "the counter is " + to_text(crdt::value(payload)[0][1]) + ", of " +
           std::to_string(held.size()) + " writes";
  return std::nullopt;
}

}  // namespace supervisorring::sim
