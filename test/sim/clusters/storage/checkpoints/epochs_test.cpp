// The epochs that instances get from the embedded store, also when two clusters meet.
#include <gtest/gtest.h>

#include "sim_cluster.h"

namespace supervisorring::epochs_test {
namespace {

using std::chrono::milliseconds;
using std::chrono::seconds;

enum class Kind : bool { c_node, beam };

constexpr int kChildren = 12;
// It is above the views that forming a cluster takes.
constexpr ViewNumber kYoungerView{100};

sim::SimClusterOptions options_for(Kind kind) {
  sim::SimClusterOptions options{.children = kChildren,
                                 .partitions = PartitionPolicy::quorum,
                                 .keeps_list = true,
                                 .registered = false,
                                 .states_on_disk = true,
                                 .has_files = true,
                                 .longest_write = milliseconds(5)};
  if (kind == Kind::beam) options.definition_after = [] { return milliseconds(1); };
  return options;
}

TEST(TheEpochOfACppInstance, IsTheSameForRequestsThatOverlap) {
  const std::string name = "a@h1", id = "c1";
  sim::SimCluster cluster(options_for(Kind::c_node));
  cluster.start(name);
  cluster.advance(seconds(5));

  std::vector<Term> epochs;
  const auto answered = [&](ProcessContext&, const CallResult& answer) {
    epochs.push_back(answer.value);
  };
  cluster.network().run(name, [&](ProcessContext& context) {
    for (int count = 0; count < 3; ++count)
      sim::SimCluster::call_by_id(context, id, atom("epoch"), answered);
  });
  cluster.advance(seconds(1));
  EXPECT_EQ(epochs, std::vector(3, cluster.ask(name, id, atom("epoch")).value()));
}

class TwoClusters {
 public:
  TwoClusters(Kind kind, ViewNumber older_view) : cluster(options_for(kind)) {
    found(kind, older, older_view);
    found(kind, younger, kYoungerView);
  }

  std::int64_t epoch(const std::string& from, const std::string& id) {
    return cluster.ask(from, id, atom("epoch")).value_or(integer(0)).to_int64();
  }
  void meet() { cluster.add_to_ring(younger.front(), older.front()); }
  // Tells whether that member belongs to the younger cluster. One that has yielded goes on there if
  // the older one stops serving meanwhile.
  bool is_apart(const std::string& name) {
    const auto id = [this](const auto& of) { return cluster.rpc(of, "status", {}).at("cluster"); };
    return id(name) != id(older.front());
  }
  bool have_merged() {
    return std::ranges::none_of(younger, [this](const auto& name) { return is_apart(name); });
  }

  const std::vector<std::string> older{"o1@h1"};
  const std::vector<std::string> younger{"y1@h2", "y2@h3", "y3@h4", "y4@h5", "y5@h6"};
  sim::SimCluster cluster;

 private:
  void found(Kind kind, const std::vector<std::string>& names, ViewNumber above) {
    for (const std::string& name : names) {
      std::vector<std::string> join;
      if (name != names.front()) join.push_back(names.front());
      if (kind == Kind::beam) cluster.start_beam(name, join);
      else cluster.start(name, join);
    }
    cluster.advance(seconds(5));

    cluster.rpc(names.front(), "store", {tuple(atom("reserve"), to_term(first_epoch(above)))});
    cluster.advance(seconds(2));
  }
};

// A database that has seen the younger cluster's epoch would otherwise refuse the survivor forever.
TEST(WhenTwoClustersMeet, AChildThatRanInBothGetsAnEpochAboveBoth) {
  for (const Kind kind : {Kind::c_node, Kind::beam}) {
    for (const ViewNumber older_view : {ViewNumber{20}, kYoungerView, ViewNumber{500}}) {
      SCOPED_TRACE(kind == Kind::beam ? "BEAM members" : "C nodes");
      TwoClusters two(kind, older_view);
      std::map<std::string, std::int64_t> of_older, of_younger;
      for (const std::string& id : two.cluster.ids()) {
        ASSERT_GT(of_older[id] = two.epoch(two.older.front(), id), 0);
        ASSERT_GT(of_younger[id] = two.epoch(two.younger.front(), id), 0);
      }

      two.meet();
      two.cluster.advance(seconds(15));
      ASSERT_TRUE(two.have_merged());
      for (const std::string& id : two.cluster.ids()) {
        const std::int64_t epoch = two.epoch(two.older.front(), id);
        EXPECT_GT(epoch, of_younger[id]) << id;
        EXPECT_GE(epoch, of_older[id]) << id;
      }
    }
  }
}

// The older cluster starts such a child before the first of the younger members is in its view. The
// others go on in new views while they have a quorum and have not learnt of the older cluster.
TEST(WhenTwoClustersMeet, AChildOfTheYoungerOneGoesOnAboveItsLastEpochThere) {
  for (const ViewNumber older_view : {ViewNumber{20}, ViewNumber{99}, kYoungerView}) {
    TwoClusters two(Kind::c_node, older_view);
    sim::SimCluster& cluster = two.cluster;
    // An empty cluster would join the other.
    ASSERT_GT(two.epoch(two.older.front(), "c1"), 0);
    std::vector<std::string> ids;
    while (ids.size() < kChildren) {
      ids.push_back("d" + std::to_string(ids.size()));
      const Term started = cluster.rpc(two.younger.front(), "start_child",
                                       {atom(sim::kSupervisor), cluster.spec_of(ids.back())});
      ASSERT_TRUE(started.is_tagged("ok", 2)) << to_text(started);
    }
    for (std::size_t i = 1; i < two.younger.size(); ++i)
      cluster.network().set_delay(two.younger[i], two.older.front(), i * milliseconds(300));

    std::set<std::int64_t> of_older, of_younger;
    const auto ask_all_on = [&](const std::string& name) {
      auto* const epochs = two.is_apart(name) ? &of_younger : &of_older;
      const auto answered = [epochs](ProcessContext&, const CallResult& answer) {
        if (answer.ok) epochs->insert(answer.value.to_int64());
      };
      cluster.network().run(name, [=](ProcessContext& context) {
        for (const std::string& id : ids) context.call(atom(id), atom("epoch"), {}, answered);
      });
    };
    for (int step = 0; step < 200; ++step) {
      if (step == 2) two.meet();
      std::ranges::for_each(cluster.running(), ask_all_on);
      cluster.advance(milliseconds(50));
    }

    ASSERT_FALSE(of_older.empty());
    ASSERT_GT(of_younger.size(), 1u);
    EXPECT_GT(*of_older.begin(), *of_younger.rbegin());
  }
}

}  // namespace
}  // namespace supervisorring::epochs_test
