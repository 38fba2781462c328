// TestWorker: runs one worker alone, for its unit tests. No node, no network, no waiting.
//
//     TEST(Counter, CountsOnAfterItHasMoved) {
//       TestWorker<Counter> counter;
//       EXPECT_EQ(counter.call(atom("increment")), integer(1));
//       counter.move();  // to another member, with its state
//       EXPECT_EQ(counter.call(atom("increment")), integer(2));
//     }
//
// The worker runs in the code that runs it in a node. What it sends and asks for is kept here to be
// looked at. A GenServerring is a ring of one. Link with supervisorring::cnode.
#pragma once

#include <memory>
#include <optional>
#include <string>
#include <type_traits>
#include <vector>

#include "supervisorring/worker.h"

namespace supervisorring {

// A row of a server on demand (durable.h), as its store has it.
struct SavedRow {
  std::string collection;
  Term key, value;

  bool operator==(const SavedRow&) const = default;
};

// With this argument, the worker runs as a server on demand does in a ring: a bad request fails
// alone, and a new object goes on from the last good state.
struct AsServer {
  explicit AsServer(Term own_id = {}) : id(std::move(own_id)) {}

  Term id;
  Term supervisor = atom("test");
  std::optional<Term> saved;   // the state that it finds, as saved() returns it
  std::int64_t version = 1;    // of that state
  std::vector<SavedRow> rows;  // They have that version too, and need `saved`.
};

// TestWorker without its type.
class TestWorkerBase {
 public:
  struct Message {
    Term to;
    Term message;
  };
  // A call, an erpc, find or start_child of the worker. `request` of all but a call:
  // {Module, Function, Arguments}.
  struct Request {
    Term to;
    Term request;
    std::uint64_t number;
  };

  TestWorkerBase(GenServerFactory make, const Term& argument);
  TestWorkerBase(const AsServer&, GenServerFactory make);
  ~TestWorkerBase();
  TestWorkerBase(const TestWorkerBase&) = delete;
  TestWorkerBase& operator=(const TestWorkerBase&) = delete;

  // The reply; nullopt: noreply(). A reply that follows later is in sent(), to the From.
  std::optional<Term> call(const Term& request);
  void cast(const Term& request);
  void info(const Term& message);  // for handle_info
  // Time goes on; timers fire in their order. What other threads have done (when_done) comes first.
  void advance(detail::AnyDuration time);
  // A new copy, made with the same argument, takes the state of this one. Throws std::length_error
  // where save_state() gives more than can be sent.
  void move();
  // The supervisor stops it.
  void stop(const Term& reason = atom("shutdown"));

  // The exit reason, once it has ended, or that of an init that failed.
  const std::optional<Term>& ended() const;
  // What it has sent and cast, and what it has asked for, since the last time that was looked at.
  std::vector<Message> sent();
  std::vector<Request> asked();
  void answer(const Request& request, const Answer& answer);
  // Returns the lines that it has logged since the last call.
  std::vector<std::string> logged();

  // These are for a server. The first returns the From and the reason of each call that has failed
  // since the last time.
  std::vector<Message> failed();
  std::optional<Term> saved() const;
  // The rows of a collection are in the order of their keys.
  std::vector<SavedRow> saved_rows() const;

 private:
  struct Impl;
  std::unique_ptr<Impl> impl_;
};

template <class T>
class TestWorker : public TestWorkerBase {
 public:
  explicit TestWorker(const Term& argument = {}) : TestWorkerBase(factory(), argument) {}
  // It is a template so that the argument `{}` is a Term.
  template <std::same_as<AsServer> Server>
  explicit TestWorker(const Server& server) : TestWorkerBase(server, factory()) {}

 private:
  static GenServerFactory factory() {
    if constexpr (std::is_base_of_v<GenServerring, T>)
      return ring_process("test", [] { return std::make_unique<T>(); });
    else return [] { return std::make_unique<T>(); };
  }
};

}  // namespace supervisorring
