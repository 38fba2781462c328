#include "supervision/supervisor/instances.h"

#include <algorithm>

#include "cluster/gossip/membership.h"
#include "otp/term/failure_summary.h"
#include "otp/term/reason_text.h"
#include "supervision/supervisor/local_sup.h"
#include "worker/server/server_layer.h"

namespace supervisorring {

namespace {

using handoff::Callback;
using ReleaseKind = child_event::Release::Kind;

// Returns the function of supervisorring_transfer that settles the merge, or null if the
// supervisor's own is called. Two C++ instances have their conflict(), for which migrate must not
// stand in.
const char* merge_function(const handoff::Transfer& transfer) {
  if (transfer.longer == handoff::Longer::to) return "conflict_or_keep";
  const bool are_native = transfer.from.native && transfer.to.native;
  return transfer.longer == handoff::Longer::from && !are_native ? "conflict_or_migrate" : nullptr;
}

const char* name_of(Callback callback) {
  return callback == Callback::conflict ? "conflict" : "migrate";
}

Term in_milliseconds(Duration time) {
  return integer(std::chrono::duration_cast<std::chrono::milliseconds>(time).count());
}

// Returns {Id, Type, Modules}, the first argument of migrate/3.
Term child_for_callback(const Term& spec) {
  const auto checked = check_child_spec(spec, std::nullopt);
  const auto* const child = std::get_if<ChildSpec>(&checked);
  return child ? tuple(child->id, to_term(child->type), child->modules) : Term();
}

// Tells whether the call failed because `module` does not define `function`.
bool is_undefined(const Term& error, const Term& module, const char* function) {
  if (!error.is_tagged("exception", 3) || !error[1].is_atom("undef") || !error[2].is_list() ||
      error[2].elements().empty())
    return false;
  const Term& top = error[2].elements()[0];
  return top.is_tuple(4) && top[0] == module && top[1].is_atom(function);
}

// A supervisor's own function may have passed the work on, and say to what (supervisorring_plain).
Callback callback_that_ran(Callback called, const Term& result) {
  if (!result.is_tagged("$supervisorring_ran", 2)) return called;
  if (result[1].is_atom("conflict")) return Callback::conflict;
  return result[1].is_atom("migrate") ? Callback::migrate : Callback::none;
}

constexpr const char* kOutOfTransfer = "the instance or its handoff has ended";

// Within this time, an instance has terminated and its exit signal has spread.
constexpr Duration kWarningLasts = std::chrono::seconds(30);

// That is how a C++ instance exits after its handoff, and any server that is passivated.
bool is_exit_of_handoff(const Term& reason) {
  return reason.is_tagged("shutdown", 2) &&
         (reason[1].is_atom("passivated") ||
          (reason[1].is_tagged("moved", 2) && reason[1][1].is_pid()));
}

// The old instance still has what the new one needs.
std::string with_remedy(const std::string& start_error) {
  const auto has = [&](const char* text) { return start_error.find(text) != std::string::npos; };
  if (!has("already_started") && !has("already_registered") && !has("eaddrinuse"))
    return start_error;
  return start_error + "; if its old instance has that name or port, set handoff: :stop_first";
}

}  // namespace

void Instances::execute(ProcessContext& context, const handoff::Command& command) {
  std::visit([&](const auto& verb) { run(context, command.ticket, verb); }, command.verb);
}

bool Instances::is_native(const Term& id) const {
  if (settings_.host->kind() == MemberKind::native || halted_.contains(id)) return true;
  const auto view = sup_.local->find(id);
  return view && is_native_instance(workers_, native_, view->spec, view->pid);
}

void Instances::run(ProcessContext& context, const Ticket& ticket, const handoff::Pause& pause) {
  if (sup_.local->id_of(pause.pid) != ticket.id)
    return fail(context, ticket, "it does not run any more");
  sup_.local->set_handing_off(pause.pid, true);
  if (settings_.host->kind() == MemberKind::beam)
    return instruct(ticket, tuple(atom("pause"), pause.pid, Term::boolean(pause.suspend),
                                  in_milliseconds(settings_.migrate_timeout())));
  pause_native(context, native_, pause.pid, settings_.migrate_timeout(),
               [this, ticket, pid = pause.pid](ProcessContext& own, const Result<Term>& access) {
                 if (!access) return fail(own, ticket, access.error());
                 paused(own, ticket, {.instance = {pid, *access, true}, .idle = true});
               });
}

// The BEAM says whether a module owes replies. A C++ server is asked once it has handled its queue.
void Instances::paused(ProcessContext& context, const Ticket& ticket, handoff::Done done) {
  const auto view = sup_.local->find(ticket.id);
  if (view) done.history = context.time().now - view->history_since;
  if (!done.instance.native || ticket.side != handoff::Side::source || !view ||
      !view->spec.is_on_demand())
    return report(context, ticket, std::move(done));
  const auto answered = [=, this](ProcessContext& own, const CallResult& owes) mutable {
    done.owes_replies = owes.ok && owes.value.is_atom("true");
    report(own, ticket, done);
  };
  const Term& pid = done.instance.pid;
  // The handoff may have ended meanwhile, and then nobody would resume the instance.
  if (!sup_.local->is_handing_off(pid)) return report(context, ticket, done);
  when_paused(context, pid, [pid, answered](ProcessContext& own) {
    own.call(pid, atom("$owes_replies"), {kMoveStepTimeout}, answered);
  });
}

// However the wait ends, the next Pause finds out how the server stands.
void Instances::run(ProcessContext& context, const Ticket& ticket,
                    const handoff::AwaitReplies& await) {
  context.call(await.pid, atom("$await_replies"), {handoff::kLongestReplyWait},
               [this, ticket](ProcessContext& own, const CallResult&) { report(own, ticket, {}); });
}

// Beside a BEAM the gate holds the requests. A C++ instance goes on answering, since migrate calls
// it by its own pid, until a step needs it paused.
void Instances::when_paused(ProcessContext& context, const Term& pid, ProcessWork then) {
  if (settings_.host->kind() == MemberKind::native || paused_.contains(pid)) return then(context);
  paused_.insert(pid);
  pause_native(context, native_, pid, settings_.migrate_timeout(),
               [then = std::move(then)](ProcessContext& own, const Result<Term>&) { then(own); });
}

void Instances::run(ProcessContext& context, const Ticket& ticket,
                    const handoff::Transfer& transfer) {
  const auto &from = transfer.from, &to = transfer.to;
  if (sup_.local->is_handing_off(from.pid)) transferred_[from.pid] = ticket.number;
  if (transfer.from_shadow && to.native) {
    const Result<Term> state = store_.diverged_state(key_of(ticket));
    if (!state) return fail(context, ticket, state.error());
    return run(context, ticket, handoff::Absorb{to.pid, state->is_nil() ? tuple(Term()) : *state});
  }
  if (settings_.host->kind() == MemberKind::native) {
    const PeerInfo* const peer = peers_.find(to.pid.node());
    if (to.native && !(peer && peer->is_beam()))
      return transfer_between_c_nodes(context, ticket, transfer);
    unseal_native(context, native_, from.pid);
    return call_on_target(context, ticket, transfer, transfer.callback);
  }
  if (paused_.erase(from.pid) > 0) resume_native(context, native_, from.pid);
  if (from.native) expect_transfer(context, native_, from.pid);
  const char* const merge = merge_function(transfer);
  const Term call = tuple(sup_.module, atom(merge != nullptr ? merge : name_of(transfer.callback)),
                          list({child_for_callback(transfer.spec), from.access, to.access}));
  instruct(ticket, tuple(atom("transfer"), call, transfer.from_shadow ? to.pid : from.pid,
                         in_milliseconds(settings_.migrate_timeout())));
}

void Instances::transfer_between_c_nodes(ProcessContext& context, const Ticket& ticket,
                                         const handoff::Transfer& transfer) {
  const auto sealed = [=, this](ProcessContext& own, const Result<Term>& state) {
    if (!state) return fail(own, ticket, "its state could not be taken: " + state.error());
    const auto view = sup_.local->find(ticket.id);
    if (!state->is_nil() || !view || view->spec.is_on_demand() || sup_.saved->has_state(ticket.id))
      return report(own, ticket, {.state = *state});

    ask_for_migrate(own, view->spec,
                    [this, ticket](ProcessContext& in, std::optional<bool> exists) {
                      report(in, ticket, {.leaves_state = exists == true});
                    });
  };
  seal_native(context, native_, transfer.from.pid, NativeSeal::with_state,
              settings_.migrate_timeout(), sealed);
}

// Only a BEAM knows. A migrate function shows that the child has a state that should move with it.
// `then` gets nullopt if no BEAM could tell.
void Instances::ask_for_migrate(
    ProcessContext& context, const ChildSpec& spec,
    const std::function<void(ProcessContext&, std::optional<bool>)>& then) {
  const Term question = tuple(sup_.module, spec.modules);
  if (with_migrate_.contains(question)) return then(context, true);
  const auto beam = std::ranges::find_if(peers_.connected, [this](const auto& each) {
    return each.second.is_beam() && each.second.hello->runs(sup_.name) &&
           peers_.ring.is_up(each.first);
  });
  const bool is_beam = settings_.host->kind() == MemberKind::beam;
  if ((!is_beam && beam == peers_.connected.end()) || !sup_.module.is_atom())
    return then(context, false);

  context.erpc(is_beam ? context.node_name() : beam->first, atom("supervisorring_transfer"),
               atom(is_native(spec.id) ? "may_migrate" : "process_may_migrate"),
               {sup_.module, spec.modules}, kAskTimeout,
               [this, question, then](ProcessContext& own, const CallResult& answer) {
                 if (!answer.ok || answer.value.is_atom("unknown")) return then(own, std::nullopt);
                 if (answer.value.is_atom("true")) with_migrate_.insert(question);
                 then(own, answer.value.is_atom("true"));
               });
}

// In doubt, both instances exist for a moment, so that a migrate can run.
void Instances::run(ProcessContext& context, const Ticket& ticket,
                    const handoff::Inspect& inspect) {
  const auto view = sup_.local->find(ticket.id);
  if (!view) return report(context, ticket, {});
  const Term kind = tuple(view->spec.start[0], view->spec.modules);
  if (inspect.instance.native && with_save_state_.contains(kind))
    return report(context, ticket, {});

  const auto previewed = [this, ticket, kind](ProcessContext& own, const CallResult& state) {
    if (state.ok && !state.value.is_nil()) with_save_state_.insert(kind);
    report(own, ticket, {.carries_nothing = state.ok && state.value.is_nil()});
  };
  ask_for_migrate(context, view->spec, [=, this](ProcessContext& own, std::optional<bool> exists) {
    if (exists != false || !inspect.instance.native)
      return report(own, ticket, {.carries_nothing = exists == false});
    own.call(inspect.instance.pid, atom(kPreviewRequest), {kAskTimeout}, previewed);
  });
}

// Where a BEAM takes part, a C++ child's state goes by the supervisor's function. Without one it
// goes by save_state().
void Instances::transferred_on_beam(ProcessContext& context, const Ticket& ticket,
                                    handoff::Done done) {
  const auto view = sup_.local->find(ticket.id);
  if (!view || !view->pid.is_pid() || !is_native(ticket.id))
    return report(context, ticket, std::move(done));
  if (!is_in_transfer(view->pid, ticket)) return not_sealed(context, ticket, done, kOutOfTransfer);

  const auto how = done.callback == Callback::none ? NativeSeal::with_state : NativeSeal::bare;
  when_paused(context, view->pid, [=, this, pid = view->pid](ProcessContext& own) {
    seal(own, ticket, pid, how, done);
  });
}

void Instances::call_on_target(ProcessContext& context, const Ticket& ticket,
                               const handoff::Transfer& transfer, Callback callback) {
  // During a deploy, the target's code may have other names for the modules.
  const Term node = transfer.to.pid.node();
  const auto theirs = sup_.beams->of(node);
  const Term module = theirs ? theirs->module : sup_.module;
  const SharedSpec defined = theirs ? theirs->children.find(ticket.id) : SharedSpec();

  if (!module.is_atom()) return seal_without_callback(context, ticket, transfer);
  const char* const function = name_of(callback);
  std::vector<Term> arguments{child_for_callback(defined ? to_tuple(*defined) : transfer.spec),
                              transfer.from.access, transfer.to.access};
  const char* const merge = merge_function(transfer);
  if (merge != nullptr) arguments.insert(arguments.begin(), module);
  context.erpc(
      node, merge != nullptr ? atom("supervisorring_transfer") : module,
      atom(merge != nullptr ? merge : function), std::move(arguments), settings_.migrate_timeout(),
      [=, this](ProcessContext& own, const CallResult& answer) {
        const bool undefined = !answer.ok && is_undefined(answer.value, module, function);
        if (undefined && callback == Callback::conflict && merge == nullptr)
          return call_on_target(own, ticket, transfer, Callback::migrate);
        if (!answer.ok && !undefined)
          return fail(own, ticket,
                      to_text(module) + ":" + function + "/3 on " + to_text(node) + ": " +
                          to_text(answer.value, 200));
        const Callback ran = undefined ? Callback::none : callback_that_ran(callback, answer.value);
        if (!is_in_transfer(transfer.from.pid, ticket))
          return not_sealed(own, ticket, {.callback = ran}, kOutOfTransfer);
        if (ran == Callback::none) seal_without_callback(own, ticket, transfer);
        else seal(own, ticket, transfer.from.pid, NativeSeal::bare, {.callback = ran});
      });
}

// A BEAM process cannot load the result of save_state(). Unless a checkpoint takes its place, the
// commit carries an empty state, so that the loss is reported.
void Instances::seal_without_callback(ProcessContext& context, const Ticket& ticket,
                                      const handoff::Transfer& transfer) {
  const Term& pid = transfer.from.pid;
  if (transfer.to.native) return seal(context, ticket, pid, NativeSeal::with_state, {});
  if (sup_.flags.on_demand || sup_.saved->has_state(ticket.id))
    return seal(context, ticket, pid, NativeSeal::bare, {});
  seal_native(context, native_, pid, NativeSeal::with_state, settings_.migrate_timeout(),
              [this, ticket, pid](ProcessContext& own, const Result<Term>& state) {
                const bool is_lost =
                    !(state && state->is_nil()) && !sup_.saved->has_state(ticket.id);
                const handoff::Done done{.state = is_lost ? tuple(Term()) : Term()};
                // A state that is too large to be taken must not prevent this handoff.
                if (state) report(own, ticket, done);
                else seal(own, ticket, pid, NativeSeal::bare, done);
              });
}

void Instances::run(ProcessContext& context, const Ticket& ticket, const handoff::ReadPiece& read) {
  read_piece(context, native_, read.pid, read.offset, kMoveStepTimeout,
             [this, ticket](ProcessContext& own, const Result<Term>& piece) {
               if (piece) report(own, ticket, {.piece = *piece});
               else fail(own, ticket, piece.error());
             });
}

void Instances::run(ProcessContext& context, const Ticket& ticket,
                    const handoff::WritePiece& write) {
  // A BEAM process has no use for a C++ state.
  const Candidate* const next = candidate(ticket);
  if (!(next != nullptr ? next->native : is_native(ticket.id))) return report(context, ticket, {});

  const handoff::Piece& piece = write.piece;
  write_piece(context, native_, write.pid, piece.offset, piece.total, piece.bytes, kMoveStepTimeout,
              [this, ticket](ProcessContext& own, const Result<Term>& result) {
                if (result) report(own, ticket, {});
                else fail(own, ticket, result.error());
              });
}

void Instances::seal(ProcessContext& context, const Ticket& ticket, const Term& pid, NativeSeal how,
                     handoff::Done done) {
  seal_native(context, native_, pid, how, settings_.migrate_timeout(),
              [=, this](ProcessContext& own, const Result<Term>& state) mutable {
                if (!state) return not_sealed(own, ticket, done, state.error());
                if (how == NativeSeal::with_state) done.state = *state;
                report(own, ticket, std::move(done));
              });
}

// The result of a transfer may cross the Resume of a handoff that has failed, or the child's
// restart. Nobody would resume an instance that was paused or sealed then.
bool Instances::is_in_transfer(const Term& pid, const Ticket& ticket) const {
  const auto found = transferred_.find(pid);
  return found != transferred_.end() && found->second == ticket.number;
}

// An instance may stop itself once migrate has its state.
void Instances::not_sealed(ProcessContext& context, const Ticket& ticket, const handoff::Done& done,
                           const std::string& why) {
  if (done.callback != Callback::none) report(context, ticket, done);
  else fail(context, ticket, "its state could not be taken: " + why);
}

void Instances::run(ProcessContext& context, const Ticket& ticket, const handoff::Stop& stop) {
  const Term& pid = stop.instance.pid;
  if (!stop.instance.native) {
    const auto view = sup_.local->find(ticket.id);
    if (view && view->pid == pid && view->spec.shutdown != ShutdownKind::brutal_kill)
      terminating_.insert_or_assign(pid, key_of(ticket));
    local_.call(context, tuple(atom("terminate_child"), ticket.id), [](auto&, const auto&) {});
    return local_.call(
        context, tuple(atom("delete_child"), ticket.id),
        [this, ticket](ProcessContext& own, const Term&) { report(own, ticket, {}); });
  }
  when_paused(context, pid, [=, this](ProcessContext& own) { halt(own, ticket, pid); });
}

void Instances::halt(ProcessContext& context, const Ticket& ticket, const Term& pid) {
  seal_native(context, native_, pid, NativeSeal::with_state, settings_.migrate_timeout(),
              [=, this](ProcessContext& own, const Result<Term>& state) {
                if (!state)
                  return fail(own, ticket, "its state could not be taken: " + state.error());
                halt_native(own, native_, pid, settings_.migrate_timeout(),
                            [=, this](ProcessContext& in) {
                              halted_.insert_or_assign(ticket.id, pid);
                              if (sup_.local->id_of(pid))
                                sup_.local->moved_away(ticket.id, in.time().now);
                              report(in, ticket, {.state = *state});
                              local_.perform(in);
                            });
              });
}

void Instances::run(ProcessContext& context, const Ticket& ticket, const handoff::Resume& resume) {
  const bool native = is_native(ticket.id);
  if (const auto halted = halted_.extract(ticket.id); !halted.empty())
    stop_native(context, native_, halted.mapped(), NativeKill{}, [](auto&, const auto&) {});
  if (resume.pid.is_pid()) {
    sup_.local->set_handing_off(resume.pid, false);
    paused_.erase(resume.pid);
    transferred_.erase(resume.pid);
    if (native) resume_native(context, native_, resume.pid);
  }
  instruct(ticket, atom("resume"));
}

void Instances::run(ProcessContext& context, const Ticket& ticket, const handoff::Retire& retire) {
  const Term& pid = retire.instance.pid;
  halted_.erase(ticket.id);
  transferred_.erase(pid);
  if (sup_.local->id_of(pid)) sup_.local->moved_away(ticket.id, context.time().now);
  if (!sup_.local->find(ticket.id)) store_.end(key_of(ticket), Role::holder);
  const Term verb = tuple(atom("retire"), pid, retire.successor, Term::boolean(retire.by_pid));
  if (!retire.instance.native) return instruct(ticket, verb);
  ++passing_on_;
  const auto forwarded = [this, ticket, verb](ProcessContext& own) {
    if (settings_.host->kind() == MemberKind::native) report(own, ticket, {});
    else instruct(ticket, verb);
  };
  when_paused(context, pid, [this, retire, forwarded](ProcessContext& own) {
    paused_.erase(retire.instance.pid);
    forward_native(own, native_, retire.instance.pid, retire.successor, forwarded,
                   [this](ProcessContext&, const Term&) { --passing_on_; });
  });
}

void Instances::run(ProcessContext& context, const Ticket& ticket, const handoff::Absorb& absorb) {
  if (sup_.local->id_of(absorb.pid) != ticket.id)
    return fail(context, ticket, "it does not run any more");
  if (absorb.state.is_nil() || !is_native(ticket.id))
    return absorbed(context, ticket, absorb, absorb.outranks ? Callback::none : Callback::conflict);
  const auto merged = [this, ticket, absorb](ProcessContext& own, const Result<Term>& answer) {
    if (!answer) return fail(own, ticket, answer.error());
    absorbed(own, ticket, absorb, answer->is_atom("true") ? Callback::conflict : Callback::none);
  };
  when_paused(context, absorb.pid, [this, absorb, merged](ProcessContext& own) {
    conflict_native(own, native_, absorb.pid, absorb.state, settings_.migrate_timeout(), merged);
  });
}

void Instances::absorbed(ProcessContext& context, const Ticket& ticket,
                         const handoff::Absorb& absorb, Callback ran) {
  if (absorb.outranks && ran == Callback::none) {
    // The instance gives way, so nothing resumes it.
    paused_.erase(absorb.pid);
    return report(context, ticket, {});
  }

  store_.absorb(key_of(ticket), absorb.lineage);
  if (const auto view = sup_.local->find(ticket.id); view && absorb.history)
    sup_.local->set_history(ticket.id,
                            std::min(view->history_since, context.time().now - *absorb.history));
  report(context, ticket, {.callback = ran});
}

// ---- the BEAM --------------------------------------------------------------------------------

void Instances::instruct(const Ticket& ticket, const Term& verb) {
  host_.instruct(ticket.id,
                 tuple(Term::boolean(ticket.side == handoff::Side::source), ticket.id,
                       integer(static_cast<std::int64_t>(ticket.number))),
                 verb);
}

void Instances::host_done(ProcessContext& context, const Term& term, const Term& result) {
  if (!term.is_tuple(3) || !term[2].is_int64()) return;
  const Ticket ticket{term[0].is_atom("true") ? handoff::Side::source : handoff::Side::target,
                      term[1], handoff::Number{term[2].to_int64()}};
  if (result.is_tagged("paused", 2) || result.is_tagged("idle", 2) ||
      result.is_tagged("owes_replies", 2))
    return paused(context, ticket,
                  {.instance = {result[1], result[1], is_native(ticket.id)},
                   .idle = result[0].is_atom("idle"),
                   .owes_replies = result[0].is_atom("owes_replies")});
  if (result.is_tagged("passivated", 2)) return passivated(context, ticket, result[1]);
  if (result.is_tagged("busy", 2)) return not_passivated(context, ticket, result[1]);
  if (result.is_tagged("transferred", 3)) {
    const Callback ran =
        callback_that_ran(Callback::none, tuple(atom("$supervisorring_ran"), result[1]));
    return transferred_on_beam(context, ticket,
                               {.callback = ran, .disturbed = result[2].is_atom("true")});
  }
  if (result.is_atom("adopted")) return adopted(context, ticket);
  if (result.is_atom("retired")) return report(context, ticket, {});
  if (result.is_tagged("raised", 3))
    return fail(context, ticket,
                to_text(sup_.module) + ":" + to_text(result[1]) + "/3 on " +
                    to_text(context.node_name()) + ": " + to_text(result[2], 200));
  fail(context, ticket, "it does not run any more");
}

// ---- reporting -------------------------------------------------------------------------------

void Instances::report(ProcessContext& context, const Ticket& ticket, handoff::Done done) {
  local_.to_manager(context, [ticket, done = std::move(done)](ChildManager& manager, Instant now) {
    manager.command_done(ticket, done, now);
  });
}

void Instances::fail(ProcessContext& context, const Ticket& ticket, std::string why) {
  report(context, ticket, {.error = std::move(why)});
}

// ---- candidates ------------------------------------------------------------------------------

Instances::Candidate* Instances::candidate(const Ticket& ticket) {
  const auto found = candidates_.find(ticket.id);
  const bool is_it = found != candidates_.end() && found->second.ticket.number == ticket.number;
  return is_it ? &found->second : nullptr;
}

std::optional<Term> Instances::candidate_of(const Term& pid) const {
  const auto found = candidate_pids_.find(pid);
  return found == candidate_pids_.end() ? std::nullopt : std::optional(found->second);
}

void Instances::forget_candidate(const Term& id) {
  const auto gone = candidates_.extract(id);
  starting_.erase(gone.mapped().token);
  candidate_pids_.erase(gone.mapped().pid);
}

// ---- starting --------------------------------------------------------------------------------

void Instances::run(ProcessContext& context, const Ticket& ticket, const handoff::Start& start) {
  auto checked = check_child_spec(start.offer.spec, std::nullopt);
  if (const Term* const why = std::get_if<Term>(&checked))
    return fail(context, ticket, to_text(*why, 200));
  const SharedSpec spec(std::get<ChildSpec>(std::move(checked)));
  if (const auto quarantine = faults_.quarantine(key_of(ticket)))
    return fail(context, ticket, to_text(*quarantine, 300));
  const Candidate fresh{ticket,
                        spec,
                        sup_.local->reserve_token(),
                        false,
                        settings_.host->kind() == MemberKind::native && start.offer.native,
                        start.offer.holder,
                        !start.offer.native};
  candidates_.insert_or_assign(ticket.id, fresh);
  local_.fallback_starts().ask_about(context, *spec);
  starting_.emplace(fresh.token, ticket.id);
  store_.begin(key_of(ticket), Role::candidate, start.offer.intent == handoff::Intent::shadow);
  start_candidate(context, ticket);
}

void Instances::start_candidate(ProcessContext& context, const Ticket& ticket) {
  Candidate* const wanted = candidate(ticket);
  if (wanted == nullptr) return;
  const SharedSpec spec = wanted->spec;
  const auto retry = [this, ticket](ProcessContext& own) { start_candidate(own, ticket); };
  if (native_.remote() != nullptr && native_.remote()->delays_start(context, *spec, retry)) return;

  wanted->native = settings_.host->kind() == MemberKind::native || has_class_for(workers_, *spec);
  const Candidate fresh = *wanted;
  if (!fresh.native)
    return (void)host_.start(context, {.token = fresh.token, .spec = spec}, Role::candidate);

  // An instance that was stopped first still has its process, and with it the registered name.
  // It has to stay, since it holds messages, and the pieces of a large state.
  const auto worker = workers_.resolve(spec->start);
  const auto halted = halted_.find(ticket.id);
  if (halted == halted_.end() || !worker || !worker->name.is_atom())
    return start_native(context, fresh);
  free_native_name(context, native_, halted->second, kMoveStepTimeout,
                   [this, fresh](ProcessContext& own, const CallResult&) {
                     if (candidate(fresh.ticket)) start_native(own, fresh);
                   });
}

void Instances::start_native(ProcessContext& context, const Candidate& candidate) {
  auto worker = workers_.resolve(candidate.spec->start);
  if (!worker) return (void)started(context, candidate.token, Error{worker.error()});
  host_.start_native(context, {.token = candidate.token, .spec = candidate.spec},
                     {.worker = std::move(*worker),
                      .parent = context.self(),
                      .held = NativeHeld::yes,
                      .child = {sup_.name, candidate.spec->id},
                      .is_candidate = true,
                      .may_run_early = !candidate.awaits_state,
                      .server = server_options(candidate.spec->start)},
                     Role::candidate);
}

void Instances::begun(StartToken token, const Term& pid) {
  const auto id = starting_.find(token);
  if (id == starting_.end()) return;
  candidates_.at(id->second).pid = pid;
  candidate_pids_.emplace(pid, id->second);
}

void Instances::note_suspended_setup(StartToken token) {
  if (const auto id = starting_.find(token); id != starting_.end())
    candidates_.at(id->second).has_suspended_setup = true;
}

bool Instances::started(ProcessContext& context, StartToken token, const Result<Term>& pid) {
  const auto starting = starting_.find(token);
  if (starting == starting_.end()) return false;
  const Candidate& fresh = candidates_.at(starting->second);
  const Ticket ticket = fresh.ticket;
  if (!pid) {
    fail(context, ticket, "could not be started there: " + with_remedy(pid.error()));
    return true;
  }
  begun(token, *pid);
  starting_.erase(starting);
  if (fresh.native && !fresh.awaits_state && fresh.holder.is_pid())
    hold_unless_migrated(context, fresh);
  else prepare(context, fresh);
  return true;
}

// Only the BEAM that would run migrate knows whether there is one.
void Instances::hold_unless_migrated(ProcessContext& context, const Candidate& fresh) {
  const auto theirs = sup_.beams->of(fresh.holder.node());
  const SharedSpec defined = theirs ? theirs->children.find(fresh.spec->id) : SharedSpec();
  context.erpc(fresh.is_from_beam ? fresh.holder.node() : context.node_name(),
               atom("supervisorring_transfer"), atom("may_migrate"),
               {theirs ? theirs->module : sup_.module, (defined ? defined : fresh.spec)->modules},
               kMoveStepTimeout,
               [this, ticket = fresh.ticket](ProcessContext& own, const CallResult& answer) {
                 Candidate* const still = candidate(ticket);
                 if (still == nullptr) return;
                 still->awaits_state = answer.ok && answer.value.is_atom("false");
                 prepare(own, *still);
               });
}

void Instances::prepare(ProcessContext& context, const Candidate& fresh) {
  const handoff::Done done{.instance = {fresh.pid, fresh.pid, fresh.native},
                           .is_held = fresh.awaits_state && fresh.holder.is_pid()};
  const auto ready = [this, ticket = fresh.ticket, done](ProcessContext& own) {
    report(own, ticket, done);
  };
  if (done.is_held && fresh.has_suspended_setup) return preview(context, fresh, ready);
  if (!fresh.native || fresh.awaits_state) return ready(context);
  // Where a BEAM takes part, a C++ child has to answer migrate, and begins with its checkpoint.
  release_stored(context, fresh.ticket, ReleaseKind::tentative, ready);
}

// Lets the setup go on with the state as it is now. If that is not to be had, it awaits the commit.
void Instances::preview(ProcessContext& context, const Candidate& fresh, const ProcessWork& then) {
  const Ticket ticket = fresh.ticket;
  if (fresh.spec->is_on_demand())
    return release_stored(context, ticket, ReleaseKind::preview, then);
  context.call(fresh.holder, atom(kPreviewRequest), {settings_.migrate_timeout()},
               [this, ticket, then](ProcessContext& own, const CallResult& state) {
                 if (state.ok && state.value.is_tuple(1))
                   release(own, ticket, {state.value[0], ReleaseKind::preview}, then);
                 else if (state.ok && state.value.is_nil())
                   release(own, ticket, {std::nullopt, ReleaseKind::preview}, then);
                 else then(own);
               });
}

void Instances::release_stored(ProcessContext& context, const Ticket& ticket, ReleaseKind kind,
                               const ProcessWork& then) {
  const auto restored = [=, this](ProcessContext& own, const Result<child_event::Release>& found) {
    if (!found) return fail(own, ticket, found.error());
    if (Candidate* const held = candidate(ticket)) held->found_no_state = !found->state;
    release(own, ticket, {.state = found->state, .kind = kind, .example = found->example}, then);
  };
  local_.starts().restore(context, ticket.id, Role::candidate, restored);
}

void Instances::release(ProcessContext& context, const Ticket& ticket, child_event::Release how,
                        const ProcessWork& then) {
  if (const Candidate* const held = candidate(ticket))
    load_native(context, native_, held->pid, std::move(how), settings_.migrate_timeout(),
                awaiting_release(ticket, then));
}

// Setup and activate may take any time. But an open commit keeps the members from declaring their
// children in a new view, and so all starts would wait for this one.
CallContinuation Instances::awaiting_release(const Ticket& ticket, const ProcessWork& then) {
  return [this, ticket, then](ProcessContext& own, const CallResult& result) {
    if (result.ok) return then(own);
    local_.fallback_starts().note_refusal(ticket.id, result.value, own.time().now);
    const Candidate* const slow = candidate(ticket);
    if (slow == nullptr || !result.value.is_atom("timeout"))
      return fail(own, ticket, "the new instance ended: " + to_text(result.value, 500));
    if (slow->place != 0 && !(sup_.manager && sup_.manager->holders().are_known()))
      return fail(own, ticket, "the members have changed during its start");
    await_load(own, native_, slow->pid, settings_.migrate_timeout(),
               awaiting_release(ticket, then));
  };
}

void Instances::warn(const Term& pid, const Term& cause, Instant now) {
  if (sup_.local->id_of(pid)) warned_.insert_or_assign(pid, Warning{cause, now + kWarningLasts});
}

bool Instances::spare(ProcessContext& context, const Term& pid, const Term& reported) {
  const Term& reason = unmarked(reported);
  const bool is_marked = &reason != &reported;
  Term cause = is_marked ? reported[1] : Term();
  if (const auto warning = warned_.extract(pid);
      warning && context.time().now < warning.mapped().until &&
      (reason.is_atom("shutdown") || warning.mapped().cause.is_atom("stop")))
    cause = warning.mapped().cause;

  const bool is_transferred = transferred_.erase(pid) > 0;
  const auto id = is_abnormal_stop(reason) ? std::nullopt : sup_.local->id_of(pid);
  const auto view = id ? sup_.local->find(*id) : std::nullopt;
  const bool runs = view && view->state == Supervisor::ChildState::running &&
                    !view->spec.is_on_demand() && !sup_.local->stopping();
  const bool is_transient = runs && view->spec.restart == RestartType::transient;

  const bool member_stops =
      cause.is_atom("stop") || peers_.ring.leaving() || peers_.ring.minority();
  const bool by_link = cause.is_atom() || is_exit_of_handoff(reason);
  if ((runs && is_transferred && view->spec.restart != RestartType::permanent) ||
      (is_transient && member_stops)) {
    // Its next owner starts it. A restart here would miss whatever has stopped already.
    sup_.local->moved_away(*id, context.time().now);
    if (!is_transferred) local_.forget_holding(*id);
  } else if (is_transient && by_link) {
    sup_.local->set_excused(*id, true);
    sup_.local->exited(pid, tuple(atom("linked_process_ended"), reason), context.time().now);
  } else if (is_marked) {
    local_.exited(context, pid, reason);
  } else {
    return false;
  }
  return true;
}

bool Instances::exited(ProcessContext& context, const Term& pid, const Term& reason) {
  if (spare(context, pid, reason)) return true;

  const auto stopped = terminating_.extract(pid);
  if (!stopped.empty() && is_abnormal_stop(reason))
    dropped_.report(context, *settings_.host, stopped.mapped(),
                    "it was stopped for a handoff, and did not terminate in order: " +
                        redacted_text(reason, 200));
  const auto id = candidate_of(pid);
  if (!id) return false;
  const Ticket ticket = candidates_.at(*id).ticket;
  forget_candidate(*id);
  fail(context, ticket, "the new instance ended: " + failure_summary(reason));
  return true;
}

// ---- adopting and discarding -----------------------------------------------------------------

void Instances::run(ProcessContext& context, const Ticket& ticket, const handoff::Adopt& adopt) {
  Candidate* const next = candidate(ticket);
  if (!next) return fail(context, ticket, "the new instance has ended");
  next->place = sup_.local->reserve_place();
  // A BEAM process cannot load the state of a C++ child, and has only the checkpoint that it read.
  next->lineage = !adopt.state.is_nil() && !next->native ? Term() : adopt.lineage;
  next->claim = adopt.claim;
  next->history_since = context.time().now - adopt.history.value_or(Duration::zero());
  const auto take_over = [this, ticket,
                          verb = tuple(atom("adopt"), next->pid,
                                       Term::unsigned_integer(next->place))](ProcessContext& own) {
    if (settings_.host->kind() == MemberKind::native) adopted(own, ticket);
    else instruct(ticket, verb);
  };
  if (next->native && adopt.state.is_tuple(1))
    return release(context, ticket, {adopt.state[0]}, take_over);
  if (next->native && adopt.state.is_atom(kInPieces))
    return load_pieces(context, native_, next->pid, settings_.migrate_timeout(),
                       awaiting_release(ticket, take_over));
  if (!adopt.state.is_nil() && !sup_.saved->has_state(ticket.id))
    dropped_.report(context, *settings_.host, key_of(ticket),
                    "no migrate has run, and a BEAM process cannot load a C++ state");
  if (next->awaits_state) release_stored(context, ticket, ReleaseKind::final, take_over);
  else if (next->native) release(context, ticket, {}, take_over);
  else take_over(context);
}

bool Instances::run_when_adopted(const Term& id, ProcessWork work) {
  const auto found = candidates_.find(id);
  if (found == candidates_.end() || found->second.place == 0) return false;
  found->second.when_adopted.push_back(std::move(work));
  return true;
}

void Instances::adopted(ProcessContext& context, const Ticket& ticket) {
  if (!candidate(ticket)) return;
  const Candidate next = *candidate(ticket);
  // The instance that a fresh one replaces on this member is retired next.
  if (const auto old = sup_.local->find(ticket.id); old && sup_.local->is_handing_off(old->pid))
    sup_.local->moved_away(ticket.id, context.time().now);
  if (sup_.local->find(ticket.id) || sup_.local->stopping())
    return fail(context, ticket, "another instance has been started here");
  // This is checked last, since the handoffs of other servers show meanwhile what the class lacks.
  if (next.is_from_beam && next.found_no_state && !local_.fallback_starts().creators().empty())
    return fail(context, ticket, "it has no saved state, and the class cannot hold the others'");
  forget_candidate(ticket.id);
  sup_.local->adopt(next.spec, next.pid, next.place);
  sup_.local->set_history(ticket.id, next.history_since);
  store_.adopt(context, key_of(ticket), next.lineage, next.claim);
  for (const ProcessWork& work : next.when_adopted) work(context);
  report(context, ticket, {});
  local_.perform(context);
}

// It is killed, so that its terminate saves nothing.
void Instances::run(ProcessContext& context, const Ticket& ticket, const handoff::Discard&) {
  store_.end(key_of(ticket), Role::candidate);
  const Candidate* const unwanted = candidate(ticket);
  if (unwanted && unwanted->native && unwanted->pid.is_pid())
    stop_native(context, native_, unwanted->pid, NativeKill{}, [](auto&, const auto&) {});
  else if (unwanted) host_.discard(ticket.id, unwanted->token, unwanted->pid);
  // The BEAM has closed the gate for it, unless the old instance here is to open that.
  if (unwanted && unwanted->place != 0 && !sup_.local->find(ticket.id))
    instruct(ticket, atom("resume"));
  if (unwanted) forget_candidate(ticket.id);
}

// ---- passivation -----------------------------------------------------------------------------

// A C++ instance beside a BEAM has two queues. The gate is asked last, since it takes new requests.
void Instances::run(ProcessContext& context, const Ticket& ticket,
                    const handoff::Passivate& passivate) {
  const Term& pid = passivate.instance.pid;
  const Term verb = tuple(atom("passivate_paused"), pid);
  if (!passivate.instance.native) return instruct(ticket, verb);
  const auto answered = [=, this](ProcessContext& own, const Result<Term>& is_idle) {
    // An instance that has been resumed meanwhile may have taken requests.
    const bool is_held = sup_.local->is_handing_off(pid);
    if (!is_held || !is_idle || !is_idle->is_atom("true")) not_passivated(own, ticket, pid);
    else if (settings_.host->kind() == MemberKind::beam) instruct(ticket, verb);
    else passivated(own, ticket, pid);
  };
  when_paused(context, pid, [=, this](ProcessContext& own) {
    is_native_idle(own, native_, pid, settings_.migrate_timeout(), answered);
  });
}

void Instances::not_passivated(ProcessContext& context, const Ticket& ticket, const Term& pid) {
  if (sup_.local->id_of(pid)) report(context, ticket, {});
  else fail(context, ticket, "it does not run any more");
}

void Instances::passivated(ProcessContext& context, const Ticket& ticket, const Term& pid) {
  const Instant now = context.time().now;
  paused_.erase(pid);
  const auto view = sup_.local->find(ticket.id);
  if (view && view->pid == pid && view->state == Supervisor::ChildState::running) {
    if (is_native(ticket.id)) {
      ++passing_on_;
      stop_native(
          context, native_, pid, std::min(view->spec.shutdown_ms, kMostShutdownMs),
          [this](ProcessContext&, const Term&) { --passing_on_; },
          tuple(atom("shutdown"), atom("passivated")));
    }
    sup_.local->moved_away(ticket.id, now);
    sup_.servers->passivated();
    local_.forget_holding(ticket.id);
  }
  // The store keeps the claim of a child that moves, so the move ends before it sees the table.
  sup_.manager->handoffs().done(ticket, {.idle = true}, now);
  local_.to_manager(context, [](ChildManager& manager, Instant at) { manager.table_changed(at); });
  local_.perform(context);
}

}  // namespace supervisorring
