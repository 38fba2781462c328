// The round trips of requests and saved messages, on three C nodes under `quorum`.
#include <gtest/gtest.h>

#include <optional>
#include <string>
#include <variant>
#include <vector>

#include "api/calls/remote_requests.h"
#include "sim_cluster.h"
#include "supervisorring/external_format.h"

namespace supervisorring::round_trips_test {
namespace {

using std::chrono::milliseconds;
using std::chrono::seconds;

struct RoundTrips : testing::Test {
  static constexpr const char *kCaller = "a@h1", *kOwner = "b@h2", *kThird = "c@h3";
  static constexpr Duration kRoundTrip = milliseconds(80);

  explicit RoundTrips(milliseconds passivate_after = seconds(60))
      : cluster({.children = 0,
                 .partitions = PartitionPolicy::quorum,
                 .keeps_list = true,
                 .journals = true,
                 .registered = false,
                 .states_on_disk = true,
                 .sync = true,
                 .passivate_after = passivate_after,
                 .cluster_size = 3,
                 .longest_write = milliseconds(2)}) {}

  void SetUp() override {
    cluster.start(kCaller);
    for (const char* const member : {kOwner, kThird}) cluster.start(member, kCaller);
    cluster.advance(seconds(15));
    id = id_on(kOwner);
  }

  std::string id_on(const char* member) {
    std::string found = "c";
    while (cluster.owner(kCaller, found).value() != member) found += '1';
    return found;
  }
  Term call(const std::string& server, const std::string& request) {
    Term reply = cluster.rpc(
        kCaller, "call",
        {atom(sim::kSupervisor), atom(server), parse_term(request).value(), integer(5'000)});
    EXPECT_TRUE(reply.is_int64() || reply.is_proper_list()) << to_text(reply);
    return reply;
  }
  // The disks and the local work take less than one.
  std::int64_t trips_of(const std::string& request) {
    const Instant began = cluster.network().time().now;
    call(id, request);
    return (cluster.network().time().now - began) / kRoundTrip;
  }

  const std::string save = "{schedule,name,{rang},86400000,0}";
  sim::SimCluster cluster;
  std::string id;
};

TEST_F(RoundTrips, AWarmReadTakesOneAndAWarmSaveTwo) {
  call(id, save);
  cluster.network().set_delay(kRoundTrip / 2);
  EXPECT_EQ(trips_of("get_state"), 1);
  EXPECT_EQ(trips_of(save), 2);
}

TEST_F(RoundTrips, AFirstSaveTakesThreeAndASecondTwo) {
  cluster.network().set_delay(kRoundTrip / 2);
  EXPECT_EQ(trips_of(save), 3);
  EXPECT_EQ(trips_of(save), 2);
}

// The caller's node also acts as a client, which knows only the third member.
struct RoundTripsOfAClient : RoundTrips {
  RoundTripsOfAClient() : remote([] { return std::vector{atom(kThird)}; }) {}

  void SetUp() override {
    RoundTrips::SetUp();
    request(make_remote_call, id_on(kCaller), "get_state");
    cluster.advance(milliseconds(100));
    cluster.network().set_delay(kRoundTrip / 2);
  }

  // Returns the round trips.
  std::int64_t request(decltype(&make_remote_call) make, const std::string& server,
                       const std::string& text) {
    const Instant began = cluster.network().time().now;
    reply.reset();
    const RpcDone done = [this](const std::variant<Term, RpcError>& result) {
      reply = std::get<Term>(result);
    };
    cluster.network().run(kCaller, [&, this](ProcessContext& context) {
      const Term supervisor = atom(sim::kSupervisor), message = parse_term(text).value();
      context.spawn(make({remote, supervisor, atom(server), message, {seconds(20)}, true, done}),
                    {});
    });
    EXPECT_TRUE(cluster.run_until([this] { return reply.has_value(); }, seconds(20)));
    return (cluster.network().time().now - began) / kRoundTrip;
  }

  RemoteSupervisors remote;
  std::optional<Term> reply;
};

TEST_F(RoundTripsOfAClient, AreThoseOfAMember) {
  EXPECT_EQ(request(make_remote_call, id, save), 3);
  EXPECT_EQ(request(make_remote_call, id, save), 2);
  EXPECT_EQ(request(make_remote_call, id, "get_state"), 1);
  EXPECT_EQ(request(make_remote_cast, id, "increment"), 1);
}

// A cast went to its cached place on a member that had left, and failed if that halted just then.
TEST_F(RoundTripsOfAClient, ACastLooksUpItsServerAgainWhenItsMemberLeaves) {
  define_last_calls(cluster.network().node(kCaller), remote);
  request(make_remote_call, id, save);
  cluster.network().run(kOwner, [](ProcessContext& context) {
    context.erpc(atom(kCaller), atom("supervisorring_last_calls"), atom("await"),
                 {atom(kOwner), integer(500)}, seconds(1),
                 [](ProcessContext&, const CallResult&) {});
  });
  cluster.advance(kRoundTrip);

  EXPECT_EQ(request(make_remote_cast, id, "increment"), 2);
}

TEST_F(RoundTripsOfAClient, AnOutdatedRingLosesNoCall) {
  cluster.start("d@h4", kCaller);
  cluster.advance(seconds(15));

  request(make_remote_call, id_on("d@h4"), "{increment,7}");
  request(make_remote_call, id_on("d@h4"), "get_state");
  EXPECT_EQ(to_text(*reply), "[7]");
}

TEST(RoundTripsToAChild, AreOneOnceItHasBeenFound) {
  sim::SimCluster cluster{{.children = 12}};
  cluster.start(RoundTrips::kCaller);
  cluster.start(RoundTrips::kOwner, RoundTrips::kCaller);
  cluster.advance(seconds(15));
  const Term id = atom(*cluster.copies(RoundTrips::kOwner).begin());
  const auto increment = [&] {
    return cluster.rpc(RoundTrips::kCaller, "call",
                       {atom(sim::kSupervisor), id, atom("increment"), integer(5'000)});
  };
  EXPECT_EQ(increment(), integer(1));

  cluster.network().set_delay(RoundTrips::kRoundTrip / 2);
  const Instant began = cluster.network().time().now;
  EXPECT_EQ(increment(), integer(2));
  EXPECT_EQ((cluster.network().time().now - began) / RoundTrips::kRoundTrip, 1);

  cluster.crash_child(RoundTrips::kOwner, std::string(id.atom_name()));
  EXPECT_EQ(increment(), integer(1));
}

TEST_F(RoundTrips, AFarThirdMemberAddsNone) {
  for (const char* const near : {kCaller, kOwner})
    cluster.network().set_delay(near, kThird, kRoundTrip / 2);
  for (int i = 0; i < 3; ++i) EXPECT_EQ(trips_of(save), 0);
}

TEST_F(RoundTrips, AStreamOfMessagesSharesThem) {
  const std::string sender = id_on(kThird);
  for (const char* const near : {kCaller, kThird})
    cluster.network().set_delay(near, kOwner, kRoundTrip / 2);
  std::vector<Term> sent;
  for (int i = 0; i < 300; ++i) {
    sent.push_back(tuple(atom("note"), integer(i)));
    call(sender, "{tell,counters," + id + "," + to_text(sent.back()) + "}");
  }

  cluster.advance(8 * kRoundTrip);
  EXPECT_EQ(call(id, "get_state"), Term::list(std::move(sent)));
}

struct ShortIdleTime : RoundTrips {
  ShortIdleTime() : RoundTrips(milliseconds(20)) {}
};

// After a death, a batch is marked before it leaves. Other callers ended the target's wait for its
// first request meanwhile, so each attempt found it passivated.
TEST_F(ShortIdleTime, DoesNotHoldUpAMarkedMessage) {
  const std::string sender = id_on(kThird);
  const auto is_active = [this] { return cluster.copies(kOwner).contains(id); };
  for (const char* const near : {kCaller, kOwner})
    cluster.network().set_delay(near, kThird, kRoundTrip / 2);
  cluster.start("d@h4", kCaller);
  cluster.advance(seconds(15));
  cluster.crash("d@h4");
  cluster.advance(seconds(1));

  call(sender, "{tell,counters," + id + ",{note}}");

  std::string state = "[]";
  int activations = 0;
  for (; state == "[]" && activations < 5; ++activations) {
    ASSERT_TRUE(cluster.run_until(is_active, seconds(10)));
    cluster.advance(kRoundTrip + milliseconds(10));
    state = to_text(call(id, "get_state"));
    ASSERT_TRUE(cluster.run_until([&] { return !is_active(); }, seconds(10)));
  }

  EXPECT_EQ(state, "[{note}]");
  EXPECT_EQ(activations, 2);
}

}  // namespace
}  // namespace supervisorring::round_trips_test
