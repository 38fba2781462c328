// Members that agree on views, over connections that keep the order of messages.
#pragma once

#include <algorithm>
#include <deque>

#include "cluster/views/views.h"
#include "term_test_kit.h"

namespace supervisorring::views_test {

using test::T;
using Phase = Views::Phase;

// A member's name is one letter, and a set of members is a string.
inline Term name_of(char letter) { return atom(std::string(1, letter)); }
inline NodeSet set_of(std::string_view letters) {
  NodeSet set;
  for (const char letter : letters) set.insert(name_of(letter));
  return set;
}
inline std::string letters_of(const NodeSet& set) {
  std::string letters;
  for (const Term& node : set) letters += node.atom_name();
  return letters;
}

// Checks the invariants of views.h on every effect.
class ViewMembers {
 protected:
  struct Member {
    std::optional<ClusterIdentity> identity;
    std::optional<Views> core;
    bool is_in_production = false;
    views::Surroundings around;
    Bytes file;
    DirectoryId directory = DirectoryId::unknown;
    ViewRecord stored;
    std::vector<View> installed;
    std::vector<std::string> warnings;
    std::set<int> writes;  // its replica, which a restart loses
    int times_fenced = 0, times_stored = 0;
    bool catches_up = true;
  };
  using Link = std::pair<char, char>;

  Member& at(char name) { return members[name]; }
  Views& core(char name) { return *at(name).core; }
  ClusterIdentity& identity(char name) { return *at(name).identity; }
  std::string view_at(char name) {
    return core(name).view() ? letters_of(core(name).view()->nodes()) : "none";
  }
  std::string voters_at(char name) { return letters_of(identity(name).voters().current); }
  bool warned(char name, const char* text) {
    return std::ranges::any_of(at(name).warnings,
                               [&](const auto& each) { return each.find(text) != each.npos; });
  }
  bool refused(char name, const char* text) {
    return core(name).refusal().find(text) != std::string::npos;
  }

  void boot(char name) {
    Member& m = at(name);
    for (auto& [other, each] : members) disconnect(name, other);
    m.stored = m.file.empty() ? ViewRecord{} : read_view_file(m.file).value();
    if (m.directory == DirectoryId::unknown) m.directory = DirectoryId{++last_ring};
    m.identity.emplace(
        ClusterIdentity::Environment{
            .self = name_of(name), .founds_itself = !m.is_in_production, .directory = m.directory},
        quorum ? PartitionPolicy::quorum : PartitionPolicy::keep_all, m.stored);
    m.identity->start({.fresh_replica = ReplicaId{++last_ring}});
    m.core.emplace(name_of(name), *m.identity).start(std::nullopt);
    m.around = {
        .takes_part = true, .up = {name_of(name)}, .nodes = set_of(ring), .new_ring = last_ring};
    m.writes.clear();
  }
  void wipe(char name) {
    at(name).file.clear();
    at(name).installed.clear();
    boot(name);
  }
  void observe(char name) {
    at(name).around.electorate = electorate;
    core(name).observe(at(name).around);
    perform(name);
  }
  void bootstrap(char name) {
    EXPECT_EQ(identity(name).order_founding(ClusterIdentity::KnowsVoter::no).value(), true);
    perform(name);
    observe(name);
    settle();
  }
  // Without a count, the member stops the supervisor.
  void run_supervisor(char name, const std::string& supervisor, std::optional<unsigned> count = 1) {
    std::vector<RingWeight>& weights = at(name).around.weights;
    std::erase_if(weights, [&](const RingWeight& each) { return each.name() == supervisor; });
    if (count) weights.push_back({atom(supervisor), *count});
    std::ranges::sort(weights, {}, &RingWeight::name);
    observe(name);
  }
  void announce(std::string_view names, Electorate::Kind kind) {
    for (const char name : names) electorate.set(name_of(name), {kind});
  }
  void disconnect(char one, char other) {
    for (const auto& [from, to] : {Link{one, other}, Link{other, one}}) {
      links.erase({from, to});
      at(from).around.reachable.erase(name_of(to));
    }
  }
  void connect(char one, char other) {
    if (one == other || !links.try_emplace({one, other}).second) return;
    links.try_emplace({other, one});
    for (const auto& [from, to] : {Link{one, other}, Link{other, one}}) {
      at(from).around.reachable.insert(name_of(to));
      core(from).reconnected(name_of(to));
      perform(from);
    }
  }
  // These members reach each other, and nobody else. Gossip tells only them.
  void isolate(std::string_view side) {
    for (const char one : side)
      for (auto& [other, m] : members)
        if (side.find(other) == side.npos) disconnect(one, other);
        else connect(one, other);
    for (const char one : side) {
      at(one).around.up = set_of(side);
      at(one).around.nodes = set_of(ring);
    }
    NodeSet removed;
    for (const auto& [name, m] : members)
      if (ring.find(name) == std::string::npos) removed.insert(name_of(name));
    for (const char one : side) {
      at(one).around.removed = removed;
      observe(one);
    }
  }
  void form(std::string_view side) {
    isolate(side);
    settle();
  }
  void found(std::string_view names) {
    ring = names;
    for (const char name : names) boot(name);
    form(names);
  }

  void perform(char name) {
    Member& m = at(name);
    for (const ClusterIdentity::Effect& effect : m.identity->take_effects()) {
      if (const auto* const change = std::get_if<ClusterIdentity::Change>(&effect))
        m.core->identity_changed(*change);
      if (const auto* const persist = std::get_if<ClusterIdentity::Persist>(&effect)) {
        m.file = write_view_file(m.stored = persist->record);
        ++m.times_stored;
      }
    }
    m.identity->observe(m.core->progress());

    EXPECT_EQ(m.identity->check_invariants(), std::nullopt) << name;
    EXPECT_EQ(m.core->check_invariants(), std::nullopt) << name;
    for (const views::Effect& effect : m.core->take_effects())
      std::visit([&](const auto& each) { perform(name, m, each); }, effect);
  }
  void perform(char name, Member& m, const views::Send& send) {
    if (send.message.is_tagged("promise", 3)) {
      EXPECT_LE(read_view_number(send.message[1]), m.stored.reserved) << name;
    }
    if (send.message.is_tagged("installed", 2)) {
      EXPECT_LE(read_view_number(send.message[1]), m.stored.reserved) << name;
      if (quorum) { EXPECT_EQ(read_view_number(send.message[1]), m.stored.installed) << name; }
    }
    sent.push_back(send.message);
    const auto link = links.find({name, send.node.atom_name()[0]});
    if (link != links.end()) link->second.push_back(send.message);
  }
  void perform(char name, Member& m, const views::Installed& installed) {
    const View& view = *m.core->view();
    if (!m.installed.empty()) { EXPECT_LT(m.installed.back().number, view.number) << name; }
    EXPECT_EQ(view.number, m.core->promised());
    if (quorum) { EXPECT_TRUE(view.voters.has_quorum(view.nodes())) << to_text(to_term(view)); }
    if (installed.scope) expect_amendment(m.installed.back(), view, *installed.scope);
    m.installed.push_back(view);
    m.times_fenced += installed.fenced;
  }
  static void expect_amendment(const View& before, const View& view, const SupervisorSet& scope) {
    ASSERT_EQ(before.nodes(), view.nodes());
    for (const auto& [node, since, weights] : view.members) {
      EXPECT_EQ(since, before.find(node)->since);
      for (const Term& changed : differences(weights, before.find(node)->weights))
        EXPECT_TRUE(scope.contains(changed));
    }
  }
  void perform(char, Member&, const views::Remove&) {}
  void perform(char, Member& m, const views::Warn& warn) { m.warnings.push_back(warn.text); }

  bool deliver(Link link) {
    const auto queue = links.find(link);
    if (queue == links.end() || queue->second.empty() || stalled.contains(link.second))
      return false;
    const Term message = queue->second.front();
    queue->second.pop_front();
    tell(link.first, link.second, message);
    return true;
  }
  void tell(char from, char to, const Term& message) {
    const auto taken = core(to).received(name_of(from), message);
    EXPECT_TRUE(taken) << taken.error();
    perform(to);
  }
  // The replicas can catch up only with members that are connected.
  bool catch_up(char name) {
    if (core(name).phase() != Phase::catching_up || !at(name).catches_up) return false;
    const std::string others = view_at(name);
    for (const char other : others)
      if (other != name && (!links.contains({other, name}) || !core(other).view())) return false;
    for (const char other : others) at(name).writes.merge(std::set(at(other).writes));
    core(name).caught_up();
    if (core(name).phase() == Views::Phase::active && !slow_disks.contains(name))
      core(name).synced();
    perform(name);
    return true;
  }
  void settle() {
    for (int rounds = 0; rounds < 1000; ++rounds) {
      bool busy = false;
      for (auto& [link, queue] : links) busy = deliver(link) || busy;
      for (auto& [name, m] : members) busy = catch_up(name) || busy;
      if (!busy) return;
    }
    ADD_FAILURE() << "never idle";
  }
  void tick(char name) {
    if (core(name).needs_tick() && !stalled.contains(name)) {
      core(name).tick();
      perform(name);
    }
  }
  void ticks(int count) {
    for (int i = 0; i < count; ++i) {
      for (auto& [name, m] : members) tick(name);
      settle();
    }
  }
  void expect_active(const std::string& side) {
    for (const char name : side) {
      ASSERT_EQ(core(name).phase(), Phase::active) << name;
      EXPECT_EQ(view_at(name), side) << name;
      EXPECT_EQ(to_term(*core(name).view()), to_term(*core(side[0]).view())) << name;
      EXPECT_FALSE(core(name).needs_tick()) << name;
      const std::vector<RingWeight>& weights = at(name).around.weights;
      EXPECT_EQ(to_term(core(name).view()->find(name_of(name))->weights), to_term(weights)) << name;
      for (const RingWeight& each : weights)
        EXPECT_EQ(core(name).number_for(each.supervisor),
                  core(side[0]).number_for(each.supervisor));
    }
  }

  bool quorum = true;
  std::string ring;  // all members, by gossip
  std::vector<Term> sent;
  Electorate electorate;
  std::int64_t last_ring = 0;
  std::map<char, Member> members;
  std::map<Link, std::deque<Term>> links;
  std::set<char> stalled, slow_disks;
};

}  // namespace supervisorring::views_test
