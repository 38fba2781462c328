// ReadQueue: holds the requests to the embedded store until this member's replica may be read.
//
// A request runs when the store is available, its barrier has passed, and the repair of its child's
// lost records has ended. The requests of one child run in their order. FoundingGate, below, holds
// them before that.
#pragma once

#include <deque>
#include <optional>
#include <string>
#include <unordered_map>

#include "cluster/gossip/ring_view.h"
#include "cluster/member/current_view.h"
#include "otp/util/shared_function.h"
#include "storage/checkpoints/replica_driver.h"
#include "storage/interface/store.h"

namespace supervisorring {

class ReadQueue {
 public:
  using Answer = Store::Answer;
  using Run = SharedFunction<void(ProcessContext&, const Answer&)>;
  enum class Barrier : bool { no, yes };

  // `on_first_available` runs once, before the first request that finds the store available.
  ReadQueue(const RingView& ring, const CurrentView& views, ReplicaDriver& records,
            SharedFunction<void()> on_first_available)
      : ring_(ring),
        views_(views),
        records_(records),
        on_first_available_(std::move(on_first_available)) {}

  bool is_available() const;
  bool has_been_available() const { return has_been_available_; }
  bool has_waiting(const std::string& name) const { return waiting_of_.contains(name); }

  // Passes `then` to `run`, or gives it an error. `name` is the child's stored name, and is empty
  // for a scan. Without `patience`, the request waits for as long as this member may get a view.
  void when_readable(ProcessContext&, const std::string& name, Barrier,
                     std::optional<Duration> patience, Answer then, Run run);
  // Runs the requests whose barriers have passed.
  void run_ready(ProcessContext&);
  // Refuses the requests that have waited too long, and in a minority all of them.
  void expire(ProcessContext&);
  // Refuses all requests, since a view has passed without this member.
  void fence(ProcessContext&);
  void forget_callers() { waiting_.clear(); }

 private:
  struct Waiting {
    std::string name;
    store::Round barrier;
    Instant since;
    std::optional<Duration> patience;
    Run run;
    Answer then;
  };

  store::Replica& replica() const { return records_.replica(); }
  void note_available();
  void run_repaired(ProcessContext&, const std::string& name, const std::string& first_part,
                    const Run&, const Answer&);
  Waiting next_waiting();

  const RingView& ring_;
  const CurrentView& views_;
  ReplicaDriver& records_;
  const SharedFunction<void()> on_first_available_;
  bool has_been_available_ = false;
  std::deque<Waiting> waiting_;
  std::unordered_map<std::string, std::size_t> waiting_of_;  // It counts them by name.
};

// FoundingGate: holds the children's requests for saved states while this member may not save.
//
// It may be a new build that cannot reach its cluster, so it neither saves a state nor says that
// there is none. A request that has waited for kStoreTimeout fails with the remedy.
class FoundingGate {
 public:
  using Run = SharedFunction<void(ProcessContext&, StoreAnswer)>;

  explicit FoundingGate(CurrentView& views) : views_(views) {}

  // It stays closed while requests wait, so that later ones do not overtake them.
  bool is_closed() const {
    return !is_releasing_ && (!waiting_.empty() || !views_.identity().may_save());
  }
  // Passes `then` to `run` once the member may save, or gives it an error.
  void hold(ProcessContext&, StoreAnswer then, Run run);
  // Runs or refuses the requests that are due.
  void release(ProcessContext&);
  void forget_callers() { waiting_.clear(); }

 private:
  struct Waiting {
    Instant since;
    StoreAnswer then;
    Run run;
  };

  CurrentView& views_;
  std::deque<Waiting> waiting_;
  bool is_releasing_ = false;
};

}  // namespace supervisorring
