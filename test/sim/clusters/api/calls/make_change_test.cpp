#include "supervision/supervisor/make_change.h"
#include "three_members.h"

namespace supervisorring {
namespace {

// The function, and how many microseconds after the call the member that makes the change is
// killed: before it hears of it, while it makes it, or after it has answered.
using KilledAfter = std::tuple<const char*, int>;

class ChangeOfAChild : public sim::ThreeMembers, public testing::WithParamInterface<KilledAfter> {
 protected:
  ChangeOfAChild() : ThreeMembers({.children = 0, .keeps_list = true}) {}

  std::string answer(const std::string& function, const Term& argument, int killed_after = -1) {
    std::string answer;
    cluster.order(kN1, function, {atom("counters"), argument},
                  [&](ProcessContext&, const Term& said) { answer = to_text(said); });
    if (killed_after >= 0) {
      cluster.advance(std::chrono::microseconds(killed_after));
      cluster.crash(kN3);
    }
    cluster.run_until([&] { return !answer.empty(); }, std::chrono::seconds(20));
    return answer;
  }
};

TEST_P(ChangeOfAChild, OutlivesTheMemberThatMakesIt) {
  const auto [function, killed_after] = GetParam();
  const std::string change = function;
  std::string name = "c";
  while (cluster.owner(kN1, name) != kN3) name += "c";
  const Term spec = sim::SimCluster::spec_of(name), id = atom(name);
  const bool is_new = change == "start_child", ends = change == "terminate_child";
  const std::string started = is_new ? "" : answer("start_child", spec);
  EXPECT_EQ(started.empty(), is_new);
  const std::string ended = is_new || ends ? "ok" : answer("terminate_child", id);
  EXPECT_EQ(ended, "ok");
  const std::string said = answer(change, is_new ? spec : id, killed_after);
  EXPECT_EQ(said.substr(0, ends ? 2 : 5), ends ? "ok" : "{ok,<") << said;
  const auto runs = [&] { return cluster.count(kN1, name).has_value(); };
  EXPECT_TRUE(ends || cluster.run_until(runs, std::chrono::seconds(5)));
}

// The repeat took `already_started` for the result of its own first attempt.
TEST_F(ChangeOfAChild, ARepeatedStartOfAnotherCallersChildFails) {
  std::string name = "c";
  while (cluster.owner(kN1, name) != kN3) name += "c";
  const Term spec = sim::SimCluster::spec_of(name);
  EXPECT_EQ(answer("start_child", spec).substr(0, 5), "{ok,<");
  const std::string said = answer("start_child", spec, 0);
  EXPECT_TRUE(said.starts_with("{error,{already_started,<")) << said;
}

// The answer of the store ended the peer process, instead of the process that repeated the change.
TEST_F(ChangeOfAChild, ARepeatThatWaitsForTheStoreEndsNoOtherProcess) {
  const auto run = [&](const ProcessWork& work) {
    cluster.order(kN1, "find", {atom("counters"), atom("c")},
                  [work](ProcessContext& in, const Term&) { work(in); });
    cluster.advance(std::chrono::seconds(1));
  };
  Term peer, peer_afterwards, said;
  int attempts = 0;
  const auto change = [&](ProcessContext& in, const std::vector<Term>&, const ApiAnswer& then) {
    if (++attempts == 1) then(in, tuple(atom("error"), atom("noconnection")));
    else in.run_in(peer, [then](ProcessContext& store) { then(store, atom("ok")); });
  };
  run([&](ProcessContext& in) {
    peer = in.whereis(kPeerName).value();
    make_change("delete_child", change)(in, {atom("counters"), atom("c")},
                                        [&](const auto& result) { said = std::get<Term>(result); });
  });
  run([&](ProcessContext& in) { peer_afterwards = in.whereis(kPeerName).value_or(Term()); });
  EXPECT_TRUE(said.is_atom("ok"));
  EXPECT_TRUE(peer_afterwards == peer);
}

INSTANTIATE_TEST_SUITE_P(Killed, ChangeOfAChild,
                         testing::Combine(testing::Values("start_child", "restart_child",
                                                          "terminate_child"),
                                          testing::Range(0, 1000, 50)),
                         [](const auto& param) {
                           return std::get<0>(param.param) + std::string("_after_") +
                                  std::to_string(std::get<1>(param.param));
                         });

}  // namespace
}  // namespace supervisorring
