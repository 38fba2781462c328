// ElectorateTopic: fills the Electorate (cluster/views/electorate.h) from the members' hellos.
//
// Under `keep_all` nobody votes, so it announces and records nothing.
//
// A C node without a vote still runs children and has a replica, but its disk does not count toward
// a quorum. When BEAM members stop gracefully or fail one after another, C nodes take their votes
// until they return. Where all C nodes vote, the ring survives the loss of a minority, or of all C
// nodes if they do not outnumber the BEAMs.
//
// With PostgreSQL, the same rules decide which side is a minority, and a member that has failed
// counts for up to 30 s more.
#pragma once

#include "cluster/member/peer_topic.h"
#include "cluster/member/peers.h"
#include "cluster/member/settings.h"
#include "cluster/views/cluster_identity.h"
#include "cluster/views/electorate.h"

namespace supervisorring {

class ElectorateTopic final : public PeerTopic {
 public:
  ElectorateTopic(const MemberSettings& settings, const Peers& peers,
                  const ClusterIdentity& identity)
      : settings_(settings), peers_(peers), identity_(identity) {}

  // Records this member, and again after each change of its policy.
  void started(const ProcessContext& context) {
    using enum Electorate::Kind;
    const bool is_beam = settings_.host->kind() == MemberKind::beam;
    electorate_.set(context.node_name(),
                    {is_beam ? beam : c_node, settings_.cluster_size(identity_.policy())});
  }

  // Returns what is known of this member and of the others.
  const Electorate& electorate() const { return electorate_; }

  std::optional<Term::Pair> entry() const override {
    if (identity_.policy() != PartitionPolicy::quorum) return std::nullopt;
    return Term::Pair{atom("cluster_size"),
                      Term::unsigned_integer(settings_.cluster_size(identity_.policy()))};
  }

  Result<bool> on_hello(ProcessContext&, const Term& node, const Term& entries) override {
    using enum Electorate::Kind;
    if (identity_.policy() != PartitionPolicy::quorum) return true;
    electorate_.set(node, {under_keep_all});
    try {
      if (const Term* const size = entries.find("cluster_size"))
        electorate_.set(
            node, {peers_.connected.at(node).is_beam() ? beam : c_node, read_cluster_size(*size)});
    } catch (const BadTerm& error) { return Error{std::string("cluster_size: ") + error.what()}; }
    return true;
  }

  void tick(ProcessContext&) override {
    electorate_.forget_if([this](const Term& node) {
      return node != peers_.ring.self() && peers_.find(node) == nullptr &&
             !peers_.ring.is_member(node);
    });
  }

 private:
  const MemberSettings& settings_;
  const Peers& peers_;
  const ClusterIdentity& identity_;
  Electorate electorate_;
};

}  // namespace supervisorring
