#include "api/rpc/api.h"

#include "api/admin/drain.h"
#include "api/admin/explain.h"
#include "api/calls/call.h"
#include "api/calls/exec.h"
#include "api/calls/owner_guesses.h"
#include "api/calls/removal.h"
#include "api/data/store_proxy.h"
#include "cluster/member/peer_messages.h"
#include "otp/supervisor/start_answer.h"
#include "otp/supervisor/start_attempt.h"
#include "otp/term/answer.h"
#include "supervision/member/shared_state.h"
#include "supervision/supervisor/change_request.h"
#include "supervision/supervisor/failing_children.h"
#include "supervision/supervisor/local_sup.h"
#include "supervision/supervisor/make_change.h"
#include "supervision/supervisor/manager_process.h"
#include "supervision/supervisor/spec_writer.h"

namespace supervisorring {

namespace {

using State = std::shared_ptr<SupervisionState>;

StoreProxy proxy_of(const SupervisionState& state) {
  return {state.supervisors, state.views, state.stores};
}

// What gen_server:call of a name that is not registered exits with.
RpcError noproc(const Term& name, const Term& request) {
  return {atom("exit"),
          tuple(atom("noproc"), tuple(atom("gen_server"), atom("call"), list({name, request})))};
}

// The member that owns the child, or the answer that there is none. `child`: its id, or the spec of
// a new one.
template <class Child>
std::variant<Term, RpcError> owner_of(SupervisionState& state, const Term& name, const Term& id,
                                      const Child& child) {
  SupervisorState* const sup = state.find(name);
  if (!sup)
    return noproc(name.is_atom() ? name_of_child_manager(name) : name, tuple(atom("get_node"), id));
  const auto owner = state.resolver.owner_of(*sup, child);
  if (owner.node) return *owner.node;
  if (owner.why.is_tuple(2))
    return RpcError{atom("exit"), tuple(owner.why, tuple(atom("supervisorring"), atom("find"),
                                                         list({name, id})))};
  return RpcError{atom("error"), owner.why};
}

std::variant<Term, RpcError> owner_of(SupervisionState& state, const Term& name, const Term& id) {
  return owner_of(state, name, id, id);
}

// Why nobody can own the child: {no_member_up, Set} or {cannot_be_pinned, Id}. Changes answer that
// as an error, while find/2 exits with it.
const Term* why_nobody(const std::variant<Term, RpcError>& owner) {
  const auto* none = std::get_if<RpcError>(&owner);
  return none && none->reason.is_tuple(2) && none->reason[0].is_tuple(2) ? &none->reason[0]
                                                                         : nullptr;
}

// Has the owner's local supervisor carry out a change, or pass it on to the child's holder.
void change_at(ProcessContext& context, const SupervisionState& state,
               const std::variant<Term, RpcError>& owner, const Term& sup, const Term& request,
               ApiAnswer then) {
  if (const Term* why = why_nobody(owner)) return then(context, error_answer(*why));
  if (auto* none = std::get_if<RpcError>(&owner)) return then(context, *none);
  request_change(context, state.peers, state.views.view(), sup, std::get<Term>(owner), request,
                 std::move(then));
}

void change(ProcessContext& context, const State& state, const Term& sup, const Term& id,
            const Term& request, ApiAnswer then) {
  SupervisorState* const of = state->find(sup);
  if (of && change_without_owner(context, state->resolver, state->views, state->faults,
                                 state->stores.store, *of, request, then))
    return;
  change_at(context, *state, owner_of(*state, sup, id), sup, request, std::move(then));
}

void api_delete_child(ProcessContext& context, const State& state, const Term& sup, const Term& id,
                      ApiAnswer then) {
  change(context, state, sup, id, tuple(atom("delete_child"), id),
         [state, sup, id, then](ProcessContext& ctx, std::variant<Term, RpcError> answer) {
           const Term* value = std::get_if<Term>(&answer);
           if (!value || !value->is_atom("ok")) return then(ctx, answer);
           if (state->find(sup)->is_unlisted(id)) return then(ctx, answer);
           if (state->find(sup)->list->spreads_itself() &&
               proxy_of(*state).ask(ctx, sup, "forget_child", {sup, id}, then))
             return;
           state->find(sup)->list->remove(
               ctx, id, [state, sup, id, then](ProcessContext& in, const StoreResult& result) {
                 if (result) state->spec_writer.announce(in, sup, id, atom("deleted"));
                 state->spec_writer.list_changed(in, sup);
                 then(in, result.to_term());
               });
         });
}

Term concatenated(const std::vector<Term>& lists) {
  std::vector<Term> all;
  for (const Term& each : lists)
    all.insert(all.end(), each.elements().begin(), each.elements().end());
  return Term::list(std::move(all));
}

Term summed(const std::vector<Term>& proplists) {
  static constexpr const char* kKeys[] = {"specs", "active", "supervisors", "workers"};
  std::vector<Term::Pair> sums;
  for (const char* key : kKeys) {
    std::int64_t sum = 0;
    for (const Term& counts : proplists)
      for (const Term& pair : counts.elements())
        if (pair.is_tagged(key, 2)) sum += pair[1].as_int64().value_or(0);
    sums.emplace_back(atom(key), integer(sum));
  }
  return Term::map(std::move(sums));
}

Term pid_in(const Term& children, const Term& id) {
  for (const Term& child : children.elements())
    if (child.is_tuple(4) && child[0] == id && child[1].is_pid()) return child[1];
  return atom("undefined");
}

// Asks all up members for the child, and takes the first pid. Legacy members send their whole list.
void ask_where(ProcessContext& context, const State& state, const Term& sup, const Term& id,
               ApiAnswer then) {
  struct Search {
    std::size_t open;
    Term found = atom("undefined");
  };
  const std::vector<Term> up = state->ring.up();
  if (up.empty()) return then(context, atom("undefined"));
  const auto search = std::make_shared<Search>(Search{up.size()});
  for (const Term& node : up) {
    const bool ours = state->is_ours(node);
    const Term to = tuple(ours ? name_of_child_manager(sup) : sup, node);
    context.call(
        to, ours ? tuple(atom("whereis"), id) : atom("which_children"), CallOptions{kListTimeout},
        [search, ours, id, then](ProcessContext& ctx, CallResult answer) {
          const Term pid = !answer.ok ? Term() : ours ? answer.value : pid_in(answer.value, id);
          if (pid.is_pid() && !search->found.is_pid()) {
            search->found = pid;
            then(ctx, pid);
          }
          if (--search->open == 0 && !search->found.is_pid()) then(ctx, search->found);
        });
  }
}

// `how`: whereis or locate, as the child manager takes them.
void api_whereis(ProcessContext& context, const State& state, const Term& sup, const Term& id,
                 const char* how, ApiAnswer then) {
  auto owner = owner_of(*state, sup, id);
  if (why_nobody(owner)) return then(context, atom("undefined"));
  if (auto* none = std::get_if<RpcError>(&owner)) return then(context, *none);
  // Without a view others may name the new instance of a child that is still being handed off.
  const SupervisorState& here = *state->find(sup);
  if (here.manager_box.is_open() &&
      (state->views.view() || here.manager->handoffs().open().hands_off(id)))
    return context.call(name_of_child_manager(sup), tuple(atom(how), id), CallOptions{kListTimeout},
                        [then](ProcessContext& ctx, const CallResult& answer) {
                          then(ctx, answer.value.is_pid() ? answer.value : atom("undefined"));
                        });
  const Term node = std::get<Term>(owner);
  const auto everybody = [state, sup, id, then](ProcessContext& ctx) {
    ask_where(ctx, state, sup, id, then);
  };
  if (!state->is_ours(node)) return everybody(context);
  context.call(tuple(name_of_child_manager(sup), node), tuple(atom("whereis"), id),
               CallOptions{kListTimeout},
               [then, everybody](ProcessContext& ctx, CallResult answer) {
                 if (answer.ok && answer.value.is_pid()) return then(ctx, answer.value);
                 everybody(ctx);  // it may be moving there
               });
}

// Where requests for the child go (supervisorring_call:place/2): {gate, Node}, {pid, Pid},
// {unknown, Pid} or undefined.
void api_place(ProcessContext& context, const State& state, const Term& sup, const Term& id,
               ApiAnswer then) {
  api_whereis(context, state, sup, id, "locate",
              [state, then](ProcessContext& ctx, std::variant<Term, RpcError> found) {
                const Term* const pid = std::get_if<Term>(&found);
                if (!pid || !pid->is_pid()) return then(ctx, std::move(found));
                const PeerInfo* const peer = state->peer(pid->node());
                if (peer && peer->is_beam()) return then(ctx, tuple(atom("gate"), pid->node()));
                const bool known =
                    pid->node() == ctx.node_name() || (peer && (peer->hello || peer->legacy));
                then(ctx, tuple(atom(known ? "pid" : "unknown"), *pid));
              });
}

// The children that handlers name go into the list that the members keep.
void copy_children(ProcessContext& context, SupervisionState& state, const Term& sup,
                   const SharedSpecs& children, ApiAnswer then) {
  struct Copy {
    std::size_t open, all;
    Term error = Term();
  };
  if (children.empty()) return then(context, tuple(atom("ok"), integer(0)));
  const auto copy = std::make_shared<Copy>(Copy{children.size(), children.size()});
  for (const SharedSpec& child : children)
    state.stores.children.write(
        context, sup, child->id, to_wire(*child),
        [copy, then](ProcessContext& later, const StoreResult& result) {
          if (!result) copy->error = result.to_term();
          if (--copy->open > 0) return;
          const auto count = static_cast<std::int64_t>(copy->all);
          then(later, copy->error.is_tuple(2) ? copy->error : tuple(atom("ok"), integer(count)));
        });
}

// The child manager's list may be ten seconds old, so it counts only if the handlers fail.
void api_copy_list(ProcessContext& context, SupervisionState& state, const SupervisorState& sup,
                   ApiAnswer then) {
  const auto fresh = sup.make_list(*state.settings.host, state.stores.children);
  fresh->read(
      context, [&state, fresh, last = sup.list, name = sup.name, then](ProcessContext& own) {
        copy_children(own, state, name, (fresh->complete() ? fresh : last)->children(), then);
      });
}

ApiAnswer to_done(RpcDone done) {
  return [done = std::move(done)](ProcessContext&, std::variant<Term, RpcError> answer) {
    done(std::move(answer));
  };
}

Store::Answer to_store_answer(RpcDone done) {
  return [done = std::move(done)](ProcessContext&, const StoreResult& result) {
    done(result.to_term());
  };
}

Role role_of(const Term& role) {
  if (role.is_atom("holder")) return Role::holder;
  return role.is_atom("candidate") ? Role::candidate : Role::retired;
}

void define_supervisorring(Node& node, const State& state) {
  const auto define = [&](const char* name, std::size_t arity, RpcFunction function) {
    node.define_function("supervisorring", name, arity, std::move(function));
  };
  const auto define_stored = [&](const char* name, std::size_t arity, RpcFunction function) {
    define(name, arity, proxy_of(*state).or_else(name, std::move(function)));
  };
  define("find", 2, [state](ProcessContext& ctx, std::vector<Term> a, RpcDone done) {
    // The ring does not tell where the children of a cordoned member or a bypassed owner run.
    const auto owner = owner_of(*state, a[0], a[1]);
    const Term* const node = std::get_if<Term>(&owner);
    const bool is_bypassed = node != nullptr && state->bypassed.contains(a[0], *node);
    if (!is_bypassed && !state->draining.any_cordoned()) return done(owner);
    api_whereis(ctx, state, a[0], a[1], "locate", [=](ProcessContext& later, const auto& found) {
      const Term* const pid = std::get_if<Term>(&found);
      if (pid && pid->is_pid() && (is_bypassed || state->draining.is_cordoned(pid->node())))
        done(pid->node());
      else api_find(later, *state, a[0], a[1], to_done(done));
    });
  });
  define("whereis", 2, [state](ProcessContext& ctx, std::vector<Term> a, RpcDone done) {
    api_whereis(ctx, state, a[0], a[1], "whereis", to_done(std::move(done)));
  });
  define("locate", 2, [state](ProcessContext& ctx, std::vector<Term> a, RpcDone done) {
    api_whereis(ctx, state, a[0], a[1], "locate", to_done(std::move(done)));
  });
  define("place", 2, [state](ProcessContext& ctx, std::vector<Term> a, RpcDone done) {
    api_place(ctx, state, a[0], a[1], to_done(std::move(done)));
  });
  const auto define_change = [&](const char* name, Change change) {
    define(name, 2, make_change(name, std::move(change)));
  };
  const RpcFunction start_child =
      make_change("start_child", [state](ProcessContext& ctx, const auto& a, ApiAnswer then) {
        api_start_child(ctx, state, a[0], a[1], std::move(then));
      });
  define("start_child", 2, [=](ProcessContext& ctx, std::vector<Term> a, RpcDone done) {
    // A handler gets the spec as the user gave it.
    const SupervisorState* const sup = state->find(a[0]);
    if (!sup || !sup->list->spreads_itself()) a[1] = with_attempt(a[1], std::nullopt);
    else if (!attempt_in(a[1])) a[1] = with_attempt(a[1], StartAttempt{ctx.make_ref()});
    start_child(ctx, std::move(a), std::move(done));
  });
  define_change("delete_child", [state](ProcessContext& ctx, const auto& a, ApiAnswer then) {
    api_delete_child(ctx, state, a[0], a[1], std::move(then));
  });
  for (const char* name : {"terminate_child", "restart_child"})
    define_change(name, [state, name](ProcessContext& ctx, const auto& a, ApiAnswer then) {
      change(ctx, state, a[0], a[1], tuple(atom(name), a[1]), std::move(then));
    });
  define_removal(node);
  // For C++ nodes that run the same supervisor: {ok, Module, {Flags, Specs}}, as on a BEAM.
  define("definition", 1, [state](ProcessContext&, std::vector<Term> a, RpcDone done) {
    const SupervisorState* const sup = state->find(a[0]);
    if (!sup || !sup->runs()) return done(atom("undefined"));
    std::vector<Term> specs;
    for (const Term& handler : sup->handlers)
      specs.push_back(tuple(atom("dyn_child_handler"), handler));
    for (const SharedSpec& spec : sup->static_children.specs()) specs.push_back(to_wire(*spec));
    done(tuple(atom("ok"), sup->module, tuple(to_term(sup->flags), Term::list(std::move(specs)))));
  });
  // For a BEAM, which has started or deleted the child, and has no handler for it.
  define_stored("keep_child", 3, [state](ProcessContext& ctx, std::vector<Term> a, RpcDone done) {
    if (!state->find(a[0])) return done(noproc(a[0], a[1]));
    state->spec_writer.keep(ctx, a[0], a[2], to_store_answer(std::move(done)));
  });
  define_stored("forget_child", 2, [state](ProcessContext& ctx, std::vector<Term> a, RpcDone done) {
    if (!state->find(a[0])) return done(noproc(a[0], a[1]));
    if (state->find(a[0])->is_unlisted(a[1])) return done(atom("ok"));
    state->find(a[0])->list->remove(ctx, a[1], to_store_answer(std::move(done)));
  });
  // For a BEAM, whose handler has stored the change.
  define(kListChanged, 3, [state](ProcessContext& ctx, std::vector<Term> a, RpcDone done) {
    state->spec_writer.announce(ctx, a[0], a[1], a[2]);
    done(atom("ok"));
  });
  define_stored("copy_list", 1, [state](ProcessContext& ctx, std::vector<Term> a, RpcDone done) {
    if (!state->find(a[0])) return done(noproc(a[0], atom("copy_list")));
    api_copy_list(ctx, *state, *state->find(a[0]), to_done(std::move(done)));
  });
  // For a child on the BEAM (supervisorring_checkpoint): Sup, Id, Role, and what else each needs.
  define("restore_bytes", 4, [state](ProcessContext& ctx, std::vector<Term> a, RpcDone done) {
    state->stores.store.restore(ctx, {a[0], a[1]}, role_of(a[2]), a[3],
                                to_store_answer(std::move(done)));
  });
  define("read_rows", 4, [state](ProcessContext& ctx, std::vector<Term> a, RpcDone done) {
    state->committer.read_rows(ctx, {a[0], a[1]}, role_of(a[2]), a[3],
                               to_store_answer(std::move(done)));
  });
  define("claim_epoch", 3, [state](ProcessContext& ctx, std::vector<Term> a, RpcDone done) {
    state->stores.store.claim_epoch(ctx, {a[0], a[1]}, role_of(a[2]),
                                    to_store_answer(std::move(done)));
  });
  define("save_bytes", 5, [state](ProcessContext& ctx, std::vector<Term> a, RpcDone done) {
    if (!a[4].is_binary()) return done(RpcError{atom("error"), atom("badarg")});
    state->committer.commit(ctx, Committer::Source::beam_checkpoint, {a[0], a[1]}, role_of(a[2]),
                            a[3], {store::Value::of(Bytes(a[4].bytes()))},
                            to_store_answer(std::move(done)));
  });
  define("commit_bytes", 6, [state](ProcessContext& ctx, std::vector<Term> a, RpcDone done) {
    auto write = ServerWrite::from(a[4], a[5]);
    if (!write) return done(StoreResult::permanent("the server's record is malformed").to_term());
    state->committer.save(ctx, Committer::Source::beam_server, {a[0], a[1]}, role_of(a[2]), a[3],
                          *std::move(write), to_store_answer(std::move(done)));
  });
  define("which_children", 1, [state](ProcessContext& ctx, std::vector<Term> a, RpcDone done) {
    if (!a[0].is_atom()) return done(RpcError{atom("error"), atom("badarg")});
    ask_everybody(ctx, state->ring, a[0], atom("which_children"),
                  [state, sup = a[0], done](ProcessContext&, std::vector<Term> lists) {
                    if (SupervisorState* const known = state->find(sup))
                      lists.push_back(Term::list(
                          children_without_owner(state->resolver, state->views, *known, lists)));
                    done(concatenated(lists));
                  });
  });
  define("count_children", 1, [state](ProcessContext& ctx, std::vector<Term> a, RpcDone done) {
    if (!a[0].is_atom()) return done(RpcError{atom("error"), atom("badarg")});
    ask_everybody(ctx, state->ring, a[0], atom("count_children"),
                  [done](ProcessContext&, std::vector<Term> lists) { done(summed(lists)); });
  });
}

// A supervisor of this node may be given by its name, its pid or {Name, Node}.
std::optional<Term> local_name_of(const ProcessContext& context, const SupervisionState& state,
                                  const Term& given) {
  if (given.is_atom()) return given;
  for (const auto& [name, sup] : state.supervisors)
    if (context.whereis(sup->name) == given || tuple(sup->name, context.node_name()) == given)
      return sup->name;
  return std::nullopt;
}

void define_elixir_supervisor(Node& node, const State& state) {
  const auto define = [&](const char* name, std::size_t arity, RpcFunction function) {
    node.define_function(
        "Elixir.Supervisor", name, arity,
        [state, function = std::move(function)](ProcessContext& ctx, std::vector<Term> a,
                                                RpcDone done) {
          const auto sup = local_name_of(ctx, *state, a[0]);
          if (!sup)
            return done(RpcError{atom("error"), tuple(atom("not_a_local_supervisor"), a[0])});
          a[0] = *sup;
          function(ctx, std::move(a), std::move(done));
        });
  };
  for (const char* name : {"start_child", "terminate_child", "delete_child", "restart_child"}) {
    define(name, 2, [state, name](ProcessContext& ctx, std::vector<Term> a, RpcDone done) {
      const Term request = tuple(atom(name), a[1]);
      const SupervisorState* sup = state->find(a[0]);
      const auto pass_on = [=](ProcessContext& own, const CallResult&) {
        const SupervisorState* const now = state->find(a[0]);
        if (!now || !(now->local || now->runs())) return done(noproc(a[0], request));
        own.call(a[0], request, CallOptions{kMoveStepTimeout},
                 [done](ProcessContext&, CallResult answer) { done(answer_to_change(answer)); });
      };
      // A legacy node terminates the child that it hands over, whatever the answer is.
      if (sup && sup->phase == SupervisorPhase::reading)
        ctx.call(name_of_global_sup(a[0]), atom(kAwaitDefinition), {kMoveStepTimeout}, pass_on);
      else pass_on(ctx, {});
    });
  }
  define("which_children", 1, [state](ProcessContext&, std::vector<Term> a, RpcDone done) {
    const SupervisorState* sup = state->find(a[0]);
    done(sup && sup->local ? sup->local->which_children() : Term());
  });
  define("count_children", 1, [state](ProcessContext&, std::vector<Term> a, RpcDone done) {
    const SupervisorState* sup = state->find(a[0]);
    done(summed(sup && sup->local ? std::vector<Term>{sup->local->count_children()}
                                  : std::vector<Term>{}));
  });
}

}  // namespace

void ask_everybody(ProcessContext& context, const RingView& ring, const Term& sup,
                   const Term& request,
                   std::function<void(ProcessContext&, std::vector<Term>)> then) {
  struct Answers {
    std::size_t open;
    std::vector<Term> values;
  };
  const std::vector<Term>& up = ring.up();
  if (up.empty()) return then(context, {});
  const auto answers = std::make_shared<Answers>(Answers{up.size(), {}});
  for (const Term& node : up) {
    context.call(tuple(sup, node), request, CallOptions{kListTimeout},
                 [answers, then](ProcessContext& ctx, CallResult answer) {
                   if (answer.ok && answer.value.is_list()) answers->values.push_back(answer.value);
                   if (--answers->open == 0) then(ctx, std::move(answers->values));
                 });
  }
}

void api_find(ProcessContext& context, SupervisionState& state, const Term& sup, const Term& id,
              ApiAnswer then) {
  then(context, owner_of(state, sup, id));
}

// {ok, Pid} or {ok, Pid, Info}.
bool is_started(const Term& answer) {
  return answer.is_tagged("ok", 2) || answer.is_tagged("ok", 3);
}

// The owner writes the child into the list itself, where it is known to be one of ours. Of a pinned
// child this member has to know before it answers.
bool owner_keeps(const SupervisionState& state, const Term& sup, const ChildSpec& child,
                 const std::variant<Term, RpcError>& owner) {
  const Term* const node = std::get_if<Term>(&owner);
  if (!node || child.is_pinned() || !state.find(sup)->list->spreads_itself()) return false;
  return state.is_ours(*node);
}

void api_start_child(ProcessContext& context, std::shared_ptr<SupervisionState> state,
                     const Term& sup, const Term& spec, ApiAnswer then) {
  auto checked = state->stores.children.parse(spec);
  if (auto* reason = std::get_if<Term>(&checked)) return then(context, error_answer(*reason));
  const SharedSpec child(std::get<ChildSpec>(std::move(checked)));
  const auto owner = owner_of(*state, sup, child->id, *child);
  if (owner_keeps(*state, sup, *child, owner))
    return change_at(context, *state, owner, sup, tuple(atom("add_child"), spec), std::move(then));
  const Term* const node = std::get_if<Term>(&owner);
  const Term request = tuple(atom("start_child"), spec);
  change_at(
      context, *state, owner, sup,
      node ? asked_by_user(state->peers, state->views.view(), *node, request) : request,
      [state, sup, child, spec, then](ProcessContext& ctx, std::variant<Term, RpcError> answer) {
        const Term* value = std::get_if<Term>(&answer);
        if (value && is_repeat(spec) &&
            read_start_answer(*value).kind == StartAnswer::Kind::ran_already)
          answer = ok_answer((*value)[1][1]);
        if (!value || !is_started(*value)) return then(ctx, answer);
        const auto kept = [then, started = *value](ProcessContext& in, const Term& result) {
          if (result.is_tagged("error", 2)) return then(in, result);
          const auto pid_and_info = started.elements().subspan(1);
          std::vector<Term> told{result};
          told.insert(told.end(), pid_and_info.begin(), pid_and_info.end());
          then(in, Term::tuple(std::move(told)));
        };
        if (!state->find(sup)->list->spreads_itself() ||
            !proxy_of(*state).ask(ctx, sup, "keep_child", {sup, child->id, spec}, kept))
          state->spec_writer.keep(ctx, sup, spec, answer_as_term(kept), child);
      });
}

void define_api(Node& node, std::shared_ptr<SupervisionState> state) {
  define_supervisorring(node, state);
  define_elixir_supervisor(node, state);
  define_call(node, state->supervisors, state->resolver, state->ambiguous_exits,
              state->availability, state->ring);
  define_owners(node, state->supervisors, state->resolver, state->peers, state->availability);
  define_explain(node, {state->ring, state->peers, state->supervisors, state->resolver,
                        state->draining, state->faults, state->stores, state->workers});
  define_exec(node, state->supervisors);
  define_drain(node, state->draining);
}

}  // namespace supervisorring
