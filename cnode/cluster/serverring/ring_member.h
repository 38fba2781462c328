// RingMember: one member of a GenServerring. It keeps the list of members and the payload alike
// with the others, without a master.
//
// Make it from what is Kept. Report what happens as inputs, call tick() every second, and perform
// take_effects() after each input.
//
//     RingMember ring(self, pid, kept_of_new(self, crdt::counter(), random()), random);
//     ring.update(atom("increment"), wall);
//     for (const serverring::Effect& effect : ring.take_effects()) std::visit(driver, effect);
//
// docs/internals/protocol.md ("GenServerring") has the messages and the rules. A member that runs
// the original gets what that would send. Pure: no clock, no file, no socket.
#pragma once

#include <chrono>
#include <map>
#include <variant>
#include <vector>

#include "otp/util/shared_function.h"
#include "supervisorring/crdt.h"
#include "supervisorring/result.h"

namespace supervisorring {

namespace serverring {

// What the next process of this member goes on with when this one has ended.
struct Kept {
  Term actor;  // of all changes that are made here, {Node, Number}: another one after each start
  Term nodes, forced_down;  // sets (crdt.h)
  Term payload;
};
Kept kept_of_new(const Term& self, Term payload, std::uint64_t random);
// The ring file holds the members: the set `nodes`, as the original writes it.
Result<bool> read_ring_file(BytesView content, Kept&);

// Cast it to the ring's process on that node.
struct Send {
  Term node, message;
};
// Does the ring's process run there? If so, call reached(), and lost() when it ends.
struct Ask {
  Term node;
};
// The ring file. Empty: delete it.
struct Keep {
  Bytes content;
};
// Call rested() in 10 ms. With a large payload later: each member takes about as long for what each
// other one says as take_effects() took here.
struct Rest {};
// Call merge_heard() when the messages that wait already are received: they are merged together.
struct Merge {};
// Others have changed its value.
struct PayloadChanged {};
// As up() gives them.
struct UpChanged {
  std::vector<Term> before, after;
};
// Somebody has removed this member from the ring, for good. Nothing follows.
struct Removed {};

using Effect = std::variant<Send, Ask, Keep, Rest, Merge, PayloadChanged, UpChanged, Removed>;

}  // namespace serverring

class RingMember {
 public:
  // `pid`: of the ring's process here. `random`: any 64 bits.
  RingMember(Term self, Term pid, serverring::Kept kept, SharedFunction<std::uint64_t()> random);

  // ---- inputs ----
  void reached(const Term& node);
  void lost(const Term& node);
  // {reconcile, _}, {changes, ...}, {has, ...} or {resend, ...}. Error: refused, with one line for
  // the log.
  Result<bool> received(const Term& message);
  Result<bool> merge_heard();  // the same
  // Error: nothing was changed.
  Result<bool> update(const Term& operation, std::chrono::microseconds wall);
  void add_node(const Term& node);
  void del_node(const Term& node);
  void force_down(const Term& node);  // nobody speaks to it or listens to it
  void unforce_down(const Term& node);
  void tick();
  void rested();

  // ---- outputs ----
  std::vector<serverring::Effect> take_effects();

  // ---- looking ----
  const serverring::Kept& kept() const { return kept_; }
  std::vector<Term> nodes() const;  // all members, up or not
  std::vector<Term> up() const;
  std::vector<Term> forced_down() const;
  // #{up, payload_bytes, clock_entries, members => #{Node => #{up, behind, heard}}}. behind:
  // changes that it is not known to have; heard: seconds ago, or never.
  Term status() const;

 private:
  // What one side has told the other last. Patches are made of it.
  struct Told {
    std::int64_t number = 0;
    Term state = Term::map({});
    std::size_t bytes = 0;  // at most; of what was heard
    bool is_whole = true;   // false: another part has to follow
  };
  struct Peer {
    bool up = false;
    int ask_in = 0;  // ticks
    Term pid;        // of a member of ours, once it has said so
    Told heard, told;
    bool unmerged = false;  // heard
    // The number of what this member has to tell, if the other one is known to have that.
    std::int64_t has = 0;
    int silent = 0;  // ticks since it was told changes, and has said nothing
    Term payload;    // that was merged last
    std::optional<std::int64_t> heard_ago;
  };
  // What turns the State with the number `base` into that with the number `of`, or a part of it.
  struct Patch {
    std::int64_t base = -1, of = -1;
    Told next;
    Term message;
  };
  struct ByName {
    bool operator()(const Term& a, const Term& b) const { return compare_exact(a, b) < 0; }
  };

  void change_set(Term& set, const char* operation, const Term& element);
  void meet_members();
  bool is_forced_down(const Term& node) const;
  std::int64_t missing_in(const Peer&) const;

  const Told& now();
  bool is_of_ours(const Term& node, const Peer&) const;
  const Term* relay() const;
  void tell(const Term& node, Peer&);
  void tell_state(const Term& node, Peer&);
  void pass_on();
  void gossip(const Term& node);
  bool has_heard(const Term& what_another_has) const;
  void ask_for_missing();
  Result<bool> receive_state(const Term& state);
  Result<bool> receive_changes(const Term& message);
  void receive_has(const Term& message);
  Result<bool> receive_resend(const Term& pid, const Term& node);
  Result<bool> take(const Term& node, const Term& pid, Told heard);
  Result<bool> check_part(const Term& mine, const Term& theirs) const;
  bool merge_part(Term& mine, Told& heard, const char* name);
  void answer_outsider(const Term& node);

  const Term self_, pid_;
  const SharedFunction<std::uint64_t()> random_;
  serverring::Kept kept_;
  std::map<Term, Peer, ByName> peers_;  // all other members
  std::size_t payload_bytes_ = 0;       // at most

  Told now_;                  // what this member has to tell
  bool is_numbered_ = false;  // nothing has changed since
  std::int64_t last_number_ = 0;
  Patch patch_;           // the last one that was made
  bool unsent_ = false;   // there may be something that others do not have
  bool resting_ = false;  // since it has sent the last changes
  Term missing_;          // {has, ...}, of which this member has not heard

  int removed_for_ = 0;  // ticks
  bool payload_changed_ = false;
  bool look_who_is_up_ = false;
  bool merge_asked_ = false;
  std::vector<Term> said_up_;
  std::vector<Term> answered_;  // nodes that are no members, since the last tick
  Term file_;                   // `nodes`, as the ring file has it
  std::vector<serverring::Effect> effects_;
};

}  // namespace supervisorring
