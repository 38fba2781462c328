// MemoryWatch: has the supervisors passivate idle servers while the memory is nearly full.
//
// It cannot tell how much a server holds, or when the allocator gives that back. So it takes a
// share of the servers at each look, which grows with the excess, until the memory is below the
// mark. Activations never wait for it, since another program may be what fills the memory.
#pragma once

#include <cstdint>

#include "cluster/member/peer_topic.h"
#include "supervision/servers/process_budget.h"

namespace supervisorring {

class MemoryWatch final : public PeerTopic {
 public:
  MemoryWatch(const Supervisors& supervisors, const ProcessBudget& budget)
      : supervisors_(supervisors), budget_(budget) {}

  void set_source(ReadMemory read) { read_ = std::move(read); }
  void note_activation(ProcessContext&);
  void tick(ProcessContext&) override;

 private:
  void look(ProcessContext&);

  const Supervisors& supervisors_;
  const ProcessBudget& budget_;
  ReadMemory read_ = [] { return ResourceUsage{}; };
  Instant looked_at_{};
  std::uint64_t activations_ = 0;  // since then
  double share_ = 0;               // of the memory that was in use then
};

}  // namespace supervisorring
