// The judge: random lives of two to five members, with crashes, lost and old disks, cut links, and
// members that are removed and come back.
//
// It knows of each member which changes it has really worked in, its ghost. At every step the
// entries have to be what follows from them. At the end all members agree, no acknowledged change
// is lost that a member with its disk had, and clocks have no more lives than the entries need.
//
// REPLICA_LIVES=5000 runs so many, REPLICA_SEED=7 one alone. replica_mutants runs this file with
// one rule left out after the other (storage/spec_map/mutation.h): each has to be reported.
#include <gtest/gtest.h>

#include <algorithm>
#include <cstdlib>
#include <deque>
#include <memory>
#include <random>
#include <set>

#include "storage/spec_map/mutation.h"
#include "storage/spec_map/replica.h"

namespace supervisorring::replica {

#ifdef SUPERVISORRING_MUTANTS
Rule rule_left_out = Rule::none;
#endif

namespace {

const bool kTrace = std::getenv("REPLICA_TRACE") != nullptr;

struct Bug : std::runtime_error {
  using std::runtime_error::runtime_error;
};
using Ghost = std::set<Dot>;
struct TermLess {
  bool operator()(const Term& a, const Term& b) const { return compare_exact(a, b) < 0; }
};

struct Disk {
  std::map<Term, Term, TermLess> rows;
  Ghost ghost;
};

struct Node {
  std::unique_ptr<Replica> map;
  std::int64_t life = 0;
  std::uint64_t fills = 0;
  bool faulty = false;  // it had an old disk, or was taken out of the ring
  Ghost ghost;
  Rounds rounds;
  std::set<int> view;  // the ring, as this member knows it
  std::map<int, int> session;
  std::map<std::int64_t, Dot> written;  // by the numbers of write()
  std::int64_t acknowledged = 0;
  std::deque<std::pair<Store, Ghost>> unsaved;
  std::vector<Disk> disks;  // all there ever were; the last one is the present one
};

struct Message {
  enum { up, down, term } what;
  int session;
  Term body;
  std::shared_ptr<const Ghost> ghost;  // of the sender
};

class World {
 public:
  explicit World(std::uint64_t seed) : random_(seed), nodes_(std::array{2, 3, 3, 4, 5}[below(5)]) {
    for (int x = 0; x < size(); ++x) ring_.insert(x);
    for (int x = 0; x < size(); ++x) {
      start(x, 0);
      nodes_[x].faulty = false;
    }
    link_all();
  }

  void live(int steps) {
    const bool calm = below(10) < 3, slow = below(2) == 0;
    for (int step = 0; step < steps; ++step) {
      const std::size_t dice = below(1000);
      const int x = static_cast<int>(below(nodes_.size())),
                y = static_cast<int>(below(nodes_.size()));
      const bool up = nodes_[x].map != nullptr;
      if (dice < 600) {
        for (int i = 0; i < (slow ? 1 : 4); ++i) deliver_one();
      } else if (dice < 730) {
        if (up) write(x);
      } else if (dice < 800) {
        if (up) save(x);
      } else if (dice < 860) {
        if (up) input(x, [](Replica& map) { map.tick(); });
      } else if (dice < 880) {
        cut(x, y);
      } else if (dice < 915) {
        link(x, y);
      } else if (dice < 930) {
        if (up && !calm) crash(x);
      } else if (dice < 960) {
        if (!up) restart(x);
      } else if (dice < 968) {
        change_ring(x);
      } else if (dice < 972) {
        quiet_moment();
      } else if (up) {
        learn_ring(x);
      }
      if (below(10) == 0) check(x);
    }
  }

  void converge() {
    for (int round = 0; round < 60; ++round) {
      for (int x = 0; x < size(); ++x) {
        ring_.insert(x);
        if (!nodes_[x].map) start(x, nodes_[x].disks.size());
      }
      meet();
      if (agree()) return check_end();
      tick();
    }
    std::string text = "no agreement:";
    for (const Node& node : nodes_)
      text += "\n  " + to_text(replica::to_term(SayClock{node.map->map().standing(node.life)}));
    throw Bug(text);
  }

  std::map<std::string, int> count;

 private:
  // Everybody who is up hears everybody, and writes all down.
  void meet() {
    for (int x = 0; x < size(); ++x)
      if (nodes_[x].map) learn_ring(x);
    link_all();
    for (int i = 0; deliver_one(); ++i)
      if (i > 100'000) throw Bug("never quiet");
    for (int x = 0; x < size(); ++x)
      while (nodes_[x].map && !nodes_[x].unsaved.empty()) save(x);
    while (deliver_one()) {}
    if (ring_.size() == nodes_.size() &&
        std::ranges::all_of(nodes_, [](Node& node) { return node.map && node.map->up_to_date(); }))
      for (Node& node : nodes_) node.faulty = false;
  }
  void tick() {
    for (int x = 0; x < size(); ++x)
      if (nodes_[x].map) input(x, [](Replica& map) { map.tick(); });
  }
  // Long enough to forget lives, or to begin with it.
  void quiet_moment() {
    for (std::size_t ticks = 1 + below(6); ticks > 0; --ticks) meet(), tick();
  }

  int size() const { return static_cast<int>(nodes_.size()); }
  std::size_t below(std::size_t limit) { return random_() % limit; }
  static Term name(int x) { return atom(std::string(1, static_cast<char>('a' + x))); }
  static int number_of(const Term& name) { return name.atom_name()[0] - 'a'; }

  // ---- members and their disks ----
  // With the disk of the number-th save; 0: an empty one.
  void start(int x, std::size_t disk) {
    Node& node = nodes_[x];
    node.faulty = node.faulty || disk < node.disks.size() || disk == 0;
    node.disks.resize(disk);
    node.map = std::make_unique<Replica>(
        name(x), 2, [this] { return random_(); }, Limits{60, 6, 1 << 20});
    std::vector<Row> rows;
    Ghost ghost;
    if (disk > 0) {
      for (const auto& [key, value] : node.disks.back().rows) rows.push_back({key, value});
      ghost = node.disks.back().ghost;
    }
    if (const auto started = node.map->start(rows); !started) throw Bug(started.error());
    node.written.clear();
    node.acknowledged = 0;
    node.fills = 0;
    node.life = node.map->life();
    become(x, std::move(ghost));
    if (disk == 0) node.view = ring_;
    node.view.insert(x);
    input(x, [&](Replica& map) { map.members(view(x)); });
  }
  void restart(int x) {
    const std::size_t dice = below(100), disks = nodes_[x].disks.size();
    ++count[dice < 15 ? "lost disks" : dice < 25 ? "old disks" : "restarts"];
    start(x, dice < 15 ? 0 : dice < 25 ? below(disks + 1) : disks);
    for (int y = 0; y < size(); ++y)
      if (below(10) < 8) link(x, y);
  }
  void crash(int x) {
    for (int y = 0; y < size(); ++y) cut(x, y);
    for (int y = 0; y < size(); ++y) queues_[{y, x}].clear();
    nodes_[x].map.reset();
    nodes_[x].unsaved.clear();
    nodes_[x].session.clear();
  }
  // Some of what is to be stored, in its order.
  void save(int x) {
    Node& node = nodes_[x];
    if (node.unsaved.empty()) return;
    Disk disk = node.disks.empty() ? Disk() : node.disks.back();
    std::int64_t number = 0;
    for (std::size_t some = 1 + below(2 * node.unsaved.size()); some > 0 && !node.unsaved.empty();
         --some) {
      const auto& [store, ghost] = node.unsaved.front();
      for (const auto& [key, value] : store.rows) {
        if (value) disk.rows.insert_or_assign(key, *value);
        else disk.rows.erase(key);
      }
      disk.ghost = ghost;
      number = store.number;
      node.unsaved.pop_front();
    }
    for (const Dot& dot : disk.ghost) on_disk_[dot].insert(x);
    node.disks.push_back(std::move(disk));
    input(x, [&](Replica& map) { map.persisted(number); });
  }

  // ---- the ring ----
  std::vector<Term> view(int x) const {
    std::vector<Term> names;
    for (const int y : nodes_[x].view) names.push_back(name(y));
    return names;
  }
  void change_ring(int x) {
    ++count["changes of the ring"];
    if (ring_.insert(x).second) return;
    if (ring_.size() == 1) return;
    ring_.erase(x);
    gone_.insert(x);
    nodes_[x].faulty = true;
  }
  void learn_ring(int x) {
    nodes_[x].view = ring_;
    if (ring_.contains(x)) return input(x, [&](Replica& map) { map.members(view(x)); });
    crash(x);  // it was removed, and ends; its disk may stay
  }

  // ---- links ----
  void link_all() {
    for (int x = 0; x < size(); ++x)
      for (int y = 0; y < x; ++y) link(x, y);
  }
  void link(int x, int y) {
    if (x == y || linked_[{x, y}] != 0 || !nodes_[x].map || !nodes_[y].map) return;
    linked_[{x, y}] = linked_[{y, x}] = ++sessions_;
    queues_[{x, y}].push_back({Message::up, sessions_, {}, {}});
    queues_[{y, x}].push_back({Message::up, sessions_, {}, {}});
  }
  void cut(int x, int y) {
    if (x == y || linked_[{x, y}] == 0) return;
    const int session = std::exchange(linked_[{x, y}], 0);
    linked_[{y, x}] = 0;
    for (auto* queue : {&queues_[{x, y}], &queues_[{y, x}]}) {
      if (below(2) == 0) queue->resize(below(queue->size() + 1));
      queue->push_back({Message::down, session, {}, {}});
    }
  }
  void send(int from, int to, const Term& body) {
    const int session = nodes_[from].session[to];
    if (session == 0 || linked_[{from, to}] != session) return;
    const bool last = body.is_tagged("last", 4);
    queues_[{from, to}].push_back(
        {Message::term, session, body,
         last ? std::make_shared<const Ghost>(nodes_[from].ghost) : nullptr});
  }
  bool deliver_one() {
    std::vector<std::pair<int, int>> full;
    for (const auto& [link, queue] : queues_)
      if (!queue.empty()) full.push_back(link);
    if (full.empty()) return false;
    const auto [from, to] = full[below(full.size())];
    const Message message = std::move(queues_[{from, to}].front());
    queues_[{from, to}].pop_front();
    Node& node = nodes_[to];
    if (!node.map) return true;
    if (kTrace)
      std::cout << to_text(name(from)) << " -> " << to_text(name(to)) << " " << message.what << " "
                << to_text(message.body) << "\n";
    int& session = node.session[from];
    if (message.what == Message::up && linked_[{from, to}] == message.session) {
      session = message.session;
      input(to, [&](Replica& map) { map.connected(name(from)); });
    } else if (message.what == Message::down && session != 0 && session <= message.session) {
      session = 0;
      input(to, [&](Replica& map) { map.disconnected(name(from)); });
    } else if (message.what == Message::term && session == message.session) {
      input(
          to,
          [&](Replica& map) {
            if (const auto taken = map.received(name(from), message.body); !taken)
              throw Bug("refused: " + taken.error());
          },
          message.ghost.get());
    }
    return true;
  }

  // ---- inputs and effects ----
  template <class Do>
  void input(int x, Do what, const Ghost* senders = nullptr) {
    Node& node = nodes_[x];
    if (kTrace && nodes_[x].map)
      std::cout << to_text(name(x)) << " "
                << to_text(replica::to_term(SayClock{node.map->map().standing(node.map->life())}))
                << "\n";
    what(*node.map);
    const Effects effects = node.map->take_effects();
    bool anew = false;
    for (const Effect& effect : effects) {
      if (const auto* send = std::get_if<Send>(&effect)) note_changes(send->message);
      anew = anew || std::holds_alternative<StartedAnew>(effect);
    }
    work_in(x, anew, senders);
    for (const Effect& effect : effects) {
      if (const auto* store = std::get_if<Store>(&effect))
        node.unsaved.emplace_back(*store, node.ghost);
      if (const auto* sent = std::get_if<Send>(&effect))
        send(x, number_of(sent->member), sent->message);
      if (const auto* acknowledged = std::get_if<Acknowledged>(&effect)) note(x, *acknowledged);
    }
    if (senders) check(x);
  }
  void write(int x) {
    const Term key = integer(static_cast<std::int64_t>(below(5)));
    const auto value = below(10) < 6 ? std::optional(integer(++writes_)) : std::nullopt;
    Change change{{}, key, {}, value};
    Node& node = nodes_[x];
    for (const Version& version : node.map->find(key)) change.kills.push_back(version.dot);
    input(x, [&](Replica& map) {
      const auto number = map.write(key, value);
      if (!number) throw Bug(number.error());
      if (*number == 0) return;
      change.dot = {map.life(), map.map().life(map.life()).number};
      if (!changes_.emplace(change.dot, change).second && !left_out(Rule::new_life))
        throw Bug("a number is used twice");
      node.written[*number] = change.dot;
      ++count["writes"];
    });
  }
  // Changes that a member has made by itself.
  void note_changes(const Term& term) {
    if (!term.is_tagged("changes", 2)) return;
    const auto message = read_message(term);
    for (const Change& change : std::get<Changes>(*message).changes)
      changes_.emplace(change.dot, change);
  }

  // ---- ghosts ----
  void become(int x, Ghost ghost) {
    for (const Dot& dot : nodes_[x].ghost)
      if (!ghost.contains(dot)) holders_[dot].erase(x);
    for (const Dot& dot : ghost) holders_[dot].insert(x), ever_[dot].insert(x);
    nodes_[x].ghost = std::move(ghost);
  }
  void work_in(int x, bool anew, const Ghost* senders) {
    Node& node = nodes_[x];
    const bool fill = node.fills != node.map->fills();
    if (anew && !node.faulty) throw Bug("started anew without a reason");
    if (anew || fill) {
      Ghost ghost = *senders;
      if (!anew) ghost.insert(node.ghost.begin(), node.ghost.end());
      become(x, std::move(ghost));
      ++count[anew ? "started anew" : "fills"];
    }
    node.life = node.map->life();
    node.fills = node.map->fills();
    if (const Rounds& rounds = node.map->map().rounds(); rounds != node.rounds) {
      if (rounds.marked != node.rounds.marked) ++count["rounds marked"];
      if (rounds.forgotten != node.rounds.forgotten) ++count["rounds forgotten"];
      node.rounds = rounds;
    }
    for (const auto& [life, known] : node.map->map().lives())
      for (std::int64_t number = known.number; number > 0; --number) {
        if (!node.ghost.insert({life, number}).second) break;
        holders_[{life, number}].insert(x);
        ever_[{life, number}].insert(x);
      }
  }
  void note(int x, const Acknowledged& acknowledged) {
    Node& node = nodes_[x];
    auto& who = acknowledged.on_disk ? on_disk_ : ever_;
    for (const auto& [number, dot] : node.written) {
      if (number > acknowledged.up_to) break;
      if (dot.life != node.life) continue;
      if (who[dot].size() < acknowledged.members) throw Bug("acknowledged by nobody");
      if (acknowledged_.insert(dot).second) ++count["acknowledged"];
    }
  }
  // The entries follow from the changes that were worked in.
  void check(int x) const {
    const Node& node = nodes_[x];
    if (!node.map) return;
    Ghost killed;
    for (const Dot& dot : node.ghost) {
      const auto change = changes_.find(dot);
      if (change == changes_.end()) throw Bug("a change that nobody made");
      killed.insert(change->second.kills.begin(), change->second.kills.end());
    }
    std::size_t values = 0, present = 0;
    for (const Dot& dot : node.ghost) {
      const Change& change = changes_.at(dot);
      if (!change.value || killed.contains(dot)) continue;
      ++values;
      const Versions& versions = node.map->find(change.key);
      if (std::ranges::find(versions, Version{dot, *change.value}) == versions.end())
        throw Bug("an entry is missing: " + to_text(name(x)) + " " +
                  to_text(replica::to_term(change)));
    }
    for (const auto& [key, versions] : node.map->entries()) present += versions.size();
    if (present != values) throw Bug("an entry that was removed is there: " + to_text(name(x)));
  }
  bool agree() const {
    std::set<std::int64_t> needed;
    for (const Node& node : nodes_) needed.insert(node.life);
    for (const auto& [key, versions] : nodes_[0].map->entries())
      for (const Version& version : versions) needed.insert(version.dot.life);
    return std::ranges::all_of(nodes_, [&](const Node& node) {
      return node.map->map().hash() == nodes_[0].map->map().hash() && node.map->up_to_date() &&
             std::ranges::all_of(node.map->map().lives(),
                                 [&](const auto& life) { return needed.contains(life.first); });
    });
  }
  void check_end() {
    for (int x = 0; x < size(); ++x) {
      check(x);
      for (const auto& [key, versions] : nodes_[0].map->entries())
        if (nodes_[x].map->find(key) != versions) throw Bug("equal clocks, other entries");
    }
    for (const Dot& dot : acknowledged_)
      for (const int x : holders_[dot])
        if (!nodes_[0].ghost.contains(dot) && !gone_.contains(x))
          throw Bug("an acknowledged change is lost");
  }

  std::mt19937_64 random_;
  std::vector<Node> nodes_;
  std::set<int> ring_, gone_;
  std::map<std::pair<int, int>, int> linked_;
  std::map<std::pair<int, int>, std::deque<Message>> queues_;
  int sessions_ = 0, writes_ = 0;
  std::map<Dot, Change> changes_;
  std::map<Dot, std::set<int>> holders_, ever_, on_disk_;
  std::set<Dot> acknowledged_;
};

std::string judge(std::uint64_t seed, std::map<std::string, int>& count) {
  World world(seed);
  std::string bug;
  try {
    world.live(500);
    world.converge();
  } catch (const Bug& found) { bug = found.what(); }
  for (const auto& [what, times] : world.count) count[what] += times;
  return bug;
}

std::uint64_t from_environment(const char* name, std::uint64_t otherwise) {
  const char* value = std::getenv(name);
  return value == nullptr ? otherwise : std::strtoull(value, nullptr, 10);
}

TEST(ReplicaLives, NothingAcknowledgedIsLostAndNothingRemovedComesBack) {
  const std::uint64_t seed = from_environment("REPLICA_SEED", 0);
  const std::uint64_t lives = seed != 0 ? 1 : from_environment("REPLICA_LIVES", 300);
  std::map<std::string, int> count;
  std::map<std::string, std::vector<std::uint64_t>> bugs;
  for (std::uint64_t life = seed != 0 ? seed : 1, i = 0; i < lives; ++i, ++life)
    if (const std::string bug = judge(life, count); !bug.empty())
      bugs[seed != 0 ? bug : bug.substr(0, bug.find(':'))].push_back(life);
  for (const auto& [bug, seeds] : bugs)
    ADD_FAILURE() << seeds.size() << " of " << lives << ": " << bug
                  << ", first with REPLICA_SEED=" << seeds[0];
  for (const auto& [what, times] : count) std::cout << "  " << times << " " << what << "\n";
}

#ifdef SUPERVISORRING_MUTANTS
class ReplicaMutants : public testing::TestWithParam<Rule> {};

TEST_P(ReplicaMutants, ARuleThatIsLeftOutIsReported) {
  rule_left_out = GetParam();
  std::map<std::string, int> count;
  const std::uint64_t most = from_environment("REPLICA_LIVES", 2'000);
  std::string bug;
  std::uint64_t seed = 0;
  while (bug.empty() && seed < most) bug = judge(++seed, count);
  rule_left_out = Rule::none;
  EXPECT_NE(bug, "") << "not seen in " << most << " lives";
  std::cout << "  life " << seed << ": " << bug.substr(0, bug.find('\n')) << "\n";
}

INSTANTIATE_TEST_SUITE_P(All, ReplicaMutants,
                         testing::Values(Rule::new_life, Rule::order, Rule::kills, Rule::at_once,
                                         Rule::clock_of_end, Rule::changed_again,
                                         Rule::missed_rounds, Rule::all_members, Rule::from_disk,
                                         Rule::two_rounds));
#endif

}  // namespace
}  // namespace supervisorring::replica
