#include "api/rpc/lookups.h"

#include "api/rpc/answers.h"
#include "supervision/supervisor/failing_children.h"
#include "supervision/supervisor/manager_process.h"

namespace supervisorring {

namespace {

Term concatenated(const std::vector<Term>& lists) {
  std::vector<Term> all;
  for (const Term& each : lists)
    all.insert(all.end(), each.elements().begin(), each.elements().end());
  return Term::list(std::move(all));
}

Term pid_in(const Term& children, const Term& id) {
  for (const Term& child : children.elements())
    if (child.is_tuple(4) && child[0] == id && child[1].is_pid()) return child[1];
  return atom("undefined");
}

std::vector<Term> up_in_cluster(const LookupParts& parts) {
  std::vector<Term> up = parts.ring.up();
  std::erase_if(up,
                [&](const Term& node) { return parts.views.claims().foreign().contains(node); });
  return up;
}

// Asks all up members for the child, and takes the first pid. Legacy members send their whole list.
void ask_where(ProcessContext& context, const LookupParts& parts, const Term& sup, const Term& id,
               ApiAnswer then) {
  struct Search {
    std::size_t open;
    Term found = atom("undefined");
  };
  const std::vector<Term> up = up_in_cluster(parts);
  if (up.empty()) return then(context, atom("undefined"));

  const auto search = std::make_shared<Search>(Search{up.size()});
  for (const Term& node : up) {
    const bool ours = parts.peers.is_ours(node, parts.views.view());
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

// `how` is whereis or locate, as the child manager takes them.
void api_whereis(ProcessContext& context, const LookupParts& parts, const Term& sup, const Term& id,
                 const char* how, ApiAnswer then) {
  auto owner = owner_or_error(parts.supervisors, parts.resolver, sup, id);
  if (why_nobody(owner)) return then(context, atom("undefined"));
  if (auto* none = std::get_if<RpcError>(&owner)) return then(context, *none);

  // Without a view others may name the new instance of a child that is still being handed off.
  const SupervisorState& here = *parts.supervisors.find(sup);
  if (here.manager_box.is_open() &&
      (parts.views.view() || here.manager->handoffs().open().hands_off(id)))
    return context.call(name_of_child_manager(sup), tuple(atom(how), id), CallOptions{kListTimeout},
                        [then](ProcessContext& ctx, const CallResult& answer) {
                          then(ctx, answer.value.is_pid() ? answer.value : atom("undefined"));
                        });

  const Term node = std::get<Term>(owner);
  const auto everybody = [parts, sup, id, then](ProcessContext& ctx) {
    ask_where(ctx, parts, sup, id, then);
  };
  if (!parts.peers.is_ours(node, parts.views.view())) return everybody(context);
  context.call(tuple(name_of_child_manager(sup), node), tuple(atom("whereis"), id),
               CallOptions{kListTimeout},
               [then, everybody](ProcessContext& ctx, CallResult answer) {
                 if (answer.ok && answer.value.is_pid()) return then(ctx, answer.value);
                 everybody(ctx);  // It may be moving there.
               });
}

// Answers where requests for the child go (supervisorring_call:place/2): {gate, Node}, {pid, Pid},
// {unknown, Pid} or undefined.
void api_place(ProcessContext& context, const LookupParts& parts, const Term& sup, const Term& id,
               ApiAnswer then) {
  api_whereis(context, parts, sup, id, "locate",
              [parts, then](ProcessContext& ctx, ApiResult found) {
                const Term* const pid = std::get_if<Term>(&found);
                if (!pid || !pid->is_pid()) return then(ctx, std::move(found));
                const PeerInfo* const peer = parts.peers.find(pid->node());
                if (peer && peer->is_beam()) return then(ctx, tuple(atom("gate"), pid->node()));
                const bool known =
                    pid->node() == ctx.node_name() || (peer && (peer->hello || peer->legacy));
                then(ctx, tuple(atom(known ? "pid" : "unknown"), *pid));
              });
}

// The ring does not tell where the children of a cordoned member or a bypassed owner run.
void api_find(ProcessContext& context, const LookupParts& parts, const Term& sup, const Term& id,
              const RpcDone& done) {
  const ApiResult owner = owner_or_error(parts.supervisors, parts.resolver, sup, id);
  const Term* const node = std::get_if<Term>(&owner);
  const bool is_bypassed = node != nullptr && parts.bypassed.contains(sup, *node);
  if (!is_bypassed && !parts.draining.any_cordoned()) return done(owner);

  api_whereis(context, parts, sup, id, "locate", [=](ProcessContext&, const ApiResult& found) {
    const Term* const pid = std::get_if<Term>(&found);
    if (pid != nullptr && pid->is_pid() && (is_bypassed || parts.draining.is_cordoned(pid->node())))
      return done(pid->node());
    done(owner_or_error(parts.supervisors, parts.resolver, sup, id));
  });
}

// Returns {ok, Module, {Flags, Specs}}, as a BEAM does, for C nodes that run the same supervisor.
Term api_definition(const SupervisorState* sup) {
  if (sup == nullptr || !sup->runs()) return atom("undefined");

  std::vector<Term> specs;
  for (const Term& handler : sup->handlers)
    specs.push_back(tuple(atom("dyn_child_handler"), handler));
  for (const SharedSpec& spec : sup->static_children.specs()) specs.push_back(to_wire(*spec));
  return tuple(atom("ok"), sup->module, tuple(to_term(sup->flags), Term::list(std::move(specs))));
}

void api_which_children(ProcessContext& context, const LookupParts& parts, const Term& sup,
                        const RpcDone& done) {
  if (!sup.is_atom()) return done(bad_argument());

  const auto answer = [parts, sup, done](ProcessContext&, std::vector<Term> lists) {
    if (SupervisorState* const known = parts.supervisors.find(sup))
      lists.push_back(
          Term::list(children_without_owner(parts.resolver, parts.views, *known, lists)));
    done(concatenated(lists));
  };
  ask_everybody(context, up_in_cluster(parts), sup, atom("which_children"), answer);
}

}  // namespace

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

void ask_everybody(ProcessContext& context, const std::vector<Term>& up, const Term& sup,
                   const Term& request,
                   SharedFunction<void(ProcessContext&, std::vector<Term>)> then) {
  struct Answers {
    std::size_t open;
    std::vector<Term> values;
  };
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

void define_lookups(Node& node, const LookupParts& parts) {
  const auto define = [&](const char* name, std::size_t arity, RpcFunction function) {
    node.define_function("supervisorring", name, arity, std::move(function));
  };

  define("find", 2, [parts](ProcessContext& ctx, std::vector<Term> a, RpcDone done) {
    api_find(ctx, parts, a[0], a[1], done);
  });
  for (const char* how : {"whereis", "locate"})
    define(how, 2, [parts, how](ProcessContext& ctx, std::vector<Term> a, RpcDone done) {
      api_whereis(ctx, parts, a[0], a[1], how, to_done(std::move(done)));
    });
  define("up_in_cluster", 1, [parts](ProcessContext&, const std::vector<Term>&, RpcDone done) {
    done(Term::list(up_in_cluster(parts)));
  });
  define("place", 2, [parts](ProcessContext& ctx, std::vector<Term> a, RpcDone done) {
    api_place(ctx, parts, a[0], a[1], to_done(std::move(done)));
  });

  define("definition", 1, [parts](ProcessContext&, std::vector<Term> a, RpcDone done) {
    done(api_definition(parts.supervisors.find(a[0])));
  });
  define("which_children", 1, [parts](ProcessContext& ctx, std::vector<Term> a, RpcDone done) {
    api_which_children(ctx, parts, a[0], done);
  });
  define("count_children", 1, [parts](ProcessContext& ctx, std::vector<Term> a, RpcDone done) {
    if (!a[0].is_atom()) return done(bad_argument());
    ask_everybody(ctx, up_in_cluster(parts), a[0], atom("count_children"),
                  [done](ProcessContext&, std::vector<Term> lists) { done(summed(lists)); });
  });
}

}  // namespace supervisorring
