// Deploys that add, remove and change static children, on simulated BEAMs and C nodes.
#include <gtest/gtest.h>

#include "sim_cluster.h"

namespace supervisorring::static_deploys_test {
namespace {

using sim::SimCluster;
using std::chrono::milliseconds;
using std::chrono::seconds;

const std::string kCNode = "x@hx", kOtherCNode = "y@hy";
constexpr SimCluster::Release kFirst{}, kSecond{.first_child = 5, .shutdown_ms = 3000};
constexpr int kChildren = 24;

// Three BEAMs and two C nodes run the first release, and each child has counted once.
class Deployment : public SimCluster {
 public:
  explicit Deployment(std::uint64_t seed)
      : SimCluster(
            {.seed = seed,
             .children = kChildren,
             .partitions = seed % 2 == 0 ? PartitionPolicy::quorum : PartitionPolicy::keep_all,
             .definition_after = [] { return milliseconds(1); },
             .keeps_list = true,
             .registered = false}) {
    start_beam(beams[0], {});
    for (const std::string& name : {beams[1], beams[2]}) start_beam(name, {beams[0]});
    for (const std::string& name : {kCNode, kOtherCNode}) start(name, beams[0]);
    advance(seconds(10));
    for (const std::string& id : ids()) EXPECT_EQ(call_child(id, "increment"), integer(1)) << id;
  }

  // The seed decides whether the node keeps its name, and how soon the next step follows.
  void replace(std::string& beam) {
    const std::string old = beam;
    if (network().random() % 2 == 0) {
      beam = "n" + old;
      start_beam(beam, {kCNode});
      advance(milliseconds(500 + network().random() % 3000));
    }

    leave(old);
    EXPECT_TRUE(run_until([&] { return !runs(old); }, seconds(10))) << old;
    if (beam == old) start_beam(beam, {kCNode});
    advance(milliseconds(500 + network().random() % 3000));
  }

  void deploy(Release release) {
    set_release(release);
    for (std::string& beam : beams) replace(beam);
    advance(seconds(5));
  }

  void expect_children_of(Release release) {
    std::multiset<std::string> instances;
    for (const std::string& member : running())
      for (const std::string& id : std::multiset(copies(member))) {
        instances.insert(id);
        EXPECT_EQ(shutdown_of(member, id), integer(release.shutdown_ms)) << id << " on " << member;
      }

    const std::vector<std::string> wanted = ids();
    EXPECT_EQ(instances, std::multiset(wanted.begin(), wanted.end()));
  }

  // Both releases define these children.
  void expect_states() {
    for (int number = kSecond.first_child; number <= kChildren; ++number)
      EXPECT_EQ(call_child("c" + std::to_string(number), "get"), integer(1)) << number;
  }

  std::vector<std::string> beams = {"a@ha", "b@hb", "c@hc"};

 private:
  Term call_child(const std::string& id, const char* request) {
    return rpc(kCNode, "call", {atom(sim::kSupervisor), atom(id), atom(request), integer(5000)});
  }
  Term shutdown_of(const std::string& member, const std::string& id) {
    const Term answer =
        call(member, atom(sim::kSupervisor), tuple(atom("get_childspec"), atom(id))).value();
    return answer.is_tagged("ok", 2) ? *answer[1].find("shutdown") : answer;
  }
};

class StaticDeploys : public testing::TestWithParam<int> {
 protected:
  Deployment ring{static_cast<std::uint64_t>(GetParam())};
};

TEST_P(StaticDeploys, EndWithTheNewSpecsAndTheOldStates) {
  for (const auto release : {kSecond, kFirst}) {
    ring.deploy(release);
    ring.expect_children_of(release);
    ring.expect_states();
  }
}

TEST_P(StaticDeploys, CanBeRolledBackHalfway) {
  for (const auto release : {kSecond, kFirst}) {
    ring.set_release(release);
    ring.replace(ring.beams[0]);
    ring.replace(ring.beams[1]);
  }

  ring.advance(seconds(5));
  ring.expect_children_of(kFirst);
  ring.expect_states();
}

TEST_P(StaticDeploys, SurviveTheKillOfACNode) {
  ring.set_release(kSecond);
  for (std::string& beam : ring.beams) {
    ring.crash(kOtherCNode);
    ring.start(kOtherCNode, kCNode);
    ring.replace(beam);
  }

  ring.advance(seconds(10));
  ring.expect_children_of(kSecond);
}

INSTANTIATE_TEST_SUITE_P(Seeds, StaticDeploys, testing::Range(1, 13));

}  // namespace
}  // namespace supervisorring::static_deploys_test
