// OpenStream: the producer's end of one stream (supervisorring/stream.h), which any thread may use.
// erl/calls/supervisorring_stream.erl is the consumer's end, and describes the messages.
//
// Invariants:
//   - Nothing is sent after the stream has left the state `open`.
//   - A producer that has used up the consumer's credit does not go on until there is more. So each
//     producing thread is at most one value ahead of the window.
#pragma once

#include <condition_variable>
#include <cstdint>
#include <functional>
#include <memory>
#include <mutex>
#include <optional>
#include <unordered_map>
#include <vector>

#include "supervisorring/term.h"
#include "worker/threads/small_mutex.h"

namespace supervisorring {

class ChildStrand;

class OpenStream {
 public:
  using Wake = std::function<void(Term)>;

  OpenStream(std::weak_ptr<ChildStrand> child, Term alias, std::int64_t window)
      : child_(std::move(child)), alias_(std::move(alias)), credit_(window) {}

  // Returns whether the producer may go on at once.
  bool send(Term value);
  void wait_for_credit();
  // Calls `wake` when there is credit or the stream has ended, which may be at once.
  void when_ready(Wake wake);
  void add_credit(std::int64_t credit);
  // `last` is the last event for the consumer, if it is to get one.
  void end(std::optional<Term> last);
  bool is_open() const;
  bool is_on_its_strand() const;

 private:
  enum class State : std::uint8_t { open, ended };
  bool is_ready() const { return credit_ > 0 || state_ == State::ended; }
  void wake_all(std::unique_lock<std::mutex> lock);

  const std::weak_ptr<ChildStrand> child_;
  const Term alias_;
  mutable std::mutex mutex_;  // guards the rest, and is never taken while the child's is held
  std::condition_variable ready_;
  State state_ = State::open;
  std::int64_t credit_;
  std::vector<Wake> waiting_;
};

// The streams of one child, by alias. Any thread may use it.
class OpenStreams {
 public:
  // Returns false if the alias is taken.
  bool add(const Term& alias, const std::shared_ptr<OpenStream>&);
  std::shared_ptr<OpenStream> find(const Term& alias);
  void forget(const Term& alias);
  // With a reason, the consumers are told. Otherwise they see the child end.
  void cancel(const std::optional<Term>& reason = {});

 private:
  using Streams = std::unordered_map<Term, std::shared_ptr<OpenStream>>;
  std::unique_ptr<Streams> streams_;  // Few children have any.
  SmallMutex mutex_;
};

}  // namespace supervisorring
