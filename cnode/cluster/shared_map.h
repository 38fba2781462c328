// SharedMap: a replicated map (replica/) that our members keep, and who waits for its changes.
//
// Derive from it, and add the object to SupervisionState::topics. start() it before the node
// starts. changed() is called for each key that has another value. What other members say comes
// from the peer process, what the disk has written by persisted().
#pragma once

#include <deque>
#include <functional>
#include <optional>
#include <random>
#include <string>
#include <vector>

#include "cluster/peer_topic.h"
#include "replica/replica.h"

namespace supervisorring {

struct SupervisionState;

// A member that is connected and does not answer holds up no change for longer.
inline constexpr Duration kSharedChangeTimeout = std::chrono::seconds(5);

class SharedMap : public PeerTopic {
 public:
  // Keeps the rows of the map, and calls persisted() for each number in their order.
  class Disk {
   public:
    virtual ~Disk() = default;
    virtual void write(std::int64_t number, std::vector<replica::Row> rows) = 0;
  };
  using Then = std::function<void(ProcessContext&)>;
  // Gets ok when a change is acknowledged, or {error, Why}.
  using Answer = std::function<void(ProcessContext&, Term)>;

  // `topic`: an atom, which its messages begin with. `name`: for the log. `copies`: members that
  // know a change when it is acknowledged, or all that are up.
  SharedMap(SupervisionState&, const char* topic, std::string name, std::size_t copies);

  // Before the node starts. `rows`: what the disk holds. Without a disk a change counts as written
  // at once.
  Result<bool> start(const std::vector<replica::Row>& rows, Disk* disk, std::uint64_t seed);
  // The same: when a change is acknowledged.
  void acknowledge(std::size_t copies, bool on_disk) { copies_ = copies, on_disk_ = on_disk; }
  void persisted(ProcessContext&, std::int64_t number);

  // This member knows what the members know that are up.
  bool ready() const;
  // Runs `then` when it does.
  void when_ready(ProcessContext&, Then then);
  // For each new view: tells its members what is here.
  void synchronize(ProcessContext&);
  bool has_caught_up() const;  // with what all members of the view have told
  // A view has passed without this member: no change that waits will be acknowledged.
  virtual void fence(ProcessContext&);

  // The node has ended. Who waits may hold the object that this one belongs to.
  virtual void forget_callers() { waiting_.clear(), not_ready_.clear(); }

  // ---- from the peer process ----------------------------------------------------------------
  Result<bool> heard(ProcessContext&, const Term& node, const Term& entries) override;
  std::optional<Result<bool>> handle(ProcessContext&, const Term& node, const Term& body) override;
  void gone(ProcessContext&, const Term& node) override;
  void ring_changed(ProcessContext&) override;
  void sweep(ProcessContext&) override;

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
  virtual void settled(ProcessContext&) {}  // after what came in has been worked in

  SupervisionState& all_;

 private:
  struct Waiting {
    std::int64_t change;
    Instant until;
    Answer then;
  };

  bool has_spoken(const Term& node) const;
  void look_at_ring();
  std::vector<Term> view_members() const;
  void perform(ProcessContext&);
  void perform_one(ProcessContext&, replica::Effect&);
  void answer(ProcessContext&, std::int64_t up_to, const Term& result);

  const Term topic_;
  const std::string name_;
  std::mt19937_64 random_;
  Replica map_;
  Disk* disk_ = nullptr;
  std::size_t copies_;
  bool on_disk_ = false;
  std::int64_t acknowledged_ = 0;  // under `quorum`, callers are told only in an active view
  std::deque<Waiting> waiting_;    // for acknowledgements, in the order of their changes
  std::vector<Then> not_ready_;
  Instant waiting_since_{};  // the first of them
  std::optional<Instant> next_tick_;
};

}  // namespace supervisorring
