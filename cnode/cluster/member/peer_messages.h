// What members of ours say to each other: the messages to the registered name
// `supervisorring_peer`.
//
// The grammar: docs/internals/protocol.md. Every message is {supervisorring_peer, From,
// Body}, From a pid of the sender. Legacy members have no such name, so nothing is said to them. A
// member that has not said hello is sent nothing but hello.
//
// Pure: encoding, decoding, validation. Who sends what when: child_manager.h (moves) and the node's
// peer process (hello).
#pragma once

#include <cstdint>
#include <map>
#include <optional>
#include <variant>
#include <vector>

#include "cluster/views/view.h"
#include "otp/supervisor/child_spec.h"
#include "otp/supervisor/owner_set.h"
#include "supervisorring/result.h"
#include "supervisorring/term.h"

namespace supervisorring {

inline constexpr std::int64_t kPeerVersion = 1;
// Of ask and answer; keeps one message far below the frame limit
inline constexpr std::size_t kMaxIdsInAMessage = 5'000;

// {runs, Sup, Runs, Members, IsToRun} amends the sender's hello: the supervisor has started or
// stopped there.
struct PeerRuns {
  Term supervisor;
  bool runs;
  OwnerSet members;
  bool is_to_run;
};

// {hello, Version, Capabilities} asks for {hello_back, Version, Capabilities}.
struct PeerHello {
  bool answer = false;  // hello_back
  std::int64_t version = kPeerVersion;
  Term kind;                      // cnode
  std::vector<Term> supervisors;  // those that run there
  std::int64_t otp = 25;          // placement format: 25 (and below) or 26 (and above)
  // Of those supervisors who own their children by another set than all
  std::map<Term, OwnerSet, Precedes> members = {};
  // The supervisors whose children a C node is to run, whether they run there or not. nullopt: a
  // BEAM, which is to run all of them.
  std::optional<std::vector<Term>> named = {};
  // What it does in a partition: cluster/gossip/partition.h; a member that does not say keeps all
  Term partitions = atom("keep_all");
  // A reference that only the receiver is told, or []. Its {leaving, Key} shows it, since any node
  // could send one in its name.
  Term key = {};
  // The map with all of this as it came, or what else is to be in it: entries of topics, which the
  // peer process does not read (cluster/member/peer_topic.h).
  Term entries = Term::map({});

  // REQUIRES of these: the lists are sorted by name, as they are after decoding.
  bool runs(const Term& supervisor) const;
  bool is_to_run(const Term& supervisor) const;
  void apply(const PeerRuns&);
};
// {leaving, Key}: the sender hands its children over and ends; it owns nothing from here on. The
// key is from the receiver's hello.
struct PeerLeaving {
  Term key;
};
// {ask, Sup, Ids}: which of these run with you?
struct PeerAsk {
  Term supervisor;
  std::vector<Term> ids;
};
// {answer, Sup, Here, NotHere}
struct PeerAnswer {
  Term supervisor;
  std::vector<Term> here;
  std::vector<Term> not_here;
};

// {holds, Sup, View, Ids, Deleted, Last}: the receiver's children that the sender holds in that
// view, and the children that it has just deleted.
struct PeerHolds {
  Term supervisor;
  ViewNumber view;
  std::vector<Term> ids, deleted;
  bool last;
};
// {released, Sup, Id, Deleted}
struct PeerReleased {
  Term supervisor, id;
  bool deleted;
};

// Of a topic.
struct PeerOther {
  Term body;
};

using PeerBody = std::variant<PeerHello, PeerLeaving, PeerAsk, PeerAnswer, PeerHolds, PeerReleased,
                              PeerRuns, PeerOther>;
struct PeerMessage {
  Term from;  // a pid
  PeerBody body;
};

Term peer_message(const Term& from, Term body);
Term encode_peer_message(const PeerMessage& message);
Result<PeerMessage> decode_peer_message(const Term& message);

// A child spec with all that a start elsewhere needs: a 6-tuple, or a map where it is significant.
Term to_wire(const ChildSpec& spec);

}  // namespace supervisorring
