#include "api/admin/explain.h"

#include <algorithm>
#include <boost/algorithm/hex.hpp>
#include <iterator>
#include <unordered_set>

#include "api/admin/encoded_request.h"
#include "api/rpc/answers.h"
#include "api/rpc/lookups.h"
#include "cluster/member/node_names.h"
#include "placement/manager/ring_plan.h"
#include "supervision/supervisor/child_host.h"
#include "supervision/supervisor/failing_children.h"

namespace supervisorring {

namespace {

constexpr Duration kLoadTimeout = std::chrono::seconds(2);

Term hex(const Digest& digest) {
  std::string text;
  boost::algorithm::hex_lower(digest, std::back_inserter(text));
  return Term::binary(text);
}

const char* name_of(const std::optional<Supervisor::View>& view) {
  if (!view) return "none";
  switch (view->state) {
    case Supervisor::ChildState::down: return "terminated";
    case Supervisor::ChildState::starting: return "starting";
    case Supervisor::ChildState::running: return "running";
    case Supervisor::ChildState::restarting: return "restarting";
    case Supervisor::ChildState::stopping: return "stopping";
  }
  return "none";
}

// The member should run the supervisor, and does not.
bool lacks_supervisor(const ExplainParts& parts, const SupervisorState& sup, const Term& node) {
  if (node == parts.ring.self()) return !sup.runs();
  const PeerInfo* const peer = parts.peers.find(node);
  return peer && peer->hello && peer->hello->is_to_run(sup.name) && !peer->hello->runs(sup.name);
}

// Why an up member owns none of a supervisor's children. One that is `eligible` owns them only when
// it has seats in the view.
const char* why_not(const ExplainParts& parts, const SupervisorState& sup, const Ring& eligible,
                    const Term& node) {
  if (!parts.stores.other_store(node).empty()) return "other_store";
  if (!parts.resolver.is_to_run(node, sup)) return "no_supervisor";
  if (parts.draining.in_effect(node))
    return parts.draining.is_cordoned(node) ? "cordoned" : "drained";
  if (!eligible.has(node))
    return parts.resolver.kind_of(node) == MemberKind::unknown ? "kind_unknown" : "members";
  const bool is_self = node == parts.ring.self();
  const PeerInfo* const peer = is_self ? nullptr : parts.peers.find(node);
  if (is_self ? parts.ring.leaving() : peer && peer->leaving) return "leaving";
  return lacks_supervisor(parts, sup, node) ? "not_started" : "joining";
}

// Members that own none of the children, and why.
Term excluded(const ExplainParts& parts, SupervisorState& sup, const std::vector<Term>& leaving,
              const std::vector<Term>& not_in_set) {
  const auto eligible = parts.resolver.eligible_ring(sup);
  std::vector<Term> out;
  for (const Term& node : not_in_set)
    if (std::ranges::count(leaving, node) == 0)
      out.push_back(tuple(node, atom(why_not(parts, sup, *eligible, node))));
  for (const Term& node : parts.ring.nodes())
    if (!parts.ring.is_up(node) && std::ranges::count(leaving, node) == 0)
      out.push_back(tuple(node, atom("not_up")));
  for (const Term& node : leaving) out.push_back(tuple(node, atom("leaving")));
  return Term::list(std::move(out));
}

Term without_supervisor(const ExplainParts& parts, const SupervisorState& sup) {
  std::vector<Term> out;
  for (const Term& node : parts.ring.up())
    if (lacks_supervisor(parts, sup, node)) out.push_back(node);
  return Term::list(std::move(out));
}

std::variant<Term, RpcError> explain(ProcessContext& context, const ExplainParts& parts,
                                     const Term& name, const Term& id) {
  SupervisorState* const sup = parts.supervisors.find(name);
  if (!sup)
    return RpcError{atom("exit"), tuple(atom("noproc"), tuple(atom("supervisorring"),
                                                              atom("explain"), list({name, id})))};
  if (!sup->manager)
    return error_text(to_text(name, 200) + " has not started here yet" +
                      (sup->why.empty() ? "" : ": " + sup->why));
  const Term failure = failure_of(parts.faults, *sup, id, context.time().now);
  const Term node = sup->manager->children().waits_for(id, *parts.resolver.ring_of(*sup));
  if (node.is_atom())
    return error_text("child " + to_text(id, 200) + " of " + to_text(name, 200) + " waits for " +
                      to_text(node) + ", which " +
                      (parts.ring.is_up(node) ? "owns no children now" : "is not up"));
  if (const auto owner = parts.resolver.owner_of(*sup, id); owner.why.is_tagged("no_member_up", 2))
    return error_text(to_text(name, 200) + ": no member of " + to_text(owner.why[1], 300) +
                      " is up: its children run nowhere" +
                      (failure.is_map() ? "; this one is " + describe_failure(failure) : ""));
  const auto explained = sup->manager->report().explain(id, context.time().now);
  if (!explained) return error_text(explained.error());
  const auto view = sup->local ? sup->local->find(id) : std::nullopt;
  const bool runs = view && view->pid.is_pid();
  const char* by = !runs ? "none" : context.is_alive(view->pid) ? "native" : "beam";
  const Route route = sup->manager->routes().route(id, Need::process, context.time().now);
  const Term holder = view ? context.node_name() : route.node;
  const bool kept = holder.is_atom() && parts.draining.is_cordoned(holder);
  Term next_try = atom("none");
  if (failure.is_map()) next_try = failure.at("next_attempt_ms");
  else if (explained->next_try)
    next_try = integer(
        std::chrono::duration_cast<std::chrono::milliseconds>(*explained->next_try).count());
  return Term::map(
      {{atom("supervisor"), name},
       {atom("id"), id},
       {atom("node"), context.node_name()},
       {atom("key"), tuple(name, id)},
       {atom("digest"), hex(explained->key)},
       {atom("otp"), integer(otp_of_hash_format(parts.ring.format()))},
       {atom("point"), Term::map({{atom("digest"), hex(explained->point)},
                                  {atom("member"), explained->point_member},
                                  {atom("number"), integer(explained->point_number)}})},
       {atom("owner"), kept ? holder : explained->point_member},
       {atom("kept"), Term::boolean(kept)},
       {atom("excluded"), excluded(parts, *sup, explained->leaving, explained->not_in_set)},
       {atom("without_supervisor"), without_supervisor(parts, *sup)},
       {atom("members"), to_term(sup->flags.members)},
       {atom("members_note"), Term::binary(sup->owners.note)},
       {atom("named"), Term::boolean(explained->named)},
       {atom("on_demand"), Term::boolean(sup->is_unlisted(id))},
       {atom("here"), atom(name_of(view))},
       {atom("pid"), runs ? view->pid : atom("undefined")},
       {atom("by"), atom(by)},
       {atom("doing"),
        Term::binary(failure.is_map() ? describe_failure(failure) : explained->doing)},
       {atom("failure"), failure},
       {atom("next_try_ms"), next_try}});
}

// Only the holder of a server knows its load.
void explain_with_load(ProcessContext& context, const ExplainParts& parts, const Term& name,
                       const Term& id, const RpcDone& done) {
  const auto answer = explain(context, parts, name, id);
  const Term* const explained = std::get_if<Term>(&answer);
  if (!explained || !explained->is_map() || !explained->at("on_demand").is_atom("true"))
    return done(answer);
  const auto add = [known = *explained, done](const Term& load) {
    std::vector<Term::Pair> all(known.pairs().begin(), known.pairs().end());
    if (load.is_map()) all.emplace_back(atom("load"), load);
    done(Term::map(std::move(all)));
  };
  const SupervisorState& sup = *parts.supervisors.find(name);
  const Route route = sup.manager->routes().route(id, Need::process, context.time().now);
  if (route.kind != Route::Kind::there) return add(sup.servers->load_of(id, context.time().now));
  if (!parts.peers.is_ours(route.node, nullptr)) return done(answer);
  ask_about_id(context, {route.node, name, "server_load", id}, kLoadTimeout,
               [add](ProcessContext&, const Term& load) { add(load); });
}

Result<std::vector<MemberChange>> read_changes(const Term& changes) {
  const Error shape{"expected a list of {with, Node} and {without, Node}, at most " +
                    std::to_string(kMaxMemberChanges) + ", got " + to_text(changes, 200)};
  if (!changes.is_proper_list() || changes.size() > kMaxMemberChanges) return shape;
  std::vector<MemberChange> out;
  for (const Term& each : changes.elements()) {
    const bool with = each.is_tagged("with", 2);
    if ((!with && !each.is_tagged("without", 2)) || !each[1].is_atom()) return shape;
    out.push_back({with, each[1]});
  }
  return out;
}

// Members that would be up and own none of the children.
Term excluded_then(const ExplainParts& parts, const SupervisorState& sup,
                   const std::shared_ptr<const Ring>& up, const Ring& owners) {
  const auto eligible = parts.resolver.would_be(sup, up);
  std::vector<Term> out;
  for (const Term& node : sorted_members(*up))
    if (!owners.has(node)) out.push_back(tuple(node, atom(why_not(parts, sup, *eligible, node))));
  return Term::list(std::move(out));
}

// A plan under way. The supervisors are asked for their children one after the other. These are
// looked at in pieces, between which the node does its other work.
class Planner final : public RequestProcess {
 public:
  Planner(const ExplainParts& parts, std::shared_ptr<const Ring> after, RpcDone done)
      : RequestProcess(std::move(done)),
        parts_(parts),
        up_(parts_.ring.ring()),
        up_then_(std::move(after)),
        format_(parts_.ring.format()) {
    for (const auto& [name, sup] : parts_.supervisors) names_.push_back(sup->name);
  }

  void started(ProcessContext& context) override { next_supervisor(context); }
  void handle_message(ProcessContext& context, const Term& message) override {
    if (message.is_atom(kNextPiece)) next_piece(context);
  }

 private:
  static constexpr const char* kNextPiece = "$supervisorring_next_piece";
  // Of the supervisor `name`.
  struct Children {
    Term name;
    MovesPlan plan;
    std::vector<Term> ids;      // that are known here
    std::vector<Term> running;  // {Id, Pid, Type, Modules} of all members
    std::size_t next = 0;       // of the ids, then of those that run
    std::unordered_set<Term> seen = {};
  };

  void next_supervisor(ProcessContext&);
  void begin(SupervisorState&, const std::vector<Term>& lists);
  void next_piece(ProcessContext&);
  void look_at(const SupervisorState&, const Term& id);
  Term planned(const SupervisorState&);

  const ExplainParts parts_;
  const std::shared_ptr<const Ring> up_, up_then_;
  const HashFormat format_;
  std::vector<Term> names_;  // of supervisors that are not planned yet
  std::optional<Children> children_;
  std::vector<Term> plans_;
};

void Planner::next_supervisor(ProcessContext& context) {
  if (names_.empty())
    return finish(context, Term::map({{atom("node"), context.node_name()},
                                      {atom("up"), Term::list(sorted_members(*up_))},
                                      {atom("up_then"), Term::list(sorted_members(*up_then_))},
                                      {atom("supervisors"), Term::list(std::move(plans_))}}));
  const Term name = names_.front();
  names_.erase(names_.begin());
  ask_everybody(context, parts_.ring.up(), name, atom("which_children"),
                [this, name](ProcessContext& later, const std::vector<Term>& lists) {
                  SupervisorState* const sup = parts_.supervisors.find(name);
                  if (sup == nullptr) return next_supervisor(later);
                  begin(*sup, lists);
                  next_piece(later);
                });
}

void Planner::begin(SupervisorState& sup, const std::vector<Term>& lists) {
  const auto before = parts_.resolver.ring_of(sup);
  const auto after = up_then_ == up_ ? before : parts_.resolver.would_be(sup, up_then_);
  children_.emplace(
      Children{sup.name,
               MovesPlan(before, after, kMaxPlannedIds),
               sup.manager ? sup.manager->report().known_ids(kMaxPlanned) : std::vector<Term>(),
               {}});
  for (const Term& list : lists)
    std::ranges::copy_if(list.elements(), std::back_inserter(children_->running),
                         [](const Term& child) { return child.is_tuple(4); });
}

void Planner::next_piece(ProcessContext& context) {
  Children& all = *children_;
  const SupervisorState* const sup = parts_.supervisors.find(all.name);
  if (sup == nullptr) return next_supervisor(context);
  const std::size_t known = all.ids.size(), count = known + all.running.size();
  for (const std::size_t end = std::min(all.next + kPlannedAtOnce, count); all.next < end;
       ++all.next)
    look_at(*sup, all.next < known ? all.ids[all.next] : all.running[all.next - known][0]);
  if (all.next < count)
    return void(context.send_after(Duration(0), context.self(), atom(kNextPiece)));
  plans_.push_back(planned(*sup));
  next_supervisor(context);
}

void Planner::look_at(const SupervisorState& sup, const Term& id) {
  if (children_->seen.size() == kMaxPlanned || !children_->seen.insert(id).second) return;
  for (const Ring* ring : {up_.get(), &children_->plan.after()})
    if (sup.manager && sup.manager->children().waits_for(id, *ring).is_atom())
      return;  // it does not move
  const auto place = sup.manager ? sup.manager->children().key_of(id, format_)
                                 : child_digest(sup.name, id, format_);
  if (place) children_->plan.add(id, *place);
}

Term Planner::planned(const SupervisorState& sup) {
  const SupervisorPlan plan = children_->plan.take();
  std::vector<Term> between;
  for (const PlannedMoves& moves : plan.moves_between)
    between.push_back(Term::map({{atom("from"), moves.from},
                                 {atom("to"), moves.to},
                                 {atom("count"), Term::unsigned_integer(moves.count)},
                                 {atom("ids"), Term::list(moves.ids)}}));
  return Term::map(
      {{atom("supervisor"), sup.name},
       {atom("children"), Term::unsigned_integer(plan.children)},
       {atom("moves"), Term::unsigned_integer(plan.moves)},
       {atom("complete"), Term::boolean(children_->seen.size() < kMaxPlanned)},
       {atom("members"), to_term(sup.owners.who.set)},
       {atom("excluded"), excluded_then(parts_, sup, up_then_, children_->plan.after())},
       {atom("moves_between"), Term::list(std::move(between))}});
}

void plan(ProcessContext& context, const ExplainParts& parts, const Term& changes,
          const RpcDone& done) {
  const auto wanted = read_changes(changes);
  if (!wanted) return done(error_text(wanted.error()));
  const auto after = changed_ring(parts.ring.ring(), *wanted);
  if (!after) return done(error_text(after.error()));
  if (parts.ring.ring()->empty()) return done(error_text("no member is up"));
  if (!context.spawn(std::make_unique<Planner>(parts, *after, done), {}))
    done(error_text("this node has too many processes"));
}

}  // namespace

void define_explain(Node& node, const ExplainParts& parts) {
  node.define_function("supervisorring", "explain", 2,
                       [parts](ProcessContext& context, std::vector<Term> a, RpcDone done) {
                         explain_with_load(context, parts, a[0], a[1], done);
                       });
  node.define_function("supervisorring", "plan", 1,
                       [parts](ProcessContext& context, std::vector<Term> a, RpcDone done) {
                         plan(context, parts, a[0], done);
                       });
}

}  // namespace supervisorring
