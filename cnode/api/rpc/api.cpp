#include "api/rpc/api.h"

#include "api/admin/drain.h"
#include "api/admin/explain.h"
#include "api/calls/call.h"
#include "api/calls/exec.h"
#include "api/calls/owner_guesses.h"
#include "api/health/missing_code.h"
#include "api/rpc/answers.h"
#include "api/rpc/child_changes.h"
#include "api/rpc/lookups.h"
#include "api/rpc/store_requests.h"
#include "cluster/member/peer_messages.h"
#include "supervision/member/native_gate.h"
#include "supervision/member/shared_state.h"
#include "supervision/supervisor/change_request.h"
#include "supervision/supervisor/local_sup.h"
#include "supervisorring/codec.h"
#include "supervisorring/external_format.h"

namespace supervisorring {

namespace {

using State = std::shared_ptr<SupervisionState>;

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

// erl/supervisor/supervisorring_bystanders.erl calls warn_children(Pids, Cause).
void define_warning(Node& node, const State& state) {
  const auto warn = [state](ProcessContext& context, std::vector<Term> arguments, RpcDone done) {
    for (const auto& [name, sup] : state->supervisors)
      for (const Term& pid : arguments[0].elements())
        if (sup->local_process != nullptr)
          sup->local_process->exits().warn(pid, arguments[1], context.time().now);
    done(atom("ok"));
  };
  node.define_function("supervisorring", "warn_children", 2, warn);
}

// Returns the encoded list of {Id, Pid, Spec}, which only the process that has asked decodes. A
// spec that differs from the one before it only in its id and start function is just that function.
Term running_children(const Supervisor& supervisor) {
  std::vector<Term> children;
  ChildSpec previous;
  supervisor.for_each([&](const Supervisor::View& child) {
    if (!child.pid.is_pid()) return;
    previous.id = child.spec.id;
    previous.start = child.spec.start;
    // The spec of a temporary child is shown without its arguments.
    const bool is_alike =
        !children.empty() && previous == child.spec && child.spec.restart != RestartType::temporary;
    if (!is_alike) previous = child.spec;
    children.push_back(tuple(previous.id, child.pid, is_alike ? previous.start : to_map(previous)));
  });
  return Binary::adopt(external_form(Term::list(std::move(children)))).term();
}

// A BEAM's function of that name asks its port program.
void define_running_children(Node& node, const State& state) {
  const auto running = [state](ProcessContext&, const std::vector<Term>& arguments,
                               const RpcDone& done) {
    const SupervisorState* const sup = state->find(arguments[0]);
    done(sup != nullptr && sup->local ? running_children(*sup->local) : binary(external_form({})));
  };
  for (const char* const module : {"supervisorring", "supervisorring_member"})
    node.define_function(module, "running_children", 1, running);
}

}  // namespace

void define_api(Node& node, std::shared_ptr<SupervisionState> state) {
  define_lookups(node, {state->ring, state->peers, state->views, state->supervisors,
                        state->resolver, state->draining, state->bypassed});
  define_child_changes(node, {state->settings,
                              state->peers,
                              state->views,
                              state->supervisors,
                              state->resolver,
                              state->faults,
                              state->spec_writer,
                              state->stores.children,
                              state->stores.store,
                              {state->supervisors, state->views, state->stores}});
  define_store_requests(node, state->stores.store, state->committer);
  define_warning(node, state);
  define_running_children(node, state);
  define_gate_functions(node, state->supervisors);
  define_elixir_supervisor(node, state);
  define_call(node, state->supervisors, state->resolver, state->ambiguous_exits,
              state->availability, state->ring);
  define_owners(node, state->supervisors, state->resolver, state->peers, state->availability);
  define_explain(node, {state->ring, state->peers, state->supervisors, state->resolver,
                        state->draining, state->faults, state->stores});
  define_exec(node, state->supervisors);
  define_drain(node, state->draining);
  define_missing_code(node, state->supervisors, state->resolver, state->workers);
}

}  // namespace supervisorring
