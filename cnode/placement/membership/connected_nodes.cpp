#include "placement/membership/connected_nodes.h"

#include <algorithm>

#include "cluster/crdt/mutation.h"
#include "cluster/member/nano_ring.h"
#include "cluster/views/remedies.h"
#include "placement/owners/supervisors.h"

namespace supervisorring {

namespace {

constexpr std::string_view kJoinsConnectedKey = "joins_connected";
constexpr const char* kSoughtEntry = "seeks";

}  // namespace

ConnectedNodes::ConnectedNodes(const RingView& ring, const MemberSettings& settings,
                               const Peers& peers, const CurrentView& views,
                               const Supervisors& supervisors)
    : ring_(ring), settings_(settings), peers_(peers), views_(views), supervisors_(supervisors) {}

void ConnectedNodes::started(ProcessContext& context) {
  may_found_at_ = context.time().now + kAwaitSupervisor;
  if (settings_.host->kept(atom(kJoinsConnectedKey)) != nullptr) mode_ = JoinMode::sharing;
  if (joins_connected() && settings_.cluster_size(views_.identity().policy()) > 1)
    context.log(LogLevel::info,
                "a new ring needs " +
                    std::to_string(settings_.cluster_size(views_.identity().policy()) / 2 + 1) +
                    " connected nodes, more than half of cluster_size");
}

void ConnectedNodes::seek(ProcessContext& context, const Term& supervisor) {
  if (mode_ == JoinMode::hidden || !sought_.insert(supervisor).second) return;
  mode_ = JoinMode::sharing;
  settings_.host->keep(atom(kJoinsConnectedKey), atom("true"));

  // Two nodes that start together wait for each other before either runs the supervisor.
  if (!strangers_.empty()) context.send(kPeerName, atom("$announce"));
  propose_targets(context);
}

Term ConnectedNodes::awaited_among(const Term& nodes) const {
  std::vector<Term> awaited;
  for (const Term& node : nodes.elements()) {
    const auto stranger = strangers_.find(node);
    // Until its hello has come, a node may be of any application.
    const bool may_come =
        stranger == strangers_.end() || ring_.is_member(node) || is_wanted(node, stranger->second);
    if (may_come && !ring_.is_up(node)) awaited.push_back(node);
  }
  return Term::list(std::move(awaited));
}

void ConnectedNodes::supervisor_starts(Instant now) {
  may_found_at_ = std::min(may_found_at_, now + kAwaitConnections);
}

std::optional<Term::Pair> ConnectedNodes::entry() const {
  if (mode_ == JoinMode::hidden) return Term::Pair{atom("hidden"), atom("true")};

  // The hello names the supervisors that run.
  SupervisorSet coming = sought_;
  std::erase_if(coming, [this](const Term& name) {
    const SupervisorState* const sup = supervisors_.find(name);
    return sup != nullptr && sup->runs();
  });
  if (coming.empty()) return std::nullopt;
  return Term::Pair{atom(kSoughtEntry), to_term(coming)};
}

Result<bool> ConnectedNodes::on_hello(ProcessContext& context, const Term& node,
                                      const Term& entries) {
  const PeerInfo* const peer = peers_.find(node);
  if (!peer || !peer->hello || ring_.is_member(node)) return true;
  const PeerHello& hello = *peer->hello;
  // A node without a setting, or one that has not served yet, takes the policy of the ring.
  const bool has_same_policy = peer->policy() == views_.identity().policy() ||
                               peer->partitions_setting == settings_.partitions_setting ||
                               !peer->partitions_setting || !settings_.partitions_setting ||
                               views_.view() == nullptr;
  const bool agrees = hello.otp == otp_of_hash_format(ring_.format()) && has_same_policy;
  Stranger& stranger = strangers_.try_emplace(node, Stranger{context.time().now}).first->second;
  stranger.may_be_joined =
      agrees && hello.kind.is_atom("beam") && entries.find("hidden") == nullptr;
  // A C node learns the placement format only when it joins.
  stranger.may_found = stranger.may_be_joined || (!hello.kind.is_atom("beam") && has_same_policy);

  try {
    const Term* const sought = entries.find(kSoughtEntry);
    stranger.sought = sought != nullptr ? read_supervisor_names(*sought) : SupervisorSet();
  } catch (const BadTerm& error) { return Error{std::string("seeks: ") + error.what()}; }
  propose_targets(context);
  return true;
}

void ConnectedNodes::tick(ProcessContext& context) {
  std::erase_if(strangers_, [this](const auto& each) { return ring_.is_member(each.first); });
  propose_targets(context);
  if (!ring_.settled()) return;
  for (auto& [node, stranger] : strangers_)
    if (!stranger.warned && context.time().now - stranger.since >= kStrangerStays)
      warn(context, node, stranger);
}

bool ConnectedNodes::is_wanted(const Term& node, const Stranger& stranger) const {
  if (mode_ != JoinMode::sharing || mutated(Mutation::join_strangers)) return true;

  const auto is_own = [this](const Term& name) {
    return sought_.contains(name) || supervisors_.find(name) != nullptr;
  };
  const PeerInfo* const peer = peers_.find(node);
  return peer != nullptr && peer->hello &&
         // A new node tries to join an outdated one and is refused, instead of founding a ring.
         (peer->is_outdated() || std::ranges::any_of(peer->hello->supervisors, is_own) ||
          std::ranges::any_of(stranger.sought, is_own));
}

std::vector<Term> ConnectedNodes::targets() const {
  std::vector<Term> nodes;
  for (const auto& [node, stranger] : strangers_)
    if (stranger.may_be_joined && is_wanted(node, stranger)) nodes.push_back(node);
  return nodes;
}

std::size_t ConnectedNodes::founders() const {
  const auto counts = [this](const auto& each) {
    return each.second.may_found && is_wanted(each.first, each.second);
  };
  return 1 + static_cast<std::size_t>(std::ranges::count_if(strangers_, counts));
}

// A member may found a ring only if it is among its own targets.
void ConnectedNodes::propose_targets(ProcessContext& context) {
  if (!joins_connected() || settings_.nano_ring == nullptr) return;
  std::vector<Term> nodes = targets();
  if (context.time().now >= may_found_at_ &&
      2 * founders() > settings_.cluster_size(views_.identity().policy()))
    nodes.push_back(ring_.self());
  if (std::exchange(proposed_, nodes) != nodes) settings_.nano_ring->looked_up(context, nodes);
}

std::string ConnectedNodes::remedy_for(const Stranger& stranger) const {
  if (stranger.may_be_joined && joins_connected())
    return "It has not joined although it was asked to, and its status says why";
  if (stranger.may_be_joined && settings_.host->kind() == MemberKind::beam)
    return "To form one ring, set " +
           spell_setting(views_.identity().facts().environment.ground.language, "join",
                         "connected");
  return "To form one ring, name a member in its join. Both need the same partitions and placement "
         "format";
}

void ConnectedNodes::warn(ProcessContext& context, const Term& node, Stranger& stranger) const {
  const PeerInfo* const peer = peers_.find(node);
  if (!peer || !peer->hello) return;
  for (const Term& name : peer->hello->supervisors) {
    const SupervisorState* const sup = supervisors_.find(name);
    if (!sup || !sup->runs()) continue;
    stranger.warned = true;
    return context.log(
        LogLevel::warning,
        to_text(node, 300) + " is connected and runs the supervisor " + to_text(name, 200) +
            ", but is no member of this ring, so children may run twice. " + remedy_for(stranger));
  }
}

}  // namespace supervisorring
