// Handlers that await other threads: work on the pool, and Asio coroutines with real sockets.
#include <gtest/gtest.h>

#include <atomic>
#include <boost/asio/local/connect_pair.hpp>
#include <boost/asio/local/stream_protocol.hpp>
#include <boost/asio/read.hpp>
#include <boost/asio/write.hpp>

#include "supervisorring/actor_asio.h"
#include "supervisorring/testing.h"
#include "term_test_kit.h"

namespace supervisorring {
namespace asio_test {

namespace asio = boost::asio;
using Socket = asio::local::stream_protocol::socket;
using test::T;

std::atomic<bool> began, unwound;

struct Unwinds {
  Unwinds() { began = true; }
  ~Unwinds() { unwound = true; }
};

struct Engine : Actor<Engine> {
  void setup() { asio::local::connect_pair(near, far); }

  Task<int> square(int number) {
    co_return co_await offload([&] {
      if (number < 0) throw std::domain_error("negative");
      return number * number;
    });
  }
  Task<> spin() {
    co_await offload([](const std::stop_token& stop) {
      const Unwinds unwinds;
      while (!stop.stop_requested()) std::this_thread::yield();
    });
  }
  // Writes `text` to one socket, and reads `count` bytes from the other.
  Task<std::string> echo(std::string text, std::size_t count) {
    asio::write(far, asio::buffer(text));
    co_return co_await on_asio(read(count));
  }
  asio::awaitable<std::string> read(std::size_t count) {
    const Unwinds unwinds;
    std::string text(count, ' ');
    co_await asio::async_read(near, asio::buffer(text), asio::use_awaitable);
    co_return text;
  }

  Socket near{asio_executor()}, far{asio_executor()};
};
SR_HANDLERS(Engine, square, spin, echo);

class ActorThreads : public ::testing::Test {
 protected:
  ActorThreads() { began = unwound = false; }

  template <class Condition>
  bool eventually(Condition holds) {
    const auto limit = std::chrono::steady_clock::now() + std::chrono::seconds(30);
    while (!holds()) {
      if (std::chrono::steady_clock::now() > limit) return false;
      std::this_thread::yield();
      engine.advance(Duration());
    }
    return true;
  }
  std::optional<Term> reply_to(std::string_view request) {
    std::optional<Term> reply = engine.call(T(request));
    eventually([&] {
      for (const auto& sent : engine.sent()) reply = sent.message;
      return reply || engine.ended();
    });
    return reply;
  }

  TestWorker<Engine> engine;
};

TEST_F(ActorThreads, WorkOnThePoolReturnsItsResultOrThrows) {
  for (int i = 0; i < 200; ++i)
    ASSERT_EQ(reply_to("{square, " + std::to_string(i) + "}"), integer(i * i));
  EXPECT_EQ(reply_to("{square, -1}"), std::nullopt);
  EXPECT_EQ(engine.ended(), T(R"({cpp_exception, <<"negative">>})"));
}

TEST_F(ActorThreads, AnAsioCoroutineReadsASocket) {
  EXPECT_EQ(reply_to(R"({echo, <<"hello">>, 3})"), binary("hel"));
  EXPECT_EQ(reply_to(R"({echo, <<"!">>, 3})"), binary("lo!"));
}

TEST_F(ActorThreads, TerminationStopsWorkOnThePoolAndWaitsForIt) {
  engine.call(T("spin"));
  ASSERT_TRUE(eventually([] { return began.load(); }));
  engine.stop();
  EXPECT_TRUE(unwound);
}

TEST_F(ActorThreads, TerminationCancelsAReadAndWaitsForIt) {
  engine.call(T("{echo, <<>>, 1}"));
  ASSERT_TRUE(eventually([] { return began.load(); }));
  engine.stop();
  EXPECT_TRUE(unwound);
}

TEST_F(ActorThreads, TerminationMayComeAtAnyMomentOfAJob) {
  for (int i = 0; i < 500; ++i) {
    TestWorker<Engine> each;
    each.call(T(i % 2 == 0 ? "spin" : "{echo, <<>>, 1}"));
    std::this_thread::sleep_for(std::chrono::microseconds(i % 50));
    each.stop();
    ASSERT_EQ(began.exchange(false), unwound.exchange(false));
  }
}

}  // namespace asio_test
}  // namespace supervisorring
