#include "api/admin/cluster_requests.h"

#include <array>

#include "cluster/member/nano_ring.h"
#include "cluster/views/enum_atoms.h"
#include "otp/term/answer.h"
#include "placement/membership/view_driver.h"
#include "placement/owners/supervisors.h"
#include "storage/checkpoints/foreign_states.h"

namespace supervisorring {

namespace {

constexpr std::array kDisplacedActions{"list", "swap", "drop"};
// A client that uses more applications than this forgets the one that it has asked least lately.
constexpr std::size_t kMaxApplicationsInToken = 16;

// Instances whose state has been swapped are restarted in the next view.
void answer_displaced(ProcessContext& context, ViewDriver& views, ForeignStates& states,
                      const Term& request, const RpcDone& done) {
  const auto action = read_enum<DisplacedAction>(request[1], kDisplacedActions);
  std::optional<ChildKey> only;
  if (request[2].is_tuple(2)) only = {request[2][0], request[2][1]};
  else if (!request[2].is_atom("all")) throw BadTerm("expected all or a child");
  if (!views.identity().uses_voters()) return done(tuple(atom("ok"), Term(), atom("done")));
  states.displaced(context, action, only, std::string(request[3].bytes()),
                   [&views, action, done](ProcessContext& in, const Term& result) {
                     if (action == DisplacedAction::swap) views.renew(in);
                     done(result);
                   });
}

// A client follows to the cluster that its own would join or give way to.
bool may_follow(const Term& token, const ClusterClaim& own) {
  if (!token.is_tuple(5)) return true;
  const ClusterClaim used = read_cluster_claim(token[0]);
  if (used.cluster == own.cluster || used.is_empty ||
      (!used.lineage.exists() && !own.lineage.exists()))
    return true;

  // The token cannot show that its cluster has served through a later force.
  SignsOfLife signs{read_voters(token[1]), read_nodes(token[2])};
  if (token[3].is_int64() && token[4].to_int64() > birth_of(own.cluster).count())
    signs.serves_since = std::chrono::milliseconds(token[3].to_int64());
  return own.lineage.supersedes(used.cluster, used.lineage, signs);
}

SupervisorSet supervisors_of_ring(const Peers& peers, const Supervisors& own) {
  SupervisorSet names;
  for (const auto& [name, sup] : own) names.insert(sup->name);
  for (const auto& [node, peer] : peers.connected)
    if (peer.hello && peers.ring.is_up(node)) names.insert_range(peer.hello->supervisors);
  return names;
}

Term stay_in_cluster(const Term& token, const ClusterClaims& claims, const SupervisorSet& names,
                     std::chrono::microseconds wall) {
  const ClusterClaim own = claims.own();
  if (own.cluster == ClusterId::none) return tuple(atom("ok"), token);
  // A member of release 0.10 gives out one entry without names.
  if (!token.is_list() && !may_follow(token, own)) return atom("other_cluster");

  const SignsOfLife signs = claims.signs_of_life();
  std::vector<Term> entries{
      tuple(to_term(names),
            tuple(to_term(own), to_term(signs.voters), to_term(signs.removed),
                  signs.serves_since ? integer(signs.serves_since->count()) : atom("none"),
                  integer(wall / std::chrono::milliseconds(1))))};

  const auto is_ours = [&](const Term& name) { return names.contains(name); };
  for (const Term& entry : token.is_list() ? token.elements() : std::span<const Term>()) {
    if (!entry.is_tuple(2)) throw BadTerm("expected {Supervisors, Cluster}");
    const Term &its_names = entry[0], &used = entry[1];
    // A ring without supervisors may be of any application.
    const bool is_same_application =
        names.empty() || its_names.is_nil() || std::ranges::any_of(its_names.elements(), is_ours);
    if (is_same_application && !may_follow(used, own)) return atom("other_cluster");
    if (!is_same_application && entries.size() < kMaxApplicationsInToken) entries.push_back(entry);
  }
  return tuple(atom("ok"), Term::list(std::move(entries)));
}

}  // namespace

void define_cluster_requests(Node& node, ViewDriver& views, const Peers& peers,
                             const Supervisors& supervisors, const NanoRing& ring,
                             ForeignStates& states) {
  const auto answer = [&](ProcessContext& context, const std::vector<Term>& arguments,
                          const RpcDone& done) {
    const Term& request = arguments[0];
    if (request.is_atom("bootstrap")) {
      const Result<bool> is_new = views.bootstrap(context);
      if (!is_new) return done(error_answer(binary(is_new.error())));
      return done(atom(*is_new ? "ok" : "already_founded"));
    }
    if (request.is_tagged("has_departed", 2))
      return done(Term::boolean(ring.membership()->has_departed(request[1])));
    try {
      if (!request.is_tagged("displaced", 4) || !request[3].is_binary())
        throw BadTerm("expected a request");
      answer_displaced(context, views, states, request, done);
    } catch (const BadTerm&) { done(RpcError{atom("error"), atom("badarg")}); }
  };
  node.define_function("supervisorring", "cluster", 1, answer, Callers::operators);
  node.define_function(
      "supervisorring", "stay_in_cluster", 1,
      [&](ProcessContext& context, const std::vector<Term>& arguments, const RpcDone& done) {
        try {
          done(stay_in_cluster(arguments[0], views.claims(),
                               supervisors_of_ring(peers, supervisors), context.time().wall));
        } catch (const BadTerm&) { done(RpcError{atom("error"), atom("badarg")}); }
      });
}

}  // namespace supervisorring
