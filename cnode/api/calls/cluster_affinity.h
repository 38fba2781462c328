// ClusterAffinity: keeps a client with the cluster that it has used (api/admin/cluster_requests.h).
//
// erl/calls/supervisorring_affinity.erl is the same on a BEAM.
#pragma once

#include <optional>
#include <unordered_map>

#include "otp/node/process.h"

namespace supervisorring {

class ClusterAffinity {
 public:
  // Returns what the connected member has said last, or nullopt until its first answer. It is asked
  // in the background, at most once a second.
  std::optional<bool> admits(ProcessContext&, const Term& member);

 private:
  class Question;
  struct Verdict {
    std::optional<bool> is_same;
    Instant ask_at{};
  };

  Term token_ = atom("none");
  std::unordered_map<Term, Verdict> verdicts_;
};

}  // namespace supervisorring
