// RingCluster: whole nodes with 'Elixir.NanoRing' on a SimNetwork. Some can be legacy members
// (sim_legacy.h).
#pragma once

#include <gtest/gtest.h>

#include <algorithm>

#include "cluster/member/nano_ring.h"
#include "ring_test_kit.h"
#include "sim_legacy.h"
#include "sim_network.h"

namespace supervisorring::ring_test {

class RingCluster : public ::testing::Test {
 protected:
  static inline const std::string kA = "a@h1", kB = "b@h2", kC = "c@h3", kD = "d@h4";

  struct Member {
    std::unique_ptr<RingView> view;
    std::unique_ptr<NanoRing> ring;
    RingChange legacy;  // what a legacy member sees
  };

  // Starts a member with the ring files that it left. `join`: names with a blank between them.
  void start(const std::string& name, const std::string& join = "", NanoRingHooks hooks = {},
             std::optional<HashFormat> format = {}) {
    MembershipConfig config;
    config.self = atom(name);
    std::istringstream names(join);
    for (std::string one; names >> one;) config.join.push_back(atom(one));
    config.looks_up = looks_up;
    config.format = format;
    config.forget_after = forget_after;
    if (forget_after) hooks.all_ours = [this] { return all_ours; };
    auto& files = net.files(name);
    if (files.contains(kRingFileName)) config.ring_file = *read_ring_file(files[kRingFileName]);
    if (files.contains(kRingFactsFileName))
      config.facts = *read_ring_facts(files[kRingFactsFileName]);
    Member& member = members[name];
    member = Member();
    member.view = std::make_unique<RingView>(atom(name));
    member.ring = std::make_unique<NanoRing>(std::move(config), *member.view, std::move(hooks));
    member.ring->add_to(net.add_node(name));
    net.start(name);
  }
  void start_legacy(const std::string& name, HashFormat format = HashFormat::minor_version_1) {
    RingChange* const view = &members[name].legacy;
    sim::make_legacy(net.add_node(name), {.supervisor = "sup", .view = view, .format = format});
    net.start(name);
  }
  // Starts these members as one ring, and waits until it is settled.
  void start_ring(const std::vector<std::string>& names) {
    for (const auto& name : names)
      start(name, name == names[0] ? "" : names[0]), net.advance(std::chrono::milliseconds(50));
    ASSERT_TRUE(agree(names, milliseconds(500))) << state();
  }
  void cast(const std::string& to, const Term& message) {
    net.run(to, [message](ProcessContext& context) { context.send(atom(kNanoRingName), message); });
  }
  void leave(const std::string& name, Membership::Forget forget = Membership::Forget::no) {
    net.run(name, [this, name, forget](ProcessContext& context) {
      const bool forgets = forget == Membership::Forget::yes;
      members[name].ring->leave(context, forgets ? LeaveCause::forget : LeaveCause::stop);
    });
  }

  // What its --join dns: names, as start() has `join`.
  void looked_up(const std::string& name, const std::string& found) {
    std::vector<Term> nodes;
    std::istringstream names(found);
    for (std::string one; names >> one;) nodes.push_back(atom(one));
    net.run(name, [this, name, nodes](ProcessContext& context) {
      members[name].ring->looked_up(context, nodes);
    });
  }

  std::string up(const std::string& name) const {
    const Member& member = members.at(name);
    return text(member.view ? member.view->up() : member.legacy.new_up);
  }
  bool settled(const std::string& name) const { return members.at(name).view->settled(); }
  // Whether `names` count exactly themselves up, and are settled, within `time`.
  bool agree(std::vector<std::string> names, Duration time) {
    std::sort(names.begin(), names.end());
    std::string expected;
    for (const auto& name : names) expected += (expected.empty() ? "" : " ") + name;
    return net.run_until(
        [&] {
          return std::all_of(names.begin(), names.end(), [&](const auto& name) {
            return up(name) == expected &&
                   (!members.at(name).view || members.at(name).view->settled());
          });
        },
        time);
  }
  std::string state() const {
    std::string all;
    for (const auto& [name, member] : members)
      all += name + ": " + up(name) +
             (member.view && !member.view->settled() ? " (not settled)\n" : "\n");
    for (const auto& line : net.logs()) all += line.node + " | " + line.text + "\n";
    return all;
  }
  // Closes the connections between both sides, and refuses new ones.
  void part(const std::string& a, const std::string& b, bool apart = true) {
    net.refuse(a, b, apart), net.refuse(b, a, apart);
    if (apart) net.close_connections(a, b);
  }

  std::optional<std::chrono::seconds> forget_after;  // of members that are started from then on
  bool all_ours = true;
  bool looks_up = false;  // the same

  using milliseconds = std::chrono::milliseconds;
  using seconds = std::chrono::seconds;
  sim::SimNetwork net;
  std::map<std::string, Member> members;
};

}  // namespace supervisorring::ring_test
