// ActorBase: the part of an Actor (actor.h) that does not depend on its types. A change to its
// layout needs a new kWorkersAbi (worker.h).
//
// Invariants:
//   - At most one handler is under way. While it is suspended, the worker receives only the answers
//     to its own requests. Messages, timers and the steps of a handoff wait in their order.
//   - A state is never saved halfway through a handler, unless that handler asks for it.
//   - A suspended handler is destroyed before terminate(), and before any member of the worker.
#pragma once

#include <cstdint>
#include <functional>
#include <optional>
#include <string_view>

#include "supervisorring/gen_server.h"
#include "supervisorring/result.h"
#include "supervisorring/task.h"

namespace supervisorring {

namespace detail {
class TermWriter;
enum class WithVersion : bool { no, yes };

// The running handler is for a saved message or timer.
bool is_delivery();
// No handler takes the current message. Throws GenServer::Exit if it is a saved one (durable.h),
// which must not be dropped.
void fail_if_durable(std::string_view why);
// The same for a cast that a migrate function has sent. The handoff then fails.
void fail_if_transferred(std::string_view why);

// Returns a function that runs `work` on another thread, where a fault then counts as one of the
// calling worker. That worker has to outlive the work.
std::function<void()> on_behalf_of_worker(std::function<void()> work);
// Runs `body` on each thread of the pool for offload(). They have the stack of a handler.
void start_offload_threads(const std::function<void()>& body);
}  // namespace detail

// A further base for the class of a server on demand. activate() runs in each new object, when it
// has its saved state and before its first message. A change that it makes is saved before any
// reply.
//
//     struct Visits : Actor<Visits, Count>, Activated {
//       void activate() override { ++state.value; }
//       std::int64_t get() const { return state.value; }
//     };
//     SR_HANDLERS(Visits, get);
class __attribute__((visibility("default"))) Activated {
 public:
  virtual ~Activated() = default;
  virtual void activate() = 0;
};

// A further base for the class of a server that has rows (durable.h). upgrade_row() runs at each
// read of a row that an older version of the state has put, and returns the row's new value. That
// value is not saved. To test it, give a TestWorker such rows in AsServer::rows.
//
//     struct Notes : Actor<Notes, Level>, UpgradesRows {
//       Term upgrade_row(std::int64_t, std::string_view, const Term& old) override {
//         return tuple(atom("text"), old);
//       }
//     };
//     SR_HANDLERS(Notes);
class __attribute__((visibility("default"))) UpgradesRows {
 public:
  virtual ~UpgradesRows() = default;
  virtual Term upgrade_row(std::int64_t version, std::string_view collection, const Term& old) = 0;
};

class ActorBase : public GenServer {
 public:
  // The actor whose handler runs on this thread. Throws std::logic_error anywhere else.
  static ActorBase& current();

  // For awaitables (awaitables.h). Each `then` runs once, in this worker.
  using GenServer::process;
  void after_delay(detail::AnyDuration delay, Continuation then);
  void after_checkpoint(Continuation then);

  // For the program. Each does without a Term (direct_codec.h), or returns nullopt. The program
  // then calls handle_call() or save_state(). The second returns the version of the state.
  virtual std::optional<CallReaction> call_from_bytes(std::string_view /*request*/,
                                                      const Term& /*arguments*/, const From&) {
    return std::nullopt;
  }
  virtual std::optional<std::int64_t> state_to_bytes(detail::TermWriter&,
                                                     detail::WithVersion) const {
    return std::nullopt;
  }
  // Returns the encoding of what the state's type makes of a saved state, or nullopt if the class
  // has no such type. The second lists the structs inside it (saved_term.h).
  virtual std::optional<Result<Term>> reencoded(const Term&) const { return std::nullopt; }
  virtual Term nested_defaults() const { return {}; }

 protected:
  // Fails the running delivery, and keeps the object. Returns false if there is none.
  static bool refuse_delivery(std::string_view why);
  // Runs a handler that is a coroutine. An exception that leaves it counts as in any other handler.
  void run(Task<> handler);
  // As Reply::after_checkpoint(), for a call that was not answered at once, or for no call.
  void reply_after_checkpoint(const std::optional<From>& from, Term value);
  // Precedes each handler. A server on demand does not encode its state after one that only reads.
  static void note_handler(bool only_reads, bool is_coroutine);
  // Returns the reply for a caller that decodes it, or nullopt if it needs a Term after all.
  static std::optional<Term> encoded_reply(detail::TermWriter& written);

 private:
  friend class ChildStrand;
  bool is_suspended() const { return handler_.has_value(); }
  void cancel() { handler_.reset(); }
  void continued() final;

  std::optional<Task<>> handler_;
};

}  // namespace supervisorring
