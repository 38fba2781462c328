// StrandHome: what all strands of a node (child_strand.h) share. Threads that are left behind when
// the node ends may still use it.
#pragma once

#include <atomic>
#include <chrono>
#include <memory>
#include <mutex>
#include <span>
#include <vector>

#include "otp/node/ring_time.h"
#include "otp/term/durations.h"
#include "otp/util/shared_function.h"
#include "worker/child/child_events.h"
#include "worker/server/table_request.h"
#include "worker/threads/strand_pool.h"

namespace supervisorring {

class ChildStrand;

// A fatal signal in a callback on a C node. That thread stands still.
struct StrandFault {
  const ChildStrand& strand;
  const char* signal;  // as SIGSEGV
  const char* callback;
  std::span<void* const> frames;  // the innermost first
};

struct StrandHome {
  // What a thread of its own has done for a child.
  struct Done {
    std::weak_ptr<ChildStrand> child;
    RequestId request;
    Term value;
  };
  void add_done(Done);  // any thread
  void hand_on_done();  // the node's thread: to the children
  Instant now() const { return clock ? clock().now : std::chrono::steady_clock::now(); }

  StrandPool& pool;
  Term node = {};     // its name. This and the next are set before the first strand begins
  Term janitor = {};  // the process that is made ready for what is in the lists below
  SharedFunction<void(const StrandFault&)> on_fault = {};  // the same
  std::mutex mutex = {};                                   // guards the next block
  std::vector<Term> released = {};  // pids of killed children whose code has returned
  std::vector<Done> done = {};
  bool over = false;  // the pool may be gone
  SharedDurations calls = {};
  SharedFunction<Time()> clock = {};               // see NativeRuntime::set_clock()
  std::shared_ptr<const RingTime> ring_time = {};  // It is set like `node`, except in a TestWorker.
  std::atomic<std::int64_t> test_clock_ms = 0;     // It is 0 outside of a sandbox.
  // A TestWorker takes the operations of durable.h here. A time is that of postpone().
  using Post = std::variant<TablePost, std::chrono::milliseconds>;
  SharedFunction<void(const Post&)> on_post = {};
};

}  // namespace supervisorring
