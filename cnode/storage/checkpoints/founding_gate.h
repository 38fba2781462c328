// FoundingGate: holds the children's requests for saved states while the ring awaits its founding.
//
// Such a ring may be a new build that cannot reach its cluster, so it neither saves a state nor
// says that there is none. A request that has waited for kStoreTimeout fails with the remedy.
#pragma once

#include <deque>
#include <functional>

#include "cluster/member/settings.h"
#include "cluster/member/store_result.h"
#include "otp/node/process.h"

namespace supervisorring {

class FoundingGate {
 public:
  using Run = std::function<void(ProcessContext&, StoreAnswer)>;

  explicit FoundingGate(const MemberSettings& settings) : settings_(settings) {}

  // It stays closed while requests wait, so that later ones do not overtake them.
  bool is_closed() const {
    return !is_releasing_ && (!waiting_.empty() || settings_.founder->awaits_founding());
  }
  // Passes `then` to `run` once the ring is founded, or gives it an error.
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

  const MemberSettings& settings_;
  std::deque<Waiting> waiting_;
  bool is_releasing_ = false;
};

}  // namespace supervisorring
