#include "api/calls/remote_requests.h"

#include <algorithm>
#include <optional>
#include <utility>
#include <vector>

#include "api/calls/relayed_call.h"
#include "api/calls/retried_call.h"
#include "api/data/stored_state.h"
#include "otp/term/answer.h"
#include "worker/server/request_meta.h"

namespace supervisorring {
namespace {

// The host is fenced or lacks its store, so another one may serve the next request.
bool is_refusal_of_host(const Term& answer) {
  if (!answer.is_tagged("error", 2)) return false;
  const Term& why = answer[1];
  return why.is_atom("no_quorum") || why.is_atom("store_unavailable") ||
         why.is_tagged("no_member_up", 2);
}

class AtHost : public RetriedCall {
 public:
  explicit AtHost(RemoteRequest request)
      : RetriedCall({request.supervisor, request.id, request.message,
                     integer(request.settings.timeout.count())},
                    std::min(request.settings.timeout, server::kLongestTimeout),
                    std::chrono::milliseconds(2), std::move(request.done)),
        remote_(request.remote),
        settings_(std::move(request.settings)),
        awaits_supervisor_(request.awaits_supervisor),
        own_host_(request.own_host) {}

 protected:
  using Found = SharedFunction<void(ProcessContext&, const Term& pid)>;

  virtual void attempt_at_host(ProcessContext&) = 0;

  const Term& supervisor() const { return arguments_[0]; }
  const Term& id() const { return arguments_[1]; }
  const Term& message() const { return arguments_[2]; }
  Term child() const { return tuple(supervisor(), id()); }
  static Term gate_of(const Term& node) { return tuple(atom("supervisorring_gate"), node); }

  // Nobody tells a client that a member hangs. So a step that may be repeated is given up early,
  // though later each time, since it may just be slow.
  Duration patience(ProcessContext& context) const {
    return std::min(left(context), std::max(kHostPatience, elapsed(context) / 2));
  }
  void ask(ProcessContext& context, std::string_view function, std::vector<Term> arguments,
           Duration timeout, CallContinuation then) const {
    context.erpc(host_.node, atom("supervisorring"), atom(function), std::move(arguments), timeout,
                 std::move(then));
  }
  void try_other_host(ProcessContext& context) {
    remote_.drop_host(supervisor(), host_.node);
    again(context);
  }

  // A request guesses only once, since the guess may be why it has to try again.
  std::optional<Term> guess_owner(ProcessContext& context) {
    if (std::exchange(has_guessed_, true) || own_host_) return std::nullopt;
    return remote_.owners().guess(context, host_.node, supervisor(), id());
  }

  // The host routes this to the server's holder or owner.
  void activate(ProcessContext& context, Found then) {
    context.call(tuple(supervisor(), host_.node), tuple(atom("activate"), id()),
                 {patience(context)},
                 [this, then = std::move(then)](ProcessContext& own, const CallResult& answer) {
                   const Term value = answer.ok ? answer.value : Term();
                   if (value.is_tagged("ok", 2) && value[1].is_pid()) then(own, value[1]);
                   else if (value.is_tagged("failed", 2)) fail(own, value[1]);
                   else try_other_host(own);
                 });
  }

  void ask_once(ProcessContext& context, std::string_view function, std::vector<Term> arguments) {
    ask(context, function, std::move(arguments), left(context),
        [this](ProcessContext& own, const CallResult& answer) {
          if (!answer.ok || is_refusal_of_host(answer.value))
            remote_.drop_host(supervisor(), host_.node);
          if (answer.ok) return finish(own, answer.value);
          fail(own,
               answer.value.is_tagged("erpc", 2) ? answer.value[1] : exit_reason(answer.value));
        });
  }

  RemoteSupervisors& remote_;
  const CallSettings settings_;
  RemoteSupervisors::Host host_{};

 private:
  void attempt(ProcessContext& context) final {
    if (const auto host = own_host_ ? own_host_ : remote_.host(context, supervisor())) {
      host_ = *host;
      return left(context) > Duration{} ? attempt_at_host(context) : again(context);
    }
    const auto absence = remote_.absence(supervisor());
    if (absence && !awaits_supervisor_ &&
        absence->confirmed_at >= context.time().now - elapsed(context))
      return fail(context, atom("noproc"));
    if (absence && left(context) == Duration{})
      return fail(context, atom(absence->has_answer ? "noproc" : "no_member"));
    again(context);
  }

  const bool awaits_supervisor_;
  const std::optional<RemoteSupervisors::Host> own_host_;
  bool has_guessed_ = false;
};

// A call to a server on demand goes straight to its process, or is relayed by its owner. A plain
// child is called directly if it needs no ticket, and otherwise by the host.
class RemoteCall final : public AtHost {
 public:
  using AtHost::AtHost;

 private:
  void attempt_at_host(ProcessContext& context) override {
    if (!host_.is_on_demand) return attempt_plain(context);
    if (!request_) request_.emplace(context, message(), settings_);
    if (const auto refusal = request_->refusal(supervisor(), id())) return fail(context, *refusal);
    const auto place = remote_.place(child());
    if (place && !place->needs_ticket && context.is_connected(place->pid.node()))
      call(context, place->pid);
    else if (const auto owner = guess_owner(context)) relay(context, *owner);
    else find_and_call(context);
  }

  // After any failure, the host makes the call, since it knows whether to wait for the child.
  void attempt_plain(ProcessContext& context) {
    if (settings_.needs_server()) return fail(context, atom("not_on_demand"));
    if (std::exchange(has_tried_directly_, true) || remote_.is_behind_gate(child()))
      return call_by_host(context);
    // A call to a member that hangs could not be repeated.
    const auto place = remote_.place(child());
    if (place && !place->needs_ticket && remote_.is_known_up(place->pid.node(), context.time().now))
      return call_plain(context, place->pid);

    ask(context, "place", {supervisor(), id()}, patience(context),
        [this](ProcessContext& own, const CallResult& answer) {
          if (!answer.ok) return try_other_host(own);
          if (answer.value.is_tagged("pid", 2)) return call_plain(own, answer.value[1]);
          if (answer.value.is_tagged("gate", 2)) remote_.learn_gate(child(), answer.value[1]);
          call_by_host(own);
        });
  }

  void call_by_host(ProcessContext& context) {
    const Term timeout = integer(left(context) / std::chrono::milliseconds(1));
    ask_once(context, "call", {supervisor(), id(), message(), timeout});
  }

  void call_plain(ProcessContext& context, const Term& pid) {
    // A client need not list that node, and may be unable to reach it.
    if (!context.is_connected(pid.node())) {
      context.connect(pid.node());
      return call_by_host(context);
    }
    called_ = pid;
    remote_.learn_place(child(), {.pid = pid, .needs_ticket = false});
    context.call(pid, message(), {left(context)}, [this](auto& own, const CallResult& answer) {
      if (!answer.ok) {
        remote_.drop_place(child());
        return repeat_if_undelivered(own, answer.value);
      }
      remote_.note_reply(called_.node(), own.time().now);
      finish(own, answer.value);
    });
  }

  void relay(ProcessContext& context, const Term& owner) {
    member_ = owner;
    relay_call(context, owner, child(), request_->next_message(), patience(context),
               [this](ProcessContext& own, const CallResult& result) {
                 const relay::Outcome outcome = relay::outcome_of(result);
                 if (const auto* failure = std::get_if<relay::NotStarted>(&outcome))
                   return fail(own, failure->reason);
                 if (std::holds_alternative<relay::Unsent>(outcome)) {
                   request_->undelivered();
                   return find_and_call(own);
                 }
                 const auto& [answer, instance] = std::get<relay::Called>(outcome);
                 called_ = instance ? instance->pid : Term();
                 if (instance)
                   remote_.learn_place(child(), {instance->pid, instance->needs_ticket});
                 answered(own, answer);
               });
  }

  void find_and_call(ProcessContext& context) {
    const auto place = remote_.place(child());
    if (place && context.is_connected(place->pid.node())) enter(context, place->pid.node());
    else
      activate(context, [this](ProcessContext& own, const Term& pid) { enter(own, pid.node()); });
  }

  // A handoff on a BEAM waits only for the calls that have a ticket. A C node gives none.
  void enter(ProcessContext& context, const Term& node) {
    // The member that did not answer has lost this server, so its others need not be tried there.
    const Term before = std::exchange(member_, node);
    if (std::exchange(was_silent_, false) && before != node) remote_.drop_places_on(before);
    ticket_ = {gate_of(node), context.make_ref()};
    context.call(ticket_->gate, tuple(atom("enter"), child(), ticket_->reference),
                 {patience(context)}, [this](ProcessContext& own, const CallResult& answer) {
                   const Term& way = answer.value;
                   if (way.is_tagged("pid", 2)) ticket_.reset();
                   else if (!way.is_tagged("go", 2)) return look_again(own, answer);
                   if (!way[1].is_pid()) return look_again(own, answer);
                   remote_.learn_place(child(), {way[1], ticket_.has_value()});
                   call(own, way[1]);
                 });
  }

  void call(ProcessContext& context, const Term& pid) {
    member_ = pid.node();
    called_ = pid;
    context.call(pid, request_->next_message(), {patience(context)},
                 [this](ProcessContext& own, const CallResult& answer) { answered(own, answer); });
  }

  void answered(ProcessContext& context, const CallResult& answer) {
    using Kind = ServerRequest::Verdict::Kind;
    const auto [kind, value] = request_->read(context, answer);
    if (kind == Kind::retry) return look_again(context, answer);
    if (kind == Kind::failure) return fail(context, value);

    remote_.note_reply(member_, context.time().now);
    finish(context, value);
  }

  void look_again(ProcessContext& context, const CallResult& answer) {
    was_silent_ = !answer.ok && answer.value.is_atom("timeout");
    return_ticket(context);
    remote_.drop_place(child());
    again(context);
  }
  void ended(ProcessContext& context, const Term&) override { return_ticket(context); }
  void return_ticket(ProcessContext& context) {
    if (const auto ticket = std::exchange(ticket_, std::nullopt))
      context.send_noconnect(
          ticket->gate, tuple(atom("$gen_cast"), tuple(atom("leave"), child(), ticket->reference)));
  }

  struct GateTicket {
    Term gate, reference;
  };
  std::optional<ServerRequest> request_;
  std::optional<GateTicket> ticket_;
  Term member_;  // The last attempt went there.
  bool was_silent_ = false;
  bool has_tried_directly_ = false;
};

class RemoteCast final : public AtHost {
 public:
  using AtHost::AtHost;

 private:
  void attempt_at_host(ProcessContext& context) override {
    // A cast to a member that hangs would be lost, while a lookup is repeated elsewhere.
    const auto place = remote_.place(child());
    is_cached_ = place && remote_.is_known_up(place->pid.node(), context.time().now) &&
                 reaches(context, place->pid);
    if (is_cached_) return deliver(context, place->pid);

    if (host_.is_on_demand) {
      if (const auto owner = guess_owner(context)) host_.node = *owner;
      return activate(context, [this](ProcessContext& own, const Term& pid) { deliver(own, pid); });
    }
    ask(context, "whereis", {supervisor(), id()}, patience(context),
        [this](ProcessContext& own, const CallResult& answer) {
          if (!answer.ok) try_other_host(own);
          else if (answer.value.is_pid()) deliver(own, answer.value);
          else ask_owner(own);
        });
  }

  static bool reaches(ProcessContext& context, const Term& pid) {
    return pid.node() == context.node_name() || context.is_connected(pid.node());
  }

  // Only its owner knows whether the child is about to start.
  void ask_owner(ProcessContext& context) {
    const auto explained = [this](ProcessContext& own, const CallResult& answer) {
      if (!is_on_its_way(answer)) return conclude_if_serving(own);
      last_sign_ = elapsed(own);
      again(own);
    };
    ask(context, "find", {supervisor(), id()}, patience(context),
        [=, this](ProcessContext& own, const CallResult& owner) {
          if (!owner.ok || !owner.value.is_atom()) return explained(own, owner);
          own.erpc(owner.value, atom("supervisorring"), atom("explain"), {supervisor(), id()},
                   patience(own), explained);
        });
  }

  // A member that is fenced or has no quorum finds no child.
  void conclude_if_serving(ProcessContext& context) {
    ask(context, "is_serving", {}, patience(context),
        [this](ProcessContext& own, const CallResult& serves) {
          if (serves.value.is_atom("false")) last_sign_ = elapsed(own);
          if (elapsed(own) - last_sign_ > kHostPatience) fail(own, atom("noproc"));
          else try_other_host(own);
        });
  }

  // It is sent again only if the gate has refused it. A legacy member has no gate.
  void deliver(ProcessContext& context, const Term& pid) {
    if (!reaches(context, pid)) {
      context.connect(pid.node());
      return again(context);
    }
    const Term now = request_meta::field(atom("now"), settings_.meta);
    context.call(gate_of(pid.node()), tuple(atom("cast"), child(), message(), now), {left(context)},
                 [this, pid](ProcessContext& own, const CallResult& answer) {
                   const bool has_no_gate = !answer.ok && answer.value.is_atom("noproc");
                   note_place(own, pid, answer.ok && answer.value.is_atom("ok"));
                   if (has_no_gate && !host_.is_on_demand && !is_cached_) {
                     own.cast(pid, message());
                     finish(own, atom("ok"));
                   } else if (answer.ok && answer.value.is_atom("ok")) finish(own, answer.value);
                   else if (answer.ok || has_no_gate) again(own);
                   else fail(own, answer.value);
                 });
  }

  void note_place(ProcessContext& context, const Term& pid, bool is_there) {
    if (!is_there) return remote_.drop_place(child());
    remote_.note_reply(pid.node(), context.time().now);
    // The gate's answer does not tell whether calls can do without a ticket.
    const auto known = remote_.place(child());
    if (!known || known->pid != pid) remote_.learn_place(child(), {pid, true});
  }

  bool is_cached_ = false;
  Duration last_sign_{};  // when there was last a reason to expect the child, as elapsed() counts
};

// The host takes the steps, since this node may end between them.
class RemoteRemoval final : public AtHost {
 public:
  using AtHost::AtHost;

 private:
  // It is not given up early, since a late deletion could hit a state that was saved afterwards.
  void attempt_at_host(ProcessContext& context) override {
    ask(context, "carry_out_removal", {supervisor(), id()}, left(context),
        [this](ProcessContext& own, const CallResult& answer) {
          if (!answer.ok) return unanswered(own, answer.value);
          if (!answer.value.is_tagged("error", 2)) return finish(own, atom("ok"));
          const Term& why = answer.value[1];
          if (why.is_atom("not_found") && may_be_removed_) finish(own, atom("ok"));
          else if (why.is_atom("not_found") || left(own) < 2 * kLongestPause) fail(own, why);
          else try_other_host(own);
        });
  }

  void unanswered(ProcessContext& context, const Term& why) {
    may_be_removed_ = may_be_removed_ || why.is_tagged("erpc", 2);
    try_other_host(context);
  }

  bool may_be_removed_ = false;
};

// A cursor belongs to its member, so another host starts from the beginning.
class RemoteListing final : public AtHost {
 public:
  using AtHost::AtHost;

 private:
  void attempt_at_host(ProcessContext& context) override {
    ids_.clear();
    read_page(context, atom("start"));
  }

  void read_page(ProcessContext& context, const Term& cursor) {
    ask(context, "stored_page", {supervisor(), cursor}, patience(context),
        [this](ProcessContext& own, const CallResult& answer) {
          const Term& page = answer.value;
          if (!page.is_tagged("ok", 3) || !page[1].is_proper_list()) return try_other_host(own);
          ids_.insert(ids_.end(), page[1].elements().begin(), page[1].elements().end());
          if (!page[2].is_atom("done")) return read_page(own, page[2]);
          std::ranges::sort(ids_,
                            [](const Term& a, const Term& b) { return compare_exact(a, b) < 0; });
          ids_.erase(std::unique(ids_.begin(), ids_.end()), ids_.end());
          finish(own, Term::list(std::move(ids_)));
        });
  }

  std::vector<Term> ids_;
};

class RemoteStatesPage final : public AtHost {
 public:
  using AtHost::AtHost;

 private:
  void attempt_at_host(ProcessContext& context) override {
    ask(context, "states_page", {supervisor(), message()}, patience(context),
        [this](ProcessContext& own, const CallResult& answer) {
          const Term& page = answer.value;
          if (page.is_tagged("ok", 3) && page[1].is_proper_list()) decode(own, page[1], page[2]);
          else if (page.is_tagged("error", 2) && page[1].is_binary()) fail(own, page[1]);
          else try_other_host(own);
        });
  }

  void decode(ProcessContext& context, const Term& entries, const Term& next) {
    std::vector<Term> states;
    for (const Term& entry : entries.elements()) {
      const auto saved = stored_state_in(entry.is_tuple(2) ? entry[1] : Term());
      if (!saved) return fail(context, binary(saved.error()));
      if (*saved) states.push_back(tuple(entry[0], (*saved)->state, (*saved)->version));
    }
    finish(context, tuple(Term::list(std::move(states)), next));
  }
};

class RemoteApply final : public AtHost {
 public:
  using AtHost::AtHost;

 private:
  void attempt_at_host(ProcessContext& context) override {
    ask_once(context, message().atom_name(), {supervisor(), id()});
  }
};

}  // namespace

std::unique_ptr<Process> make_remote_call(RemoteRequest request) {
  return std::make_unique<RemoteCall>(std::move(request));
}
std::unique_ptr<Process> make_remote_cast(RemoteRequest request) {
  return std::make_unique<RemoteCast>(std::move(request));
}
std::unique_ptr<Process> make_remote_removal(RemoteRequest request) {
  return std::make_unique<RemoteRemoval>(std::move(request));
}
std::unique_ptr<Process> make_remote_listing(RemoteRequest request) {
  return std::make_unique<RemoteListing>(std::move(request));
}
std::unique_ptr<Process> make_remote_states_page(RemoteRequest request) {
  return std::make_unique<RemoteStatesPage>(std::move(request));
}
std::unique_ptr<Process> make_remote_apply(RemoteRequest request) {
  return std::make_unique<RemoteApply>(std::move(request));
}

}  // namespace supervisorring
