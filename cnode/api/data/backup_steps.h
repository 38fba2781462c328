// BackupSteps: has all members take a step of a backup or a restore, and takes those of others.
//
// docs/internals/protocol.md has the messages, and program/cli/restore_command.h the steps of a
// restore. What a step stops goes on by itself after a while, in case the member that has asked for
// it fails. For an operator's pause, `quiet` is repeated until every member has its record and no
// delivery.
//
// A backup has to be a consistent cut. Under `keep_all` every member of the view has each
// acknowledged write, so it is enough to freeze one copy. Under `quorum` a replica may have one
// member's write, and lack an earlier one of another. So the snapshot takes these steps:
//   1. A `ping` and a barrier show that nobody is slow.
//   2. After `hold`, no member acknowledges a write.
//   3. The member passes another barrier, and freezes its copy (storage/checkpoints/frozen_copy.h).
//   4. It sends `release`. A hold also ends by itself after a second, so the snapshot is discarded
//      if that time has passed or the view has changed.
#pragma once

#include <cstdint>
#include <map>
#include <optional>

#include "api/data/backup.h"
#include "cluster/member/peer_topic.h"
#include "otp/util/shared_function.h"

namespace supervisorring {

// A member that is not released holds its acknowledgements for at least this long.
inline constexpr Duration kLongestHold = std::chrono::seconds(1);

class BackupSteps final : public PeerTopic {
 public:
  enum class Step : std::uint8_t {
    ping,
    hold,     // Acknowledge no write. The argument names the hold.
    release,  // The argument is the same.
    pause,    // Abandon the deliveries, since a restore has set the pause.
    resume,
    settle,        // Is a view after the argument active, and has every stale instance ended?
    start,         // Have all children been started?
    quiet,         // Does the member know the operator's pause, and have its deliveries ended?
    stop_servers,  // The argument is [], [Supervisor] or [Supervisor, Id].
  };
  // Gets a member that has not taken the step, or [].
  using Done = SharedFunction<void(ProcessContext&, const Term& missing)>;

  explicit BackupSteps(const BackupParts& parts) : parts_(parts) {}
  const BackupParts& parts() const { return parts_; }

  // Waits for the members of the view.
  void ask_all(ProcessContext&, Step, const Term& argument, Done);

  // The hook runs at the end of a restore through any member.
  void on_restored(ProcessWork hook) { on_restored_ = std::move(hook); }

  // The time since 1970 at which `ringnode backup` last completed a file through this member.
  std::optional<std::chrono::seconds> last_backup() const { return last_backup_; }
  void note_backup(std::chrono::seconds at) { last_backup_ = at; }

  Result<bool> on_hello(ProcessContext&, const Term& node, const Term& entries) override;
  std::optional<Result<bool>> handle(ProcessContext&, const Term& node, const Term& body) override;
  void gone(ProcessContext&, const Term& node) override { connected_.erase(node); }
  void tick(ProcessContext&) override;

 private:
  struct Round {
    NodeSet awaited;
    Instant until;
    Done then;
  };
  using Reply = SharedFunction<void(ProcessContext&, bool is_taken)>;

  static void send_step(ProcessContext&, const Term& node, std::int64_t round, Step,
                        const Term& argument);
  void answered(ProcessContext&, std::int64_t round, const Term& node, bool is_taken);
  void take(ProcessContext&, Step, const Term& argument, const Reply&);
  void stop_servers(ProcessContext&, const Term& scope) const;
  void enforce(ProcessContext&);
  bool has_settled(ViewNumber after) const;
  bool has_started() const;

  const BackupParts parts_;
  NodeSet connected_;
  std::map<std::int64_t, Round> rounds_;
  std::map<std::int64_t, Instant> holds_;
  ProcessWork on_restored_;
  std::optional<std::chrono::seconds> last_backup_;
};

}  // namespace supervisorring
