// Evidence: what speaks for and against each other member, as seen from this one.
//
// The membership reports what it hears, misses and fails at, and asks what follows from that. A
// member that misses an ack is suspected: it is given up when it stays silent until its time is
// over. A member that others reach and this one does not gets more time with each failure, so that
// the ring does not swing.
//
// Pure: it sends nothing and changes no set. verdicts.h acts on it.
#pragma once

#include <map>
#include <optional>
#include <vector>

#include "cluster/crdt/lww_set.h"
#include "otp/term/term_table.h"
#include "supervisorring/time.h"

namespace supervisorring {

inline constexpr Duration kGossipInterval = std::chrono::seconds(1);  // as nano_ring's
// The shortest time between two attempts at something that may fail for ever.
inline constexpr Duration kRetryPause = std::chrono::seconds(1);
// A timer that is later than this says that the node was stopped.
inline constexpr Duration kLateTick = std::chrono::milliseconds(250);
// A connection that has closed twice within kRetryPause is opened again after this pause.
inline constexpr Duration kReopenPause = std::chrono::milliseconds(20);
// A member whose connections keep closing is silent when it has sent nothing on them for this long.
inline constexpr Duration kSilenceAmidClosures = 2 * kGossipInterval;
inline constexpr Duration kHeardRecently = std::chrono::seconds(5);
// A member that fails again and again gets at most 2^5 times as long.
inline constexpr int kMostDoublings = 5;
inline constexpr std::size_t kMaxAwaitedAcks = 256;

class Evidence {
 public:
  void reserve(std::size_t members) { peers_.reserve(members); }
  void forget(const Term& node);

  // ---- connections ----
  void connected(const Term& node);
  // True: a connection has closed. False: there was none, so an attempt to connect has failed.
  bool disconnected(const Term& node);
  bool is_connected(const Term& node) const { return peer(node).connected; }
  enum class Next { wait, reconnect, give_up };
  // What to do about an up member after disconnected(), which gave `was_connected`.
  Next after_disconnect(const Term& node, bool was_connected, Instant now);
  // Whether to connect to an up member now. If not, due_connects() may name it later.
  bool may_connect(const Term& node, Instant now);
  std::vector<Term> due_connects(Instant now);
  // A member of ours has spoken on the connection that is open: it understands news and digests.
  void set_ours(const Term& node);
  bool is_ours(const Term& node) const { return is_connected(node) && peer(node).is_ours; }

  // ---- signs of life ----
  // An ack, a gossip or an answer has come. True: the member was suspected until now.
  bool heard(const Term& node, Instant now);
  // `pid` is the node's NanoRing, and `form` how it writes its sets.
  void gossiped(const Term& pid, const MapSetForm& form);
  const Term* pid_of(const Term& node) const { return pids_.find(node); }  // null: not known
  const MapSetForm& form_of(const Term& node) const { return peer(node).form; }
  // Whether the node is neither suspected nor disconnected, and is ours or was heard recently. Two
  // members may not gossip with each other for many rounds.
  bool is_heard(const Term& node, Instant now) const;

  // ---- questions to a node ----
  // False: it is asked already.
  bool ask(const Term& node);
  bool is_asked(const Term& node) const { return peer(node).asked; }
  // A third member has removed the node: an answer that is under way may be older than that.
  void removed_elsewhere(const Term& node);
  // Its question is over. True: removed_elsewhere() came meanwhile.
  bool answered(const Term& node);

  // ---- silence ----
  void await_ack(Term reference, const Term& node, Instant now);
  std::optional<Term> acked(const Term& reference);  // by whom
  // Up members whose ack is a round late and that were not heard since. Each ack is judged once.
  std::vector<Term> missing(const LwwSet& up, Instant now);
  void suspect(const Term& node, Instant now);
  bool is_suspected(const Term& node) const { return suspicions_.contains(node); }
  // Up members that were suspected and have had their time.
  std::vector<Term> given_up(const LwwSet& up, Instant now);
  // A third member, asked about the suspects, has answered. If it has removed one as well, that one
  // is gone. Others that were heard a moment ago get another round.
  std::vector<Term> also_removed(const Term& third, const std::vector<Term>& removed,
                                 const LwwSet& up);
  // The node was found down.
  void failed(const Term& node, Instant now);
  // This node was stopped, so answers may wait in its queue: everybody gets another round. False if
  // that is known already.
  bool woke(Instant now);
  // An attempt to connect that fails now may have failed because this node was stopped.
  bool just_woke(Instant now) const { return woke_at_ && now - *woke_at_ < kGossipInterval; }

  std::optional<Instant> next_timeout() const;

 private:
  static constexpr Instant kNever = Instant::min();
  struct Peer {
    Instant heard = kNever;  // in its present life
    MapSetForm form;
    bool connected = false;
    bool is_ours = false;
    bool reconnecting = false;  // after its connection closed
    bool asked = false, removed_since = false;
  };
  // Of members whose connection closed, or that were found down.
  struct Trouble {
    Instant reconnected = kNever, failed = kNever;
    int failures = 0;  // since it was heard
    // The first of a series of closures, between which the member has not been heard.
    std::optional<Instant> closing_since = {};
  };
  struct Suspicion {
    Instant since, until;
  };
  struct Awaited {
    Term reference, node;
    Instant at;
    bool judged = false;
  };

  const Peer& peer(const Term& node) const {
    static const Peer kUnknown;
    const Peer* known = peers_.find(node);
    return known ? *known : kUnknown;
  }
  void end_life(const Term& node);
  Duration patience(const Term& node, Duration once) const;

  TermTable<Peer> peers_;
  TermTable<Term> pids_;
  std::map<Term, Trouble, LwwSet::KeyOrder> troubles_;
  std::map<Term, Suspicion, LwwSet::KeyOrder> suspicions_;
  std::map<Term, Instant, LwwSet::KeyOrder> connect_at_;
  std::vector<Awaited> awaited_;  // oldest first
  std::optional<Instant> woke_at_;
};

}  // namespace supervisorring
