// What the membership wants done outside of itself, in the order given.
#pragma once

#include <string>
#include <variant>
#include <vector>

#include "cluster/gossip/ring_message.h"
#include "cluster/gossip/ring_view.h"

namespace supervisorring::membership {

// erlang:send/2; `to` is {'Elixir.NanoRing', Node} or a pid.
struct Send {
  Term to, message;
};
// {supervisorring_peer, Pid, Body} to the supervisorring_peer of a member of ours.
struct Tell {
  Term node, body;
};
// gen_server:reply/2.
struct Reply {
  Term from, value;
};
// Open a connection. Membership::node_up() or node_down() tells how it went.
struct Connect {
  Term node;
};
// gen_server:call({'Elixir.NanoRing', Node}, get_all | get_up), for Membership::set_answered().
struct AskSet {
  Term node;
  RingSet set;
};
// How does the node write atoms? The second byte of erpc's answer to erlang:term_to_binary(a) is
// 100 or 119. For Membership::format_answered().
struct AskFormat {
  Term node;
  // It disagrees with this member's, which the node is asked to take: Membership::take_format().
  std::optional<HashFormat> offer = std::nullopt;
};
// May this node own a share of what the up members run? For Membership::guard_answered().
struct AskMayJoin {
  std::vector<Term> members;
};
// Written and synced before any Send that follows.
struct Persist {
  std::string name;
  Bytes content;
};
struct RemoveFile {
  std::string name;
};
// For RingView::update().
struct Publish {
  RingState state;
};
// Another member has taken this one out of the ring: leave, with Forget::yes, and end.
struct Removed {};
// This node may not join, and has told nobody: end with this line.
struct Refused {
  std::string why;
};
// The last message of a leave has been sent: end.
struct Left {};
enum class Level { info, notice, warning, error };
struct Log {
  Level level;
  std::string text;
};

using Effect = std::variant<Send, Tell, Reply, Connect, AskSet, AskFormat, AskMayJoin, Persist,
                            RemoveFile, Publish, Removed, Refused, Left, Log>;
using Effects = std::vector<Effect>;

}  // namespace supervisorring::membership
