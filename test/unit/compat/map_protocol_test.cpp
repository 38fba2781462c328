// The embedded store beside the replicated map of 38723a3 and 6ea0628. `make test-upgrade` runs the
// releases themselves.
#include "compat/map_protocol.h"

#include <gtest/gtest.h>

#include <random>

#include "member/keys.h"
#include "replica/replica.h"
#include "store/embedded/memory_disk.h"
#include "supervisorring/external_format.h"

namespace supervisorring::map_protocol_test {
namespace {

class BesideAnOlderMember : public ::testing::Test {
 protected:
  void SetUp() override {
    ASSERT_TRUE(older.start({}));
    older.members({atom("new"), atom("old")});
    newer.set_group({store::ViewId{1}, {"old"}});
  }
  void connect() {
    older.connected(atom("new")), protocol.connected("old"), newer.connected("old");
    is_connected = true;
  }
  void disconnect() {
    older.disconnected(atom("new")), protocol.disconnected("old"), newer.disconnected("old");
    is_connected = false;
    turns(1);
  }
  void turns(int count) {
    for (; count > 0; --count) {
      now += std::chrono::milliseconds(20);
      for (const replica::Effect& effect : older.take_effects()) perform(effect);
      protocol.work(now);
      for (const auto& [to, message] : newer.step(now).sends)
        if (is_connected) protocol.send(to, *message);
      for (const auto& [to, message] : protocol.take_sends())
        older.received(atom("new"), message).value();
    }
  }
  void perform(const replica::Effect& effect) {
    if (const auto* rows = std::get_if<replica::Store>(&effect)) older.persisted(rows->number);
    if (const auto* known = std::get_if<replica::Acknowledged>(&effect)) confirmed = known->up_to;
    if (const auto* send = std::get_if<replica::Send>(&effect); send && is_connected)
      protocol.received("old", send->message, now).value();
  }

  // A state of 0 deletes.
  static Term key(int id) { return tuple(atom("pool"), integer(id)); }
  void write_there(int id, int state) {
    const Term value = tuple(integer(1024), integer(1), tuple(integer(state)));
    older.write(key(id), state == 0 ? std::nullopt : std::optional(value)).value();
  }
  void write_here(int id, int state) {
    store::Write write{*stored_key(key(id))};
    if (state != 0) write.state = {Epoch{1025}, 1, store::Value::of(external_form(integer(state)))};
    newer.write(write, now).value();
  }
  void expect_alike(int ids) {
    for (int id = 0; id < ids; ++id) {
      replica::Versions here;
      const store::Record record = newer.load(*newer.find(*stored_key(key(id))));
      for (const store::Version& version : record.versions) here.push_back(compat::to_map(version));
      ASSERT_EQ(to_text(replica::to_term(here)), to_text(replica::to_term(older.find(key(id)))))
          << id;
    }
    EXPECT_TRUE(older.has_all_of({atom("new")}));
    EXPECT_TRUE(newer.has_all_of("old"));
  }

  // NOLINTNEXTLINE(cert-msc32-c,cert-msc51-cpp,bugprone-random-generator-seed)
  std::mt19937_64 random{7};
  Replica older{
      atom("old"), 2, [this] { return random(); }, {.part_bytes = 200, .recent_changes = 8}};
  store::MemoryDisk disk;
  store::Replica newer{"new", store::Writer{5}, disk, {.page_records = 4, .segment_length = 4}};
  compat::MapProtocol protocol{newer, false};
  Instant now{};
  std::int64_t confirmed = 0;
  bool is_connected = false;
};

TEST_F(BesideAnOlderMember, EachConfirmsTheWritesOfTheOther) {
  connect(), turns(5);
  write_here(1, 1), write_there(2, 2);
  EXPECT_EQ(newer.outbox().committed(), 0);
  turns(3);
  EXPECT_EQ(newer.outbox().committed(), 1);
  EXPECT_EQ(confirmed, 1);
  expect_alike(3);
  EXPECT_EQ(older.fills(), 0u);
}

TEST_F(BesideAnOlderMember, DeletionsOnEitherSideSurviveACopyOfTheWholeMap) {
  for (int id = 0; id < 60; ++id) write_there(id, 1);
  connect(), turns(100);
  ASSERT_EQ(newer.header().records, 60u);
  disconnect();
  for (int id = 0; id < 20; ++id) write_there(id, 0), write_here(20 + id, 0);
  write_there(50, 2), write_here(50, 3);
  turns(1), connect(), turns(100);
  EXPECT_EQ(newer.header().records, 20u);
  EXPECT_EQ(older.find(key(50)).size(), 2u);
  expect_alike(60);
}

TEST_F(BesideAnOlderMember, BothEndAlikeAfterInterruptedCopiesUnderLoad) {
  const auto below = [this](unsigned bound) { return static_cast<int>(random() % bound); };
  write_here(0, 1);
  for (int round = 0; round < 100; ++round) {
    for (int step = 0; step < 200; ++step) {
      const int what = below(100);
      if (what < 30) write_there(below(40), below(4));
      else if (what < 60) write_here(below(40), below(4));
      else if (what < 97) turns(1);
      else if (is_connected) disconnect();
      else connect();
    }
    if (!is_connected) connect();
    turns(100);
    ASSERT_NO_FATAL_FAILURE(expect_alike(40)) << "round " << round;
  }
}

}  // namespace
}  // namespace supervisorring::map_protocol_test
