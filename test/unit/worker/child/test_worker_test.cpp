// TestWorker, as the unit tests of a user's worker use it.
#include "supervisorring/testing.h"

#include <gtest/gtest.h>

#include <thread>

#include "term_test_kit.h"

namespace supervisorring {
namespace {

using std::chrono::seconds;
using test::T;

class Patient : public GenServer {
  InitResult init(const Term& argument) override {
    if (argument.is_atom("bad")) return stop(atom("no"));
    count_ = argument.as_int64().value_or(0);
    return ok();
  }
  CallReaction handle_call(const Term& request, const From& from) override {
    if (request.is_atom("get")) return reply(integer(count_));
    if (request.is_tagged("add", 2)) return reply(integer(count_ += request[1].to_int64()));
    if (request.is_tagged("later", 2)) {
      process().send_after(seconds(request[1].to_int64()), tuple(atom("answer"), from.term));
      return noreply();
    }
    if (request.is_tagged("ask", 2)) {
      process().call(request[1], atom("question"), seconds(1),
                     [this, from](const Answer& answer) { reply(from, answer.value); });
      return noreply();
    }
    return GenServer::handle_call(request, from);
  }
  Reaction handle_info(const Term& message) override {
    if (message.is_tagged("answer", 2)) reply({message[1]}, atom("late"));
    else process().send(atom("friend"), message);
    return noreply();
  }
  std::optional<Term> save_state() override { return integer(count_); }
  void load_state(const Term& state) override { count_ = state.to_int64(); }

  std::int64_t count_ = 0;
};

TEST(TestWorker, AnswersCallsAndKeepsItsStateWhenItMoves) {
  TestWorker<Patient> worker(integer(5));
  EXPECT_EQ(worker.call(T("{add, 2}")), integer(7));
  worker.move();
  EXPECT_EQ(worker.call(atom("get")), integer(7));
  EXPECT_EQ(worker.ended(), std::nullopt);
}

TEST(TestWorker, DoesNotMoveWithMoreThanTheLimit) {
  struct Large : GenServer {
    std::optional<Term> save_state() override {
      return Term::list(std::vector(1025, binary(std::string(1 << 20, 'x'))));
    }
    CallReaction handle_call(const Term&, const From&) override { return reply(atom("here")); }
  };
  TestWorker<Large> worker;
  EXPECT_THROW(worker.move(), std::length_error);
  EXPECT_EQ(worker.call(atom("where")), atom("here"));
}

TEST(TestWorker, ShowsWhatTheWorkerSendsAndAsks) {
  TestWorker<Patient> worker;
  worker.info(atom("hello"));
  const auto sent = worker.sent();
  ASSERT_EQ(sent.size(), 1u);
  EXPECT_EQ(sent[0].to, atom("friend"));
  EXPECT_EQ(sent[0].message, atom("hello"));
  EXPECT_EQ(worker.call(T("{ask, oracle}")), std::nullopt);
  const auto asked = worker.asked();
  ASSERT_EQ(asked.size(), 1u);
  EXPECT_EQ(asked[0].to, atom("oracle"));
  worker.answer(asked[0], {true, integer(42)});
  const auto replies = worker.sent();
  ASSERT_EQ(replies.size(), 1u);
  EXPECT_EQ(replies[0].message, integer(42));
}

TEST(TestWorker, TimersFireInVirtualTime) {
  TestWorker<Patient> worker;
  EXPECT_EQ(worker.call(T("{later, 60}")), std::nullopt);
  worker.advance(seconds(59));
  EXPECT_TRUE(worker.sent().empty());
  worker.advance(seconds(1));
  EXPECT_EQ(worker.sent().size(), 1u);
}

TEST(TestWorker, SaysHowTheWorkerEnded) {
  EXPECT_EQ(TestWorker<Patient>(atom("bad")).ended(), atom("no"));
  TestWorker<Patient> worker;
  worker.stop();
  EXPECT_EQ(worker.ended(), atom("shutdown"));
}

// to_int64() of an atom ended the whole program, with all its children.
TEST(TestWorker, AWrongTypeInAMessageEndsTheWorkerOnly) {
  TestWorker<Patient> worker;
  EXPECT_EQ(worker.call(T("{add, two}")), std::nullopt);
  EXPECT_EQ(to_text(worker.ended().value()),
            "{cpp_exception,<<\"to_int64() of a term that is no 64-bit integer: two\">>}");
}

// Its engine has a thread of its own.
class Encoder : public GenServer {
  CallReaction handle_call(const Term& frame, const From& from) override {
    auto done = process().when_done([this, from](const Answer& a) { reply(from, a.value); });
    std::thread([this, frame, done] {
      if (frame.is_atom("wrong")) { EXPECT_THROW((void)process(), std::logic_error); }
      done(tuple(frame));
    }).join();
    return noreply();
  }
};

TEST(TestWorker, GetsWhatAnotherThreadHasDone) {
  TestWorker<Encoder> encoder;
  EXPECT_EQ(encoder.call(atom("frame")), T("{frame}"));
  EXPECT_EQ(encoder.call(atom("wrong")), T("{wrong}")) << "process() is refused there";
}

}  // namespace
}  // namespace supervisorring
