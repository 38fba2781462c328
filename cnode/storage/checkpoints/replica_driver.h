// ReplicaDriver: connects this member's replica (storage/embedded/replica.h) to the other members,
// the views and the timers, and answers those who wait for it.
//
// It runs in the peer process. Requests may come from any process, and answers come in any.
//
// A member outside the others' view promises no view until it has synced what they had when it met
// them. One that has lost its file forgets the voters, so it counts as wiped. If it has set a
// corrupt file aside (corruption_watch.h), it copies only from a member that was active in a later
// view. A member of its own last view also qualifies, if that has at least as many changes as the
// mark of the lost file (cluster/views/disk_marks.h).
#pragma once

#include <deque>

#include "cluster/gossip/ring_view.h"
#include "cluster/member/current_view.h"
#include "cluster/member/peer_topic.h"
#include "cluster/member/peers.h"
#include "cluster/member/settings.h"
#include "cluster/member/store_result.h"
#include "cluster/views/view.h"
#include "otp/node/post_box.h"
#include "otp/util/shared_function.h"
#include "storage/checkpoints/corruption_watch.h"
#include "storage/embedded/memory_disk.h"
#include "storage/embedded/replica.h"
#include "storage/interface/upcalls.h"

namespace supervisorring {

// A write that has not committed by then is answered with `not_replicated`.
inline constexpr Duration kStoreTimeout = std::chrono::seconds(5);

struct EmbeddedOptions {
  store::Disk* disk = nullptr;  // not owned. Null: the records are kept in memory
  std::size_t sync_disks = 0;   // A write waits for so many disks, and for a quorum of them.
  store::Limits limits;
};

// A database file that this member has replaced with an empty one, since it was corrupt.
struct SetAside {
  std::string path;  // It is empty if there is no such file.
  store::LostWrites writes;

  // Returns the beginning of the remedy while no member can give this one the data.
  std::string note() const {
    if (path.empty()) return {};
    return "the newest writes may be only in " + path +
           " (to go on without them, move it away and restart the node), since ";
  }
};

class ReplicaDriver final : public PeerTopic {
 public:
  // Gets ok or an error.
  using Answer = StoreAnswer;
  class Listener {
   public:
    virtual ~Listener() = default;
    virtual void changed(const store::Key&) = 0;  // by another member
    virtual void stepped(ProcessContext&) = 0;    // barriers may have passed
    virtual void swept(ProcessContext&) = 0;
  };

  ReplicaDriver(const RingView& ring, const MemberSettings& settings, const Peers& peers,
                PostBox& peer_box, CurrentView& views, const StoreCheck& check)
      : ring_(ring),
        settings_(settings),
        peers_(peers),
        peer_box_(peer_box),
        views_(views),
        check_(check) {}
  // Call both before the node starts.
  void set_listener(Listener& listener) { listener_ = &listener; }
  void start(const EmbeddedOptions&, std::uint64_t seed);

  store::Replica& replica() const { return *replica_; }
  bool has_disk() const { return options_.disk != nullptr; }
  bool syncs() const { return options_.sync_disks > 0; }
  // Writes may commit without this member, so a read needs a barrier.
  bool may_lag() const { return !group_.voters.empty(); }

  // ---- requests --------------------------------------------------------------------------------
  // Error: it is not written.
  Result<store::Dot> write(ProcessContext&, store::Write);
  // The same for a key that an instance here may hold, which then finds its state replaced.
  Result<store::Dot> write_for_holder(ProcessContext&, store::Write);
  // Answers when that write of this member has committed.
  void await(ProcessContext&, store::Sequence, Answer);
  store::Round barrier(ProcessContext&);
  // Answers ok when this member is active and has all that has committed.
  void after_barrier(ProcessContext&, Answer);
  // Runs the work once the condition holds, which is checked after each step. Other inputs get
  // their turn between two such works.
  using Condition = SharedFunction<bool(const store::Replica&, Instant now)>;
  void in_turn(ProcessContext&, Condition, ProcessWork);
  // Makes this a new, empty replica. REQUIRES: it shares its records with nobody until `then`.
  void erase_all(ProcessContext&, ProcessWork then);
  // Answers ok when the record is good, and otherwise with a text that says what to do.
  void repair(ProcessContext&, const store::Key&, Answer);
  void announce_writes(ProcessContext&);
  // While a backup takes its snapshot, writes go on but are not acknowledged.
  void hold_answers(ProcessContext&, bool holds);
  void pause_disk(ProcessContext&, bool is_paused);
  void forget_callers() {
    waiting_.clear();
    repairing_.clear();
    reading_.clear();
    turns_.clear();
  }

  // ---- who has the data ------------------------------------------------------------------------
  // This member lacks some of what the members that are up had when it met them.
  bool is_learner() const;
  // Returns nullopt unless catching up takes more than a moment.
  std::optional<store::CopyProgress> progress() const;
  bool is_far_behind() const;  // It has been catching up for seconds.
  // Only a member that has the file's writes may replace it. Call it before the node starts.
  void note_set_aside(SetAside);
  const SetAside& set_aside() const { return set_aside_; }
  bool has_writes_set_aside(const Term& node) const;
  bool has_heard_all() const;  // the members that are up
  bool has_all_of_group() const;
  enum class Kept : bool { in_memory, on_disk };
  struct Successors {
    NodeSet with_data, without_data;
  };
  // Tells which of the members that stay have all that `clock` covers, and asks the others again.
  Successors successors(ProcessContext&, const store::Clock&, Kept);

  // ---- inputs ----------------------------------------------------------------------------------
  // A view has passed without this member, so no write that waits will be acknowledged.
  void fence(ProcessContext&);
  void written(ProcessContext&, const std::optional<store::DiskError>&);
  bool handle_timer(ProcessContext&, const Term& message);  // false: it is another message

  std::optional<Term::Pair> entry() const override;
  Result<bool> on_hello(ProcessContext&, const Term& node, const Term& entries) override;
  std::optional<Result<bool>> handle(ProcessContext&, const Term& node, const Term& body) override;
  void gone(ProcessContext&, const Term& node) override;
  // Also for each new view, whose members get the clock before this returns.
  void ring_changed(ProcessContext&) override;
  void tick(ProcessContext&) override;

 private:
  struct Waiting {
    Instant until;
    Answer then;
  };
  struct Turn {
    Condition is_due;
    ProcessWork work;
  };
  struct Connected {
    Term writer;           // from its hello
    bool is_peer = false;  // the replica knows it
  };

  void refresh_members();
  store::Group wanted_group() const;
  void drop_peer(const Term& node, Connected&);
  bool lacks_source() const;
  void step_soon(ProcessContext&);
  void step(ProcessContext&);
  void send(ProcessContext&, const std::vector<store::Send>&);
  bool may_acknowledge() const;
  void answer(ProcessContext&, store::Sequence up_to, const StoreResult& result);
  void conclude(ProcessContext&, const store::RepairEnded&);
  void answer_readers(ProcessContext&);
  void go_on_erasing(ProcessContext&);
  std::deque<Turn>::iterator next_turn(Instant now);
  void set_timer(ProcessContext&);
  void check_damage(ProcessContext&);

  const RingView& ring_;
  const MemberSettings& settings_;
  const Peers& peers_;
  PostBox& peer_box_;
  CurrentView& views_;
  const StoreCheck& check_;
  Listener* listener_ = nullptr;
  EmbeddedOptions options_;
  store::MemoryDisk memory_;
  std::unique_ptr<store::Replica> replica_;
  std::map<Term, Connected, Precedes> connected_;
  store::Group group_;

  std::multimap<store::Sequence, Waiting> waiting_;
  std::multimap<store::Key, Answer> repairing_;
  std::multimap<store::Round, Waiting> reading_;
  std::deque<Turn> turns_;
  ProcessWork erased_;  // while erase_all() is under way
  bool step_is_due_ = false, holds_answers_ = false;
  bool is_disk_paused_ = false;
  std::optional<Instant> timer_at_;
  Term timer_;
  CorruptionWatch corruption_;
  SetAside set_aside_;
  int ticks_without_source_ = 0, ticks_behind_ = 0;
};

// What an operator can do while no member can give this one the data.
inline constexpr const char* kNoSourceRemedy =
    "no member that is up has all checkpoints. Start one that has them. If none is left, stop the "
    "nodes, and put back a copy of states.db, or delete that file and use ringnode restore";

}  // namespace supervisorring
