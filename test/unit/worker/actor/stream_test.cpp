// The producer's end of a stream. stream_SUITE has real consumers.
#include <gtest/gtest.h>

#include <thread>

#include "supervisorring/actor.h"
#include "supervisorring/testing.h"
#include "term_test_kit.h"

namespace supervisorring {
namespace stream_test {

using test::T;

struct Producer : Actor<Producer> {
  ~Producer() override {
    if (thread.joinable()) thread.join();
  }
  Task<> count(Stream<int> out, int limit) {
    for (int i = 0; i < limit; ++i) co_await out.emit(i);
  }
  void count_for_ever(Stream<int> out) {
    thread = std::thread([out] {
      while (out.write(7)) {}
    });
  }
  void give_up(Stream<int> out) {
    out.fail(atom("no_input"));
    out.write(1);
  }
  std::thread thread;
};
SR_HANDLERS(Producer, count, count_for_ever, give_up);

Term sink(std::int64_t window) {
  const std::uint32_t words[] = {1, 2, 3};
  const Term node = atom("beam@h");
  return tuple(atom("$stream"), Term::pid(node, 1, 0, 1), Term::reference(node, 1, words),
               integer(window));
}

// A value stands for its item.
Term events(TestWorkerBase& worker) {
  std::vector<Term> all;
  for (const auto& [to, message] : worker.sent())
    all.push_back(message[1].is_tagged("item", 3) ? message[1][2] : message[1]);
  return Term::list(std::move(all));
}

TEST(Stream, ItEndsWithItsHandler) {
  TestWorker<Producer> producer;
  EXPECT_EQ(producer.call(tuple(atom("count"), sink(1 << 20), integer(3))), atom("ok"));
  EXPECT_EQ(events(producer), T("[0, 1, 2, done]"));
}

TEST(Stream, AHandlerWaitsWhenTheWindowIsFullAndATerminatedOneIsNotDone) {
  TestWorker<Producer> producer;
  EXPECT_FALSE(producer.call(tuple(atom("count"), sink(64 << 10), integer(100))));
  producer.stop();
  EXPECT_EQ(events(producer), T("[0, 1]"));
}

TEST(Stream, TerminationReleasesAThreadThatWaits) {
  TestWorker<Producer> producer;
  EXPECT_EQ(producer.call(tuple(atom("count_for_ever"), sink(1))), atom("ok"));
  producer.stop();
  EXPECT_EQ(producer.ended(), atom("shutdown"));
  const Term seen = events(producer);
  EXPECT_TRUE(seen == T("[]") || seen == T("[7]")) << to_text(seen);
}

TEST(Stream, NothingFollowsAFailure) {
  TestWorker<Producer> producer;
  producer.call(tuple(atom("give_up"), sink(1 << 20)));
  EXPECT_EQ(events(producer), T("[{error, no_input}]"));
}

TEST(Stream, APlainCallIsABadRequest) {
  TestWorker<Producer> producer;
  EXPECT_EQ(producer.call(T("{count, 1, 2}")),
            T("{error, {bad_request, <<\"count: argument 1: expected a new stream of "
              "Supervisorring.stream/4, got 1\">>}}"));
}

TEST(Binary, ItAdoptsABuffer) {
  std::vector<float> samples(1000, 1.5F);
  const void* const data = samples.data();
  const Binary adopted = Binary::adopt(std::move(samples));
  EXPECT_EQ(static_cast<const void*>(adopted.bytes().data()), data);
  EXPECT_EQ(adopted.term(), binary(adopted.bytes()));
  EXPECT_EQ(adopted.bytes().size(), 4000u);
}

}  // namespace stream_test
}  // namespace supervisorring
