// BackupSteps: has all members take a step of a backup or a restore, and takes those of others.
//
// docs/internals/backups.md has the protocol. What a step stops goes on by itself after a while, in
// case the member that has asked for it fails.
#pragma once

#include <cstdint>
#include <functional>
#include <map>
#include <optional>
#include <string>

#include "api/data/backup.h"
#include "cluster/member/peer_topic.h"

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
  using Done = std::function<void(ProcessContext&, const Term& missing)>;

  explicit BackupSteps(const BackupParts& parts) : parts_(parts) {}
  const BackupParts& parts() const { return parts_; }

  // Waits for the members of the view.
  void ask_all(ProcessContext&, Step, const Term& argument, Done);

  // The hook runs at the end of a restore through any member.
  void on_restored(ProcessWork hook) { on_restored_ = std::move(hook); }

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
  using Reply = std::function<void(ProcessContext&, bool is_taken)>;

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
};

}  // namespace supervisorring
