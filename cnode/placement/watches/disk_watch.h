// DiskWatch: notices that this member's disk is slow, hangs or fails.
//
// Writes that were acknowledged from memory may then be only on the disks of others. The member
// notes that in an empty file, which even a full disk usually takes. If it starts with that file,
// it tells the others, so that no view goes on from such disks alone (cluster/views/next_view.h).
#pragma once

#include "placement/membership/view_driver.h"

namespace supervisorring {

struct DiskHealth {
  enum class State : std::uint8_t { ok, slow, hangs };
  State state = State::ok;
  Duration latency{};  // It is that of the slowest file.
  std::string note;    // It names the node and the file, unless the state is ok.
};

class DiskWatch final : public PeerTopic {
 public:
  struct Options {
    bool was_behind = false;  // The member has started with that file.
    bool syncs_checkpoints = false, syncs_specs = false;
  };
  DiskWatch(Term self, ViewDriver&, Stores&, Options);

  DiskHealth health(Instant now) const;
  bool has_stalled() const { return has_stalled_; }
  // Runs `then` when the disk has all writes so far, or is known to stall.
  void after_sync(ProcessContext&, ProcessWork then);
  // Call it after each write of either store.
  void written(ProcessContext&);

  std::optional<Term::Pair> entry() const override;
  Result<bool> on_hello(ProcessContext&, const Term& node, const Term& entries) override;
  void gone(ProcessContext&, const Term& node) override;
  void tick(ProcessContext&) override;

 private:
  bool checkpoints_stall(Instant now) const;
  bool specs_stall(Instant now) const;
  void update_file(ProcessContext&);
  void announce_failure(ProcessContext&);

  const Term self_;
  ViewDriver& views_;
  Stores& stores_;
  const Options options_;
  bool has_file_;
  bool has_stalled_ = false;  // at the last tick
  DiskHealth::State logged_ = DiskHealth::State::ok;
  std::optional<SyncPoint> backlog_;  // The file stays until the disk has this.
  SyncPoint awaited_;
  ProcessWork after_sync_;
};

}  // namespace supervisorring
