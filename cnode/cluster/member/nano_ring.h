// NanoRing: the process 'Elixir.NanoRing'. It connects a Membership (cluster/gossip/membership.h)
// to the node.
//
// Construct it with its hooks, and call add_to() before the node starts. The process passes
// messages, connections and time to the Membership, performs its effects and updates the RingView.
// The hooks decide what supervisors run, how children move and what ends the program.
#pragma once

#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "cluster/gossip/membership.h"
#include "cluster/gossip/ring_view.h"
#include "cluster/member/peer_topic.h"
#include "otp/node/node.h"
#include "otp/util/shared_function.h"
#include "supervisorring/exit_status.h"

namespace supervisorring {

struct NodeEnd {
  ExitStatus status;
  std::string why;
};

enum class LeaveCause : std::uint8_t {
  stop,    // SIGTERM, System.stop or leave
  forget,  // for good
  fault,   // The application has crashed, or a supervisor has given up.
};

// Called in the context of 'Elixir.NanoRing'. Call each `then` once, in that context too. A hook
// need not be set: its default is named.
struct NanoRingHooks {
  using MayJoin = SharedFunction<void(ProcessContext&, Result<bool>)>;
  using Then = SharedFunction<void(ProcessContext&)>;
  // May this node own a share of what `members` run? Error: no, and why. Default: yes.
  SharedFunction<void(ProcessContext&, std::vector<Term> members, MayJoin then)> may_join;
  // The RingView has changed. Default: nothing.
  SharedFunction<void(ProcessContext&)> ring_changed;
  // This node leaves: hand its children over, then call `then`. Default: leave at once.
  SharedFunction<void(ProcessContext&, Then then)> prepare_leave;
  // Does any child run here? Default: no.
  SharedFunction<bool()> children_run = [] { return false; };
  // The nodes, the up members, the view or the phase changed, if only a timestamp. Default:
  // nothing.
  SharedFunction<void(ProcessContext&, const Membership&)> sets_changed;
  // Is every up member one of ours, and no other member a known legacy member? Default: no.
  SharedFunction<bool()> all_ours;
  // Send {supervisorring_peer, Pid, body} to the peer process of `node`. Default: nothing.
  SharedFunction<void(ProcessContext&, const Term& node, const Term& body)> tell = [](auto&&...) {};
  // Another member removed this one. Default: leave with forget.
  SharedFunction<void(ProcessContext&)> removed;
  // This node has left: what does it halt with? Default, and for nullopt: ExitStatus::removed after
  // a removal, else ok.
  SharedFunction<std::optional<NodeEnd>()> left;
};

// Outlives the node's processes. On the node's thread only.
class NanoRing : public PeerTopic {
 public:
  NanoRing(MembershipConfig config, RingView& view, NanoRingHooks hooks);

  // Before the node starts. Other nodes can then call what a BEAM member has:
  // 'Elixir.NanoRing':all/0, up/0, add_node/1, del_node/1, and erlang:term_to_binary/1, from which
  // joining members learn the ring's hash format.
  void add_to(Node&);
  // From any process of the node. A second call changes nothing.
  void leave(ProcessContext&, LeaveCause);
  // From any process too. The function runs in the process 'Elixir.NanoRing'.
  void input(ProcessContext& from, SharedFunction<void(Membership&, Time)>);
  // These are inputs of Membership.
  void forget_departed(ProcessContext&, std::vector<Term> names);
  void ask_guard(ProcessContext&);
  void found(ProcessContext&);
  // --join dns: as Membership has it. The node has started.
  void looked_up(ProcessContext&, std::vector<Term> members);
  // `answer`: what the node of a supervisor's definition says to erlang:term_to_binary(a). Its hash
  // format counts while nothing better is known and no child runs.
  void hint_format(ProcessContext&, const CallResult&);
  // Members of ours exchange {news, ...}, {digest, ...} and {departed, ...}.
  Result<bool> on_hello(ProcessContext&, const Term& node, const Term& entries) override;
  std::optional<Result<bool>> handle(ProcessContext&, const Term& node, const Term& body) override;
  // This member leaves for good.
  bool forgets() const;
  // It leaves after a fault.
  bool has_failed() const;
  // Null before the node has started.
  const Membership* membership() const;

  struct Shared;  // with its process
 private:
  std::shared_ptr<Shared> shared_;
};

}  // namespace supervisorring
