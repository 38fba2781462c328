// Stream<T>: values that a worker sends to the consumer of Supervisorring.stream/4, with
// backpressure.
//
// The consumer's request {:name, arguments...} arrives with the stream as its first argument:
//
//     Task<> count(Stream<int> out, int limit) {
//       for (int i = 0; i < limit; ++i) co_await out.emit(i);
//     }
//
// A stream is a handle that may be copied and used on any thread. It ends with close() or fail(),
// or with its last copy. It is cancelled when the consumer halts, when the worker terminates, and
// when a handoff has waited for it for the whole of `migrate_timeout`. In the last case, the
// consumer exits with :handoff.
//
// The consumer's option `window` sets how far the producer may be ahead, by default 8 MiB or 256
// values.
#pragma once

#include <coroutine>
#include <memory>
#include <optional>
#include <stdexcept>

#include "supervisorring/codec.h"

namespace supervisorring {

// Thrown by emit(). It ends a handler that does not catch it, and the worker goes on.
class StreamCancelled : public std::runtime_error {
 public:
  StreamCancelled() : std::runtime_error("the stream was cancelled") {}
};

class StreamBase {
 public:
  // Ends the stream. The consumer still gets the values that have been sent.
  void close() const;
  // Ends the stream. The consumer gets the values that have been sent, and then exits with
  // `reason`.
  void fail(Term reason) const;
  // Returns false once the stream has been closed, has failed or has been cancelled.
  bool is_open() const;

  class Emitted;

 protected:
  // Opens the stream that a consumer has described. From a worker's callbacks only.
  static std::optional<StreamBase> open(const Term& sink);
  bool write_term(Term value) const;
  Emitted emit_term(Term value) const;

 private:
  struct Handle;
  explicit StreamBase(std::shared_ptr<Handle> handle) : handle_(std::move(handle)) {}
  std::shared_ptr<Handle> handle_;
};

class [[nodiscard]] StreamBase::Emitted {
 public:
  bool await_ready();
  void await_suspend(std::coroutine_handle<> handler);
  void await_resume() const {
    if (!stream_.is_open()) throw StreamCancelled();
  }

 private:
  friend class StreamBase;
  Emitted(StreamBase stream, Term value) : stream_(std::move(stream)), value_(std::move(value)) {}
  StreamBase stream_;
  Term value_;
};

template <class T>
class Stream : public StreamBase {
 public:
  // Sends the value when a handler of an Actor awaits it, and resumes when the consumer has room
  // for another one. Throws StreamCancelled unless the stream is open.
  Emitted emit(const T& value) const { return emit_term(as_term(value)); }
  // Sends the value from any thread, and blocks it until the consumer has room. Returns is_open().
  bool write(const T& value) const { return write_term(as_term(value)); }

 private:
  friend struct Codec<Stream>;
  using StreamBase::open;
  explicit Stream(StreamBase base) : StreamBase(std::move(base)) {}
};

template <class T>
struct Codec<Stream<T>> {
  static std::optional<Stream<T>> decode(const Term& term, Mismatch& mismatch) {
    std::optional<StreamBase> opened = Stream<T>::open(term);
    if (!opened) return mismatch.expected("a new stream of Supervisorring.stream/4", term);
    return Stream<T>(*std::move(opened));
  }
};

}  // namespace supervisorring
