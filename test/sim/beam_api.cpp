// The functions that users and other members call on a BEAM member.
#include "beam_shim.h"
#include "otp/node/ring_time.h"

namespace supervisorring::sim {
namespace {

// supervisorring:call/4, as in supervisorring_call.erl and supervisorring_on_demand.erl.
class CallById : public Process {
 public:
  CallById(ShimPtr shim, const std::vector<Term>& arguments, Instant now, RpcDone done)
      : shim_(std::move(shim)),
        key_(tuple(arguments[0], arguments[1])),
        request_(arguments[2]),
        until_(now + std::chrono::milliseconds(arguments[3].to_int64())),
        done_(std::move(done)) {}

  void started(ProcessContext& context) override { find(context); }
  void handle_message(ProcessContext& context, const Term&) override { find(context); }

 private:
  static constexpr Duration kClockSkew = std::chrono::seconds(30);

  Duration left(ProcessContext& context) const {
    return std::max(Duration{}, until_ - context.time().now);
  }

  void find(ProcessContext& context) {
    if (shim_->running(key_[1]).is_pid()) return enter(context, context.node_name());
    if (shim_->config.is_on_demand()) return activate(context);
    Shim::request(context, "locate", list({key_[0], key_[1]}),
                  [this](ProcessContext& own, const Term& answer) { go_to(own, answer[1]); });
  }

  void activate(ProcessContext& context) {
    const auto activated = [this](ProcessContext& own, const CallResult& answer) {
      if (answer.value.is_tagged("ok", 2)) go_to(own, answer.value[1]);
      else if (answer.value.is_tagged("failed", 2)) finish(own, {false, answer.value[1]});
      else again(own);
    };
    Shim::request(context, "find", list({key_[0], key_[1]}),
                  [this, activated](ProcessContext& own, const Term& owner) {
                    if (!owner.is_tagged("ok", 2)) return again(own);
                    own.call(tuple(key_[0], owner[1]), tuple(atom("activate"), key_[1]),
                             {left(own)}, activated);
                  });
  }

  void go_to(ProcessContext& context, const Term& pid) {
    if (!pid.is_pid()) return again(context);
    const Term& node = pid.node();
    const Term has_gate = shim_->kept_value(tuple(atom("gate"), node));
    if (node == context.node_name() || has_gate.is_atom("true")) enter(context, node);
    else if (has_gate.is_atom("false") || has_gate.is_atom("legacy"))
      call(context, pid, [](auto&) {});
    else again(context);
  }

  void enter(ProcessContext& context, const Term& node) {
    const Term gate = tuple(atom(kBeamGateName), node), ticket = context.make_ref();
    const auto leave = [this, gate, ticket](ProcessContext& own) {
      own.cast(gate, tuple(atom("leave"), key_, ticket));
    };
    context.call(gate, tuple(atom("enter"), key_, ticket), {left(context)},
                 [this, leave](ProcessContext& own, const CallResult& answer) {
                   const Term& way = answer.value;
                   if (way.is_tagged("go", 2) || way.is_tagged("pid", 2))
                     return call(own, way[1], leave);
                   if (way.is_tagged("at", 2)) return enter(own, way[1]);
                   if (way.is_atom("timeout")) leave(own);
                   again(own);
                 });
  }

  void call(ProcessContext& context, const Term& pid, const ProcessWork& leave) {
    if (shim_->config.is_on_demand()) return call_server(context, pid, leave);
    context.call(pid, request_, {left(context)},
                 [this, leave](ProcessContext& own, const CallResult& result) {
                   leave(own);
                   const Term& value = result.value;
                   const bool moved =
                       value.is_tagged("shutdown", 2) && value[1].is_tagged("moved", 2);
                   if (!result.ok && (moved || value.is_atom("noproc"))) again(own);
                   else finish(own, result);
                 });
  }

  void call_server(ProcessContext& context, const Term& pid, const ProcessWork& leave) {
    const bool is_repeat = !request_id_.is_nil();
    if (!is_repeat) {
      request_id_ = context.make_ref();
      expires_ = integer((context.ring_time()->at(context.time()) + left(context) + kClockSkew) /
                         std::chrono::milliseconds(1));
    }
    const Term request = tuple(atom("$request"), request_id_, expires_, expires_,
                               Term::boolean(is_repeat), request_);
    context.call(pid, request, {left(context)},
                 [this, leave, is_repeat](ProcessContext& own, const CallResult& served) {
                   leave(own);
                   // A deferred reply comes bare once a step of the clock has made its call expire.
                   if (served.ok && !served.value.is_tagged("$served", 3))
                     return finish(own, served);
                   if (!served.ok || served.value[1].is_atom("late")) return again(own);
                   const Term &holder = served.value[1], &result = served.value[2];
                   if (holder.is_pid() && !is_repeat)
                     own.send_noconnect(holder, tuple(atom("$forget"), request_id_));
                   finish(own, {result[0].is_atom("ok"), result[1]});
                 });
  }

  void again(ProcessContext& context) {
    if (left(context) == Duration{}) return finish(context, {false, atom("timeout")});
    context.send_after(std::min(pause_, left(context)), context.self(), atom("again"));
    pause_ = std::min<Duration>(2 * pause_, std::chrono::milliseconds(200));
  }

  void finish(ProcessContext& context, const CallResult& result) {
    if (result.ok) done_(result.value);
    else done_(RpcError{atom("exit"), result.value});
    context.exit(atom("normal"));
  }

  const ShimPtr shim_;
  const Term key_, request_;
  const Instant until_;
  const RpcDone done_;
  Term request_id_, expires_;  // once a request has been sent to a server on demand
  Duration pause_ = std::chrono::milliseconds(10);
};

Shim::Answered passing_to(RpcDone done) {
  return [done = std::move(done)](ProcessContext&, const Term& answer) {
    if (answer[0].is_atom("ok") || answer[0].is_atom("again")) done(answer[1]);
    else done(RpcError{answer[0], answer[1]});
  };
}

CallContinuation replying_to(RpcDone done) {
  return [done = std::move(done)](ProcessContext&, const CallResult& result) {
    if (result.ok) done(result.value);
    else done(RpcError{atom("exit"), result.value});
  };
}

void start_child_by_owner(ProcessContext& context, std::vector<Term> arguments, RpcDone done) {
  const Term &sup = arguments[0], &spec = arguments[1];
  Shim::request(context, "find", list({sup, spec[0]}), [=](ProcessContext& own, const Term& owner) {
    if (!owner.is_tagged("ok", 2)) return passing_to(done)(own, owner);
    own.call(tuple(sup, owner[1]), tuple(atom("add_child"), spec), {}, replying_to(done));
  });
}

}  // namespace

void define_beam_api(Node& node, const ShimPtr& shim) {
  for (const auto& [name, arity] : {std::pair{"drain", 1u},
                                    {"undrain", 0u},
                                    {"status", 0u},
                                    {"store", 1u},
                                    {"cluster", 1u},
                                    {"whereis", 2u},
                                    {"definition", 1u},
                                    {"terminate_child", 2u},
                                    {"delete_child", 2u}})
    node.define_function(
        "supervisorring", name, arity,
        [name = name](ProcessContext& context, std::vector<Term> arguments, RpcDone done) {
          Shim::request(context, name, Term::list(std::move(arguments)),
                        passing_to(std::move(done)));
        });
  node.define_function("supervisorring", "start_child", 2, start_child_by_owner);
  node.define_function(
      "supervisorring", "call", 4,
      [shim](ProcessContext& context, std::vector<Term> arguments, RpcDone done) {
        context.spawn(std::make_unique<CallById>(shim, arguments, context.time().now, done), {});
      });
  node.define_function(
      "erlang", "term_to_binary", 1,
      [](ProcessContext&, std::vector<Term> arguments, RpcDone done) {
        done(Term::binary(external_form(arguments[0], HashFormat::minor_version_1)));
      });
  if (shim->config.add_class)
    for (const auto& [module, function, arity] :
         {std::tuple{"supervisorring_module_check", "runs_module", 1u},
          {"supervisorring_transfer", "may_migrate", 2u}})
      node.define_function(module, function, arity,
                           [](auto&, const auto&, const RpcDone& done) { done(atom("false")); });
  if (shim->config.is_on_demand()) return;
  node.define_function("supervisorring_transfer", "process_may_migrate", 2,
                       [shim](ProcessContext&, const std::vector<Term>&, const RpcDone& done) {
                         done(Term::boolean(shim->config.migrates));
                       });
  for (const char* const name : {"migrate", "conflict"}) {
    if (name == std::string_view("migrate") && !shim->config.migrates) continue;
    node.define_function(
        std::string(shim->config.module.atom_name()), name, 3,
        [name](ProcessContext& context, std::vector<Term> arguments, RpcDone done) {
          run_beam_callback(context, atom(name), arguments[1], arguments[2],
                            replying_to(std::move(done)));
        });
  }
  for (const char* const name : {"conflict_or_keep", "conflict_or_migrate"})
    node.define_function("supervisorring_transfer", name, 4,
                         [](ProcessContext& context, std::vector<Term> arguments, RpcDone done) {
                           run_beam_callback(context, atom("conflict"), arguments[2], arguments[3],
                                             replying_to(std::move(done)));
                         });
}

}  // namespace supervisorring::sim
