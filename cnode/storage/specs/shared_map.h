// SharedMap: a replicated map (spec_map/) that our members keep, and who waits for its changes.
//
// Derive from it, and add the object to the member's topics. start() it before the node
// starts. changed() is called for each key that has another value. What other members say comes
// from the peer process, what the disk has written by persisted().
#pragma once

#include <deque>
#include <optional>
#include <random>
#include <string>
#include <vector>

#include "cluster/gossip/ring_view.h"
#include "cluster/member/current_view.h"
#include "cluster/member/peer_topic.h"
#include "cluster/member/peers.h"
#include "cluster/member/settings.h"
#include "cluster/member/store_result.h"
#include "otp/util/shared_function.h"
#include "storage/embedded/write_timer.h"
#include "storage/interface/upcalls.h"
#include "storage/spec_map/replica.h"

namespace supervisorring {

// A member that is connected and does not answer holds up no change for longer.
inline constexpr Duration kSharedChangeTimeout = std::chrono::seconds(5);

// The key of the row that marks a file which has replaced a corrupt one, until it has the data.
inline constexpr const char* kLostRow = "lost";
inline constexpr const char* kNoListRemedy =
    "children.db was corrupt, and no member that is up has the list of children. Start one that "
    "has it. If none is left, stop a node, and put back a copy of its children.db, or delete "
    "children.db* and use ringnode restore";

class SharedMap : public PeerTopic {
 public:
  // Keeps the rows of the map, and calls persisted() for each number in their order.
  class Disk {
   public:
    virtual ~Disk() = default;
    virtual void write(std::int64_t number, std::vector<replica::Row> rows) = 0;
    virtual std::string failure() const = 0;  // of the last attempt to write, or nothing
    virtual void flush() = 0;                 // returns when it has tried to write all rows
    // Counts the transactions that the file has ever synced, so an older copy has fewer.
    virtual std::int64_t transactions() const = 0;
  };
  struct DiskFailure {
    std::string why;
    Instant since;
  };
  using Then = SharedFunction<void(ProcessContext&)>;
  // Gets ok when a change is acknowledged, or {error, Why}.
  using Answer = StoreAnswer;

  // `topic`: an atom, which its messages begin with. `name`: for the log. `copies`: members that
  // know a change when it is acknowledged, or all that are up.
  SharedMap(const RingView&, const MemberSettings&, const Peers&, CurrentView&, const StoreCheck&,
            const char* topic, std::string name, std::size_t copies);

  // Before the node starts. `rows`: what the disk holds. Without a disk a change counts as written
  // at once.
  Result<bool> start(const std::vector<replica::Row>& rows, Disk* disk, std::uint64_t seed);
  // The same: a change is acknowledged when so many members have it.
  void set_copies(std::size_t copies) { copies_ = copies; }
  // The same: and when so many have it on their disks, or a quorum if that is more.
  void set_sync(std::size_t disks) { sync_disks_ = disks; }
  void persisted(ProcessContext&, std::int64_t number);
  void flush();  // blocks until the disk has tried to write all changes

  bool has_disk() const { return disk_ != nullptr || failure_; }
  const std::optional<DiskFailure>& disk_failure() const { return failure_; }
  // All that is here now is on the disk when written() has reached given().
  std::int64_t given() const { return given_; }
  std::int64_t written() const { return written_; }
  std::int64_t transactions() const { return disk_ != nullptr ? disk_->transactions() : 0; }
  const store::WriteTimer& timer() const { return timer_; }
  std::int64_t life() const { return map_.life(); }
  // It has not heard from any other member yet, or gets changes that it lacks.
  bool is_fetching() const { return map_.is_fetching(); }
  bool is_copying() const { return map_.is_filling(); }  // it gets the whole map, in many parts

  // The map here is lost from a corrupt file until it has been copied.
  bool is_lost() const { return is_lost_; }
  // It is lost, or this member is new and would take a lost one for an empty one.
  bool awaits_copy() const;
  bool lacks_source() const;  // and no copy has begun for a while
  // A lost map counts as copied only from the members for which this holds.
  using IsSource = SharedFunction<bool(const Term& node)>;
  void limit_sources(IsSource is_source) { is_source_ = std::move(is_source); }
  void note_earlier_view() { has_had_view_ = true; }

  // This member knows what the members know that are up.
  bool ready() const;
  // Runs `then` when it does.
  void when_ready(ProcessContext&, Then then);
  // For each new view: tells its members what is here.
  void synchronize(ProcessContext&);
  bool has_caught_up() const;  // with what all members of the view have told
  // A view has passed without this member: no change that waits will be acknowledged.
  void fence(ProcessContext&);

  // The node has ended. Who waits may hold the object that this one belongs to.
  virtual void forget_callers() {
    waiting_.clear();
    not_ready_.clear();
  }

  // ---- from the peer process ----------------------------------------------------------------
  // The member, which has said hello, or this one may belong to another cluster now.
  void refresh_peer(ProcessContext&, const Term& node);
  std::optional<Term::Pair> entry() const override;
  Result<bool> on_hello(ProcessContext&, const Term& node, const Term& entries) override;
  std::optional<Result<bool>> handle(ProcessContext&, const Term& node, const Term& body) override;
  void gone(ProcessContext&, const Term& node) override;
  void ring_changed(ProcessContext&) override;
  void tick(ProcessContext&) override;

 protected:
  const Replica& map() const { return map_; }
  // False: there was nothing to remove, and `then` will not be called.
  bool change(ProcessContext&, const Term& key, const std::optional<Term>& value, Answer then,
              const std::vector<replica::Dot>* replaces = nullptr);
  // Answers as a change of the key would, without writing it again (Replica::confirm).
  void confirm(ProcessContext&, const Term& key, const Term& unused, Answer then);
  // False: this member has written the key, and too few others are known to have that.
  bool is_acknowledged(const Term& key) const { return map_.change_of(key) <= acknowledged_; }
  virtual void changed(ProcessContext&, const Term& key) = 0;  // not for what the disk held
  virtual bool needs_disk(const Term& /*key*/) const { return false; }  // even without set_sync()
  virtual void settled(ProcessContext&) {}  // after what came in has been worked in

  const RingView& ring_;
  const MemberSettings& settings_;
  const Peers& peers_;
  CurrentView& views_;
  const StoreCheck& check_;

 private:
  struct Waiting {
    std::int64_t change;
    Instant until;
    Answer then;
  };

  struct Unsaved {
    std::int64_t change;
    Instant since;
  };
  void await(ProcessContext&, std::int64_t change, Answer then);
  void check_disk(Instant now);
  std::int64_t may_acknowledge(Instant now) const;
  bool has_spoken(const Term& node) const;
  void refresh_ring();
  std::vector<Term> view_members() const;
  void perform(ProcessContext&, replica::Sending = replica::Sending::now);
  void perform_one(ProcessContext&, replica::Effect&);
  void answer(ProcessContext&, std::int64_t up_to, const StoreResult& result);

  bool is_new() const;
  void note_loss(ProcessContext&, const Term& node, const Term& entries);
  void offer_copy(ProcessContext&, const Term& node);
  void accept_copy(ProcessContext&);
  void check_losses(ProcessContext&);

  const Term topic_;
  const std::string name_;
  std::mt19937_64 random_;
  Replica map_;
  Disk* disk_ = nullptr;
  std::size_t copies_;
  std::size_t sync_disks_ = 0;
  std::int64_t last_for_disk_ = 0;  // the last change that needs_disk()
  std::optional<DiskFailure> failure_;
  store::WriteTimer timer_;
  std::int64_t given_ = 0, written_ = 0;      // numbers of the disk's writes
  std::int64_t in_memory_ = 0, on_disk_ = 0;  // the changes that enough members have there
  std::deque<Unsaved> unsaved_;               // those after `on_disk_`
  std::int64_t acknowledged_ = 0;  // under `quorum`, callers are told only in an active view
  std::deque<Waiting> waiting_;    // for acknowledgements, in the order of their changes
  std::vector<Then> not_ready_;
  Instant waiting_since_{};  // the first of them
  std::optional<Instant> next_tick_;
  bool is_lost_ = false, has_had_view_ = false;
  NodeSet lost_peers_, intact_peers_;  // the connected members that are known to be so
  IsSource is_source_ = [](const Term&) { return true; };
  int ticks_without_source_ = 0;
};

}  // namespace supervisorring
