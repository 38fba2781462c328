#include "api/rpc/child_changes.h"

#include "api/rpc/answers.h"
#include "cluster/member/peer_messages.h"
#include "otp/supervisor/start_answer.h"
#include "otp/supervisor/start_attempt.h"
#include "otp/term/answer.h"
#include "supervision/supervisor/change_request.h"
#include "supervision/supervisor/failing_children.h"
#include "supervision/supervisor/make_change.h"
#include "worker/child/native_process.h"

namespace supervisorring {

namespace {

bool is_beside_beam(const ChangeParts& parts) {
  return parts.settings.host->kind() == MemberKind::beam;
}

// Has the owner's local supervisor carry out a change, or pass it on to the child's holder.
void change_at(ProcessContext& context, const ChangeParts& parts, const ApiResult& owner,
               const Term& sup, const Term& request, ApiAnswer then) {
  if (const Term* why = why_nobody(owner)) return then(context, error_answer(*why));
  if (auto* none = std::get_if<RpcError>(&owner)) return then(context, *none);

  // As in OTP, a BEAM waits for its own supervisor however long that takes.
  const Term& node = std::get<Term>(owner);
  const bool is_patient = is_beside_beam(parts) && node == context.node_name();
  const bool may_retry = has_next_owner(parts.peers, parts.views.view(), node);
  context.call(tuple(sup, node), request, {is_patient ? kForever : kChangeTimeout},
               [then = std::move(then), may_retry](ProcessContext& own, const CallResult& result) {
                 then(own, answer_of_member(result, may_retry));
               });
}

// A BEAM runs add/1 and del/1 of a handler itself, in the process of the caller.
bool caller_writes_list(const ChangeParts& parts, const Term& sup) {
  return is_beside_beam(parts) && !parts.supervisors.find(sup)->handlers.empty();
}

void change(ProcessContext& context, const ChangeParts& parts, const Term& sup, const Term& id,
            const Term& request, ApiAnswer then) {
  SupervisorState* const of = parts.supervisors.find(sup);
  if (of && change_without_owner(context, parts.resolver, parts.views, parts.faults, parts.store,
                                 *of, request, then))
    return;
  change_at(context, parts, owner_or_error(parts.supervisors, parts.resolver, sup, id), sup,
            request, std::move(then));
}

void api_delete_child(ProcessContext& context, const ChangeParts& parts, const Term& sup,
                      const Term& id, ApiAnswer then) {
  change(context, parts, sup, id, tuple(atom("delete_child"), id),
         [parts, sup, id, then](ProcessContext& ctx, ApiResult answer) {
           const Term* value = std::get_if<Term>(&answer);
           if (!value || !value->is_atom("ok")) return then(ctx, answer);
           if (parts.supervisors.find(sup)->is_unlisted(id) || caller_writes_list(parts, sup))
             return then(ctx, answer);
           if (parts.supervisors.find(sup)->list->spreads_itself() &&
               parts.proxy.ask(ctx, sup, "forget_child", {sup, id}, then))
             return;
           parts.supervisors.find(sup)->list->remove(
               ctx, id, [parts, sup, id, then](ProcessContext& in, const StoreResult& result) {
                 if (result) parts.spec_writer.announce(in, sup, id, atom("deleted"));
                 parts.spec_writer.list_changed(in, sup);
                 then(in, result.to_term());
               });
         });
}

// The owner writes the child into the list itself, where it is known to be one of ours. Of a pinned
// child this member has to know before it answers.
bool owner_keeps(const ChangeParts& parts, const Term& sup, const ChildSpec& child,
                 const ApiResult& owner) {
  const Term* const node = std::get_if<Term>(&owner);
  if (!node || child.is_pinned() || !parts.supervisors.find(sup)->list->spreads_itself())
    return false;
  return parts.peers.is_ours(*node, parts.views.view());
}

// A legacy member answers `already_started` to any repeat. The child of the first attempt would
// then stay out of its list, so this member judges in place of that owner.
bool judges_for_owner(const ChangeParts& parts, const Term& spec, const Term* owner) {
  const PeerInfo* const peer = owner && is_repeat(spec) ? parts.peers.find(*owner) : nullptr;
  return peer != nullptr && !peer->hello;
}

// `spec` has the number of the attempt. A handler gets the spec as the user has `given` it.
void api_start_child(ProcessContext& context, const ChangeParts& parts, const Term& sup,
                     const Term& spec, const Term& given, ApiAnswer then) {
  auto checked = parts.children.parse(spec);
  if (auto* reason = std::get_if<Term>(&checked)) return then(context, error_answer(*reason));

  const SharedSpec child(std::get<ChildSpec>(std::move(checked)));
  const auto owner = owner_or_error(parts.supervisors, parts.resolver, sup, child->id, &*child);
  if (owner_keeps(parts, sup, *child, owner))
    return change_at(context, parts, owner, sup, tuple(atom("add_child"), spec), std::move(then));

  const Term* const node = std::get_if<Term>(&owner);
  const Term request = tuple(atom("start_child"), spec);
  change_at(context, parts, owner, sup,
            node ? asked_by_user(parts.peers, parts.views.view(), *node, request) : request,
            [=](ProcessContext& ctx, ApiResult answer) {
              Term* const value = std::get_if<Term>(&answer);
              const StartAnswer found = value ? read_start_answer(*value) : StartAnswer{};
              if (found.kind == StartAnswer::Kind::ran_already &&
                  judges_for_owner(parts, spec, std::get_if<Term>(&owner)) &&
                  awaits_listing(*parts.supervisors.find(sup), *child))
                *value = ok_answer(found.pid);
              if (!value || read_start_answer(*value).kind != StartAnswer::Kind::started ||
                  caller_writes_list(parts, sup))
                return then(ctx, answer);

              const auto kept = [then, started = *value](ProcessContext& in, const Term& result) {
                if (result.is_tagged("error", 2)) return then(in, result);
                const auto pid_and_info = started.elements().subspan(1);
                std::vector<Term> told{result};
                told.insert(told.end(), pid_and_info.begin(), pid_and_info.end());
                then(in, Term::tuple(std::move(told)));
              };
              if (!parts.supervisors.find(sup)->list->spreads_itself())
                parts.spec_writer.keep(ctx, sup, given, answer_as_term(kept), child);
              else if (!parts.proxy.ask(ctx, sup, "keep_child", {sup, child->id, spec}, kept))
                parts.spec_writer.keep(ctx, sup, spec, answer_as_term(kept), child);
            });
}

// Terminates a child and deletes it, whether or not the node that has asked lives to hear the
// result. erl/api/supervisorring_ensure.erl is the same on a BEAM.
class ChildRemoval final : public RequestProcess {
 public:
  ChildRemoval(std::vector<Term> child, RpcDone done)
      : RequestProcess(std::move(done)), child_(std::move(child)) {}

  void started(ProcessContext& context) override {
    ask(context, "terminate_child", &ChildRemoval::terminated);
  }
  void handle_message(ProcessContext& context, const Term& /*again*/) override { started(context); }

 private:
  static constexpr int kAttempts = 20;
  static constexpr Duration kPause = std::chrono::milliseconds(25);

  void ask(ProcessContext& context, const char* function,
           void (ChildRemoval::*then)(ProcessContext&, const Term&)) {
    // Each change limits its own time.
    context.erpc(context.node_name(), atom("supervisorring"), atom(function), child_, kForever,
                 [this, then](ProcessContext& own, const CallResult& result) {
                   if (result.ok) (this->*then)(own, result.value);
                   else finish(own, raised(result.value));
                 });
  }

  // erpc wraps an exit as {exit, Reason}, and an error as {exception, Reason, Stack}.
  static RpcError raised(const Term& failure) {
    if (failure.is_tagged("exception", 3)) return {atom("error"), failure[1]};
    return {atom("exit"), failure.is_tagged("exit", 2) ? failure[1] : failure};
  }

  void terminated(ProcessContext& context, const Term& answer) {
    if (answer.is_atom("ok")) ask(context, "delete_child", &ChildRemoval::deleted);
    else finish(context, answer);
  }

  void deleted(ProcessContext& context, const Term& answer) {
    // A temporary child is gone once it is terminated.
    if (!answer.is_tagged("error", 2) || answer[1].is_atom("not_found"))
      return finish(context, atom("ok"));
    // A request or a change of membership may have started the child again.
    const bool runs = answer[1].is_atom("running") || answer[1].is_atom("restarting");
    if (runs && ++attempts_ < kAttempts) context.send_after(kPause, context.self(), atom("again"));
    else finish(context, answer);
  }

  const std::vector<Term> child_;  // its supervisor and id
  int attempts_ = 0;
};

// The children that handlers name go into the list that the members keep.
void copy_children(ProcessContext& context, const ChangeParts& parts, const Term& sup,
                   const SharedSpecs& children, ApiAnswer then) {
  const Term copied = ok_answer(Term::unsigned_integer(children.size()));
  if (children.empty()) return then(context, copied);

  const auto written =
      after_all(children.size(), [=](ProcessContext& in, const StoreResult& result) {
        then(in, result ? copied : result.to_term());
      });
  for (const SharedSpec& child : children)
    parts.children.write(context, sup, child->id, to_wire(*child), written);
}

// The child manager's list may be ten seconds old, so it counts only if the handlers fail.
void api_copy_list(ProcessContext& context, const ChangeParts& parts, const SupervisorState& sup,
                   ApiAnswer then) {
  const auto fresh = sup.make_list(*parts.settings.host, parts.children);
  fresh->read(context, [parts, fresh, last = sup.list, name = sup.name, then](ProcessContext& own) {
    copy_children(own, parts, name, (fresh->complete() ? fresh : last)->children(), then);
  });
}

void define_list_writes(Node& node, const ChangeParts& parts) {
  const auto define = [&](const char* name, std::size_t arity, RpcFunction function) {
    node.define_function("supervisorring", name, arity,
                         parts.proxy.or_else(name, std::move(function)));
  };

  define("keep_child", 3, [parts](ProcessContext& ctx, std::vector<Term> a, RpcDone done) {
    if (parts.supervisors.find(a[0]) == nullptr) return done(noproc(a[0], a[1]));
    parts.spec_writer.keep(ctx, a[0], a[2], to_store_answer(std::move(done)));
  });
  define("forget_child", 2, [parts](ProcessContext& ctx, std::vector<Term> a, RpcDone done) {
    const SupervisorState* const sup = parts.supervisors.find(a[0]);
    const Term& id = a[1];
    if (sup == nullptr) return done(noproc(a[0], id));
    if (sup->is_unlisted(id)) return done(atom("ok"));
    sup->list->remove(ctx, id, to_store_answer(std::move(done)));
  });
  define("copy_list", 1, [parts](ProcessContext& ctx, std::vector<Term> a, RpcDone done) {
    const SupervisorState* const sup = parts.supervisors.find(a[0]);
    if (sup == nullptr) return done(noproc(a[0], atom("copy_list")));
    api_copy_list(ctx, parts, *sup, to_done(std::move(done)));
  });

  // The BEAM's handler has stored this change, so it needs no proxy.
  const auto announce = [parts](ProcessContext& ctx, std::vector<Term> a, RpcDone done) {
    parts.spec_writer.announce(ctx, a[0], a[1], a[2]);
    done(atom("ok"));
  };
  node.define_function("supervisorring", kListChanged, 3, announce);
}

}  // namespace

void define_child_changes(Node& node, const ChangeParts& parts) {
  const auto start_child = [parts](ProcessContext& ctx, std::vector<Term> a, RpcDone done) {
    const SupervisorState* const sup = parts.supervisors.find(a[0]);
    Term& spec = a[1];
    const Term given = with_attempt(spec, std::nullopt);
    if (sup != nullptr && sup->list->spreads_itself() && !attempt_in(spec))
      spec = with_attempt(spec, StartAttempt{ctx.make_ref()});
    make_change("start_child", [parts, given](ProcessContext& in, const auto& b, ApiAnswer then) {
      api_start_child(in, parts, b[0], b[1], given, std::move(then));
    })(ctx, std::move(a), std::move(done));
  };
  node.define_function("supervisorring", "start_child", 2, start_child);

  const auto define = [&](const char* name, Change change) {
    node.define_function("supervisorring", name, 2, make_change(name, std::move(change)));
  };
  define("delete_child", [parts](ProcessContext& ctx, const auto& a, ApiAnswer then) {
    api_delete_child(ctx, parts, a[0], a[1], std::move(then));
  });
  for (const char* name : {"terminate_child", "restart_child"})
    define(name, [parts, name](ProcessContext& ctx, const auto& a, ApiAnswer then) {
      change(ctx, parts, a[0], a[1], tuple(atom(name), a[1]), std::move(then));
    });

  const auto remove = [](ProcessContext& ctx, std::vector<Term> child, const RpcDone& done) {
    spawn_request(ctx, std::make_unique<ChildRemoval>(std::move(child), done), done);
  };
  node.define_function("supervisorring", "carry_out_removal", 2, remove);

  define_list_writes(node, parts);
}

}  // namespace supervisorring
