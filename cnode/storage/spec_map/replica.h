// Replica: one member's copy of a map that several members keep alike, without a master.
//
// start() with what the disk held, then members() and connected(). Report what happens as inputs,
// and perform take_effects() after each. Call tick() every kTick. A write goes to all connected
// members at once; who was away gets what it lacks. After writes on both sides of a partition a key
// has the values of both, until the next write replaces them.
//
//     Replica map(self, 2, random);
//     map.start(rows_on_disk);
//     const auto change = map.write(key, value);  // the caller waits for Acknowledged
//     for (const Effect& effect : map.take_effects()) std::visit(driver, effect);
//
// docs/internals/protocol.md ("The replicated map") has the rules and the messages. Pure: no clock,
// no file, no socket.
#pragma once

#include <chrono>
#include <deque>
#include <map>
#include <unordered_set>
#include <variant>
#include <vector>

#include "otp/util/shared_function.h"
#include "storage/spec_map/dotted_map.h"
#include "storage/spec_map/limits.h"
#include "storage/spec_map/snapshot.h"

namespace supervisorring {

namespace replica {

inline constexpr std::chrono::seconds kTick{10};

// Write these rows in one transaction, then call persisted(number). That may be later, and many
// together, as long as they are written in their order; nothing else waits for it.
struct Store {
  std::int64_t number;
  std::vector<Row> rows;
};
struct Send {
  Term member, message;
};
// find() answers something else than before for these keys.
struct Changed {
  std::vector<Term> keys;
};
// All changes up to this one, as write() numbered them, are with so many members: `copies`, or all
// when those are fewer. Comes once for their memories, and once for their disks.
struct Acknowledged {
  std::int64_t up_to;
  std::size_t members;
  bool on_disk;
};
// This member had missed too much to be merged, so it took the map as the others have it, and wrote
// its own recent values again. Changes not acknowledged until now never will be: find() says what
// became of them.
struct StartedAnew {};
// `later`: own changes go out with the next message or call, together with those that follow.
enum class Sending : bool { now, later };

using Effect = std::variant<Store, Changed, StartedAnew, Send, Acknowledged>;
using Effects = std::vector<Effect>;

}  // namespace replica

class Replica {
 public:
  // `copies`: members that have a change when it is acknowledged, this one included. `random`: any
  // 64 bits, others each time and on each member.
  Replica(Term self, std::size_t copies, SharedFunction<std::uint64_t()> random,
          const replica::Limits& limits = {});
  Replica(const Replica&) = delete;

  // ---- inputs ----
  // All rows that were stored, in any order. Error: they are no rows of such a map. Nothing has
  // been taken then, and nothing may be stored over them.
  Result<bool> start(const std::vector<replica::Row>& rows);
  // And among whom: members that are not connected have nothing. Unless this is said, all that are
  // connected count.
  void set_copies(std::size_t copies, std::vector<Term> among);
  // The same for their disks. Unless this is said, it is `copies`.
  void set_disk_copies(std::size_t copies) { disk_copies_ = copies; }
  // A change also waits for so many of these members.
  struct Quorum {
    std::vector<Term> voters;
    std::size_t in_memory = 0, on_disk = 0;
  };
  void set_quorum(Quorum quorum) { quorum_ = std::move(quorum); }
  // Only a quorum acknowledges, so the others know every change of this member that counts.
  void set_fenced(bool is_fenced) { is_fenced_ = is_fenced; }
  // All members of the ring, up or not, this one included. Who is none is not spoken to.
  void members(std::vector<Term>);
  void connected(const Term& member);
  bool is_connected(const Term& member) const { return connected_.contains(member); }
  void disconnected(const Term& member);  // nothing that it sent before may come after this
  // Error: refused, with one line for the log.
  Result<bool> received(const Term& member, const Term& message);
  // nullopt removes the key. Answers the number of the change, which is above all before it; 0:
  // there was nothing to remove. Error: too large, or the map is full.
  // `replaces`: only these versions of the key; null: all of them.
  Result<std::int64_t> write(const Term& key, const std::optional<Term>& value,
                             const std::vector<replica::Dot>* replaces = nullptr);
  // Makes a change that leaves the map as it is, and that a member takes only once it has seen the
  // versions of `key`. So its acknowledgement is theirs. `unused`: a key that has no value.
  std::int64_t confirm(const Term& key, const Term& unused);
  void persisted(std::int64_t store);  // this Store, and all before it
  void tick();
  // Asks the members that are not known to have all that this one has written. For a write that is
  // waited for: members that have only just met may have missed it, or its confirmation.
  void remind();
  // Tells these members what is here, and waits for no other member's changes any more.
  void synchronize(const std::vector<Term>& members);

  // ---- outputs ----
  replica::Effects take_effects(replica::Sending = replica::Sending::now);

  // ---- looking ----
  // Empty: no such key. More than one value after concurrent writes, in an order that all share.
  replica::Versions find(const Term& key) const { return map_.find(key); }
  // {Key, Versions} of each, in an order that means nothing. Not to be kept over an input.
  auto entries() const { return map_.entries().all(); }
  // Everything is here that the connected members are known to have, and all have said what.
  bool up_to_date() const;
  // Members are connected of which none has said what it has, or this one gets what it lacks.
  bool is_fetching() const;
  bool is_filling() const { return filling_ && filling_->snapshot.bytes() > 0; }  // in parts
  // The same for these members alone, each of which has to be connected.
  bool has_all_of(const std::vector<Term>& members) const;
  // Returns the number that write() gave to the key's version, or 0 if another life wrote it.
  std::int64_t change_of(const Term& key) const;
  // Members that are not known to have all that this one has written.
  std::vector<Term> awaited() const;
  const replica::DottedMap& map() const { return map_; }
  std::int64_t life() const { return life_; }
  std::uint64_t fills() const { return fills_; }  // how often it took the whole map of another

 private:
  struct Order {
    bool operator()(const Term& a, const Term& b) const { return compare_exact(a, b) < 0; }
  };
  struct Fill {
    std::int64_t number;
    std::size_t left;                  // of entries(), from the first: not sent yet
    std::unordered_set<Term> changed;  // since the fill began: to be sent (again)
    replica::Standing began;           // for Rule::clock_of_end
  };
  struct Peer {
    bool heard = false;        // it has said its standing
    replica::Standing said;    // with what it has sent since
    std::int64_t saved = 0;    // changes of this life on its disk
    std::optional<Fill> fill;  // it takes the whole map
  };
  using Peers = std::map<Term, Peer, Order>;

  // changes, acknowledgements, the disk
  Result<bool> handle(const Term&, Peer&, const replica::Digest&);
  Result<bool> handle(const Term&, Peer&, const replica::SayClock&);
  Result<bool> handle(const Term&, Peer&, const replica::Changes&);
  Result<bool> handle(const Term&, Peer&, const replica::Got&);
  // What a peer says of itself. Error: it cannot know that.
  Result<bool> hear(Peer&, const replica::Standing&) const;
  void send(const Term& member, const replica::Message&);
  void say_clock();
  void say_got(const Term& member, const Peer&);
  void say_got(const std::unordered_set<std::int64_t>& lives);  // to those whose changes came
  void new_life();
  void commit(const Term& key, std::vector<replica::Dot> kills, const std::optional<Term>& value);
  void work_in(const replica::Change&);
  // True: it is worked in, now or before. False: something before it is missing.
  enum class Kills { known, in_order };
  Result<bool> take(const replica::Change&, Kills);
  void meet_members();
  void note_what_all_have();
  void store_changes(replica::Effects&);
  void send_changes();
  void acknowledge(bool on_disk, std::int64_t& told, replica::Effects&) const;

  // getting and giving what somebody lacks
  Result<bool> handle(const Term&, Peer&, const replica::Want&);
  Result<bool> handle(const Term&, Peer&, const replica::Missed&);
  Result<bool> handle(const Term&, Peer&, const replica::Part&);
  Result<bool> handle(const Term&, Peer&, const replica::More&);
  bool is_behind(const Peer&) const;    // this member has missed a round that the peer has not
  bool left_behind(const Peer&) const;  // the other way round
  void pull();
  void give_up(const Term& member);
  std::optional<std::vector<replica::Change>> missed_by(const replica::Standing&) const;
  Result<bool> send_part(const Term& member, Peer&);
  Result<bool> take_fill(const Term& member, Peer&, const replica::Standing&);
  void start_anew(replica::Snapshot&, const replica::Standing&);
  void add_all(std::vector<replica::Snapshot::Added>);
  void note_for_fills(const Term& changed_key);

  // forgetting lives
  Result<bool> handle(const Term&, Peer&, const replica::Ask&);
  Result<bool> handle(const Term&, Peer&, const replica::Yes&);
  void ask_members();
  void ask(replica::Ask);
  bool agrees(const replica::Ask&);
  std::optional<replica::Ask> proposal() const;

  const Term self_;
  std::size_t copies_;
  std::optional<std::size_t> disk_copies_;
  std::optional<std::vector<Term>> among_;
  Quorum quorum_;
  const SharedFunction<std::uint64_t()> random_;
  const replica::Limits limits_;

  replica::DottedMap map_;
  std::int64_t life_ = 0;
  std::int64_t before_ = 0;  // changes of earlier lives of this object; write() counts on from them
  std::int64_t with_all_ = 0;  // Every member has had the changes of this life up to this one.
  bool is_fenced_ = false;
  std::vector<Term> members_;  // sorted
  std::unordered_set<Term> connected_;
  Peers peers_;  // members that are connected

  // Changes that were worked in last, for members that lack few.
  std::deque<replica::Change> recent_;
  std::deque<std::size_t> recent_sizes_;
  std::size_t recent_bytes_ = 0;

  struct Filling {
    Term from;
    replica::Snapshot snapshot;
    bool moved = true;  // since the last tick
  };
  std::optional<Filling> filling_;  // this member takes what it lacks
  std::int64_t fill_number_ = 0;
  std::uint64_t fills_ = 0;

  struct Question {
    replica::Ask ask;
    std::vector<Term> waiting;
  };
  std::optional<Question> question_;
  std::optional<replica::Ask> proposal_;  // for the next tick
  std::int64_t promised_round_ = 0;       // agreed to

  // For the next take_effects().
  std::vector<replica::Snapshot::Added> added_;
  std::unordered_set<Term> changed_keys_;
  std::unordered_set<std::int64_t> changed_lives_;
  std::vector<replica::Change> unsent_;
  replica::Effects effects_;

  // The disk.
  struct Unsaved {
    std::int64_t store;
    replica::Dot dot;
  };
  std::deque<Unsaved> unsaved_;
  std::int64_t stored_ = 0, persisted_ = 0;
  replica::Rounds stored_rounds_;
  std::int64_t rounds_stored_in_ = 0;
  std::int64_t told_ = 0, told_on_disk_ = 0;  // acknowledged
};

}  // namespace supervisorring
