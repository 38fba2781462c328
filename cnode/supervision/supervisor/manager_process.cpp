#include "supervision/supervisor/manager_process.h"

#include <algorithm>

#include "supervision/supervisor/child_host.h"
#include "supervision/supervisor/failing_children.h"

namespace supervisorring {

namespace {

constexpr Duration kRouterSweep = std::chrono::milliseconds(100);
const Term kManagerTimeout = atom("$manager_timeout");
// If more requests wait, they are routed again only after the inputs that have come meanwhile.
constexpr std::size_t kFewWaitingRequests = 64;
const Term kRouteAgain = atom("$route_again");
const Term kReadListAgain = atom("$read_list");

// `request` is {onnode, Id, {Pid, Ref}, Fun}.
void refuse_onnode(ProcessContext& context, const Term& request, Term reason) {
  const Term& from = request[2];
  context.send(from[0], tuple(from[1], atom("executed"), error_answer(std::move(reason))));
}

}  // namespace

void ManagerProcess::started(ProcessContext& context) {
  if (!sup_->manager) {
    sup_->times_fenced = parts_.views.times_fenced();
    sup_->manager =
        std::make_unique<ChildManager>(sup_->name, context.node_name(), context.random() >> 2);
    sup_->saved = parts_.store.states_of(sup_->name);
  }
  ChildManager& manager = *sup_->manager;
  manager.handoffs().source().set_migrate_timeout(parts_.settings.migrate_timeout());
  manager.starts().set_limit(parts_.settings.max_starts());
  manager.handoffs().source().window().set_base(parts_.settings.max_paused);
  manager.handoffs().schedule().set_rate(&parts_.move_rate);
  manager.share_rings(parts_.ring.rings());
  manager.set_saved_states(sup_->saved.get());
  promised_before_ = parts_.views.core().promised();
  parts_.views.renew(context, sup_->name);
  manager.await_view(context.time().now);
  // A plain pointer, because the supervisor owns its manager.
  manager.names().set_list([sup = sup_.get()](const Term& id) { return sup->list->find(id); });
  manager.names().set_statics(&sup_->static_children);
  sup_->manager_box.open(context.self());
  sup_->manager_is_starting = false;
  sup_->list->started();
  parts_.resolver.decide(context, *sup_);
  // The manager outlives this process.
  manager.handoffs().set_heavy(
      [&native = parts_.native](const Term& pid) { return native.is_heavy(pid); });
  if (parts_.settings.host->kind() == MemberKind::beam)
    manager.handoffs().set_native([&workers = parts_.workers, &native = parts_.native](
                                      const ChildSpec& spec, const Term& pid) {
      return is_native_instance(workers, native, spec, pid);
    });
  else
    manager.fallbacks().set_has_class([&workers = parts_.workers](const ChildSpec& spec) {
      return has_class_for(workers, spec);
    });
  manager.handoffs().set_fallback([&peers = parts_.peers, name = sup_->name](const Term& node) {
    return can_be_fallback(peers, node, name);
  });
  sup_->router.set_awaits_state(
      [&merge = parts_.merge, name = sup_->name](const Term& id, Instant now) {
        return merge.awaits_state_of({name, id}, now);
      });
  for (const auto& [id, record] : parts_.settings.host->kept_for("handoff", sup_->name))
    manager.handoffs().source().take_over(id, record, context.time().now);
  refresh_peers(context);
  expire_list(context.time().now);
  manager.attach(sup_->local.get(), context.time().now);
  handle_ring(context);  // reads the list, too
  take_up_list(context.time().now);
  context.send_after(kHandlerInterval, context.self(), kReadListAgain);
  if (sup_->up_until) context.send_after(kFirstSyncTimeout, context.self(), kManagerTimeout);
  perform(context);
}

void ManagerProcess::refresh_peers(ProcessContext& context) {
  const Instant now = context.time().now;
  for (const auto& [node, peer] : parts_.peers.connected) {
    if (peer.hello || peer.legacy) sup_->manager->peer_is(node, peer.kind_for(sup_->name), now);
  }
}

void ManagerProcess::ended(ProcessContext& context, const Term&) {
  sup_->manager_box.close();
  if (!sup_->manager) return;
  sup_->manager->attach(nullptr, context.time().now);
  // The other ends of its handoffs are told. Nobody is left to execute the rest.
  sup_->manager->table_changed(context.time().now);
  for (MgrEffect& effect : sup_->manager->take_effects())
    if (std::holds_alternative<handoff::Send>(effect)) perform_one(context, effect);
  flush(context);
  sup_->router.retry(context);
  if (sup_->manager->fallbacks().take_news()) parts_.bypassed.own_have_changed(context);
}

void ManagerProcess::handle_message(ProcessContext& context, const Term& message) {
  // What came with the new ring may wait in the box: no move may begin by the old ring. What came
  // with a new view has to find that view.
  if (ring_is_new()) sup_->manager->handoffs().schedule().set_awaits_ring(true);
  if (parts_.views.view()) handle_ring(context);
  if (sup_->manager_box.handle(context, message) || forwarder_.handle(context, message)) {
  } else if (message.is_tagged("$gen_call", 3)) {
    handle_call(context, message[1], message[2]);
  } else if (message.is_tagged("$gen_cast", 2)) {
    handle_cast(context, message[1]);
  } else if (message.is_tagged(kListChanged, 3)) {
    handle_list_change(context, message[1], message[2]);
  } else if (message.is_tagged(kRedefined, 2) && message[1].is_list()) {
    handle_new_definition(context, message[1].elements());
  } else if (message == kManagerTimeout) {
    timer_at_.reset();
    // The manager is about to go by the last list, which has to include the announced changes.
    const auto until = sup_->manager->status().awaits_list_until;
    if (until && *until <= context.time().now) take_up_list(context.time().now);
    sup_->manager->timeout(context.time().now);
  } else if (message == kReadListAgain) {
    read_list(context);
    context.send_after(kHandlerInterval, context.self(), kReadListAgain);
  }
  handle_ring(context);
  perform(context);
  if (message != kRouteAgain) return;
  is_routing_due_ = false;
  sup_->router.retry(context);
}

// ---- calls and casts ------------------------------------------------------------------------

void ManagerProcess::handle_call(ProcessContext& context, const Term& from, const Term& request) {
  if (request.is_tagged("get_node", 2)) {
    const auto owner = parts_.resolver.owner_of(*sup_, request[1]);
    return context.reply(from, owner.node ? *owner.node : tuple(atom("error"), owner.why));
  }
  const Router::Routed routed = Router::unwrap(request);
  if (routed.request.is_tagged("whereis", 2) || routed.request.is_tagged("locate", 2))
    return handle_lookup(context, from, routed);
  context.reply(from, tuple(atom("error"), tuple(atom("unknown_call"), request)));
}

// `whereis` waits while the child is paused. `locate` is for callers that its gate holds.
void ManagerProcess::handle_lookup(ProcessContext& context, const Term& from,
                                   const Router::Routed& routed) {
  const Term id = routed.request[1];
  const Need need = routed.request[0].is_atom("whereis") ? Need::name : Need::process;
  sup_->router.route(context, routed, id, need, [=, this](ProcessContext& own, const Route& route) {
    if (route.kind != Route::Kind::there) {
      const auto view = sup_->local ? sup_->local->find(id) : std::nullopt;
      return own.reply(from, view && view->pid.is_pid() ? view->pid : atom("undefined"));
    }
    const Router::Routed asked =
        parts_.views.knows_views(route.node) ? routed : Router::Routed{tuple(atom("whereis"), id)};
    sup_->router.forward(own, parts_.ring, parts_.views, name_of_child_manager(sup_->name),
                         route.node, asked, [from](ProcessContext& last, const CallResult& answer) {
                           last.reply(from,
                                      answer.value.is_pid() ? answer.value : atom("undefined"));
                         });
  });
}

void ManagerProcess::handle_cast(ProcessContext& context, const Term& request) {
  if (request.is_tagged("onnode", 4)) return handle_onnode(context, request);
  if (request.is_tagged("onnode_begun", 4) && request[2].is_tuple(2) && request[2][0].is_pid())
    return closures_.await_run(context, tuple(atom("onnode"), request[1], request[2], request[3]));
  if (request.is_tagged("get_handler", 3))
    return handle_get_handler(context, request[1], request[2]);
  if (request.is_atom("sync_children")) return read_list(context);
  context.log(LogLevel::warning, to_text(name_of_child_manager(sup_->name)) +
                                     " received an unknown cast: " + to_text(request, 200));
}

void ManagerProcess::handle_onnode(ProcessContext& context, const Term& request) {
  const Term& from = request[2];
  if (!from.is_tuple(2) || !from[0].is_pid() || !from[1].is_reference()) return;
  if (parts_.ring.minority())
    return refuse_onnode(context, request, minority_term(parts_.ring.nodes(), parts_.ring.up()));
  const auto owner = parts_.resolver.owner_of(*sup_, request[1]);
  if (!owner.node) return refuse_onnode(context, request, owner.why);
  // An owner that copies the store would only send the request back.
  const bool owner_copies = parts_.views.peers().stays_out(*owner.node) && parts_.ring.settled() &&
                            !parts_.views.has_older_members();
  if (*owner.node != context.node_name() && !parts_.views.view() && !owner_copies)
    return send_onnode(context, request, *owner.node, ExecForwarder::Basis::ring);
  sup_->router.route(context, Router::Routed{request}, request[1], Need::exec,
                     [=, this](ProcessContext& own, const Route& route) {
                       if (route.kind == Route::Kind::here) closures_.run(own, request);
                       else if (route.kind == Route::Kind::there)
                         send_onnode(own, request, route.node, ExecForwarder::Basis::directory);
                       else refuse_onnode(own, request, atom("child_server_timeout"));
                     });
}

void ManagerProcess::send_onnode(ProcessContext& context, const Term& request, const Term& node,
                                 ExecForwarder::Basis basis) {
  if (forwarder_.forward(context, request, node, basis)) return;
  refuse_onnode(context, request,
                tuple(atom("placement_disagreement"), Term::list(parts_.ring.up())));
}

void ManagerProcess::handle_get_handler(ProcessContext& context, const Term& id, const Term& from) {
  if (!from.is_tuple(2) || !from[0].is_pid()) return;
  const auto answer = [from](ProcessContext& later, Result<std::optional<Term>> found) {
    const bool module = found && *found && (*found)->is_atom();
    later.send(from[0],
               tuple(from[1], module ? tuple(atom("dyn_child_handler"), **found) : atom("nil")));
  };
  sup_->list->find_keeper(context, id, answer);
}

Term ManagerProcess::state_for_sys() const {
  std::vector<Term> specs;
  for (const SharedSpec& spec : sup_->static_children.specs()) specs.push_back(to_tuple(*spec));
  for (const Term& module : sup_->handlers)
    specs.push_back(tuple(atom("dyn_child_handler"), module));
  return Term::map(
      {{atom("__struct__"), atom("Elixir.Supervisorring.GlobalSup.ChildManager.State")},
       {atom("sup_ref"), sup_->name},
       {atom("child_specs"), Term::list(std::move(specs))},
       {atom("callback"), atom("nil")},
       {atom("ring"), Term::list(parts_.ring.up())}});
}

// ---- ring and children ----------------------------------------------------------------------

std::shared_ptr<const Ring> ManagerProcess::owners() const {
  const auto agreed = parts_.ring.minority() ? nullptr : parts_.resolver.agreed_ring(*sup_);
  return agreed ? agreed : parts_.resolver.eligible_ring(*sup_);
}

void ManagerProcess::follow_views(ProcessContext& context) {
  const Instant now = context.time().now;
  const View* const view = parts_.views.view();
  const ViewNumber number = parts_.views.core().number_for(sup_->name);
  const bool inferring = parts_.views.has_older_members();
  // A minority has no use for its view, whose directory it forgets.
  const bool stands_down = parts_.ring.minority() && !last_minority_;
  if (view && (number != followed_ || parts_.ring.ring() != last_ring_))
    sup_->repeatable_calls.fail_unless_member(context, parts_.ring, *view);
  if (number != followed_ || inferring != inferring_ || stands_down) {
    followed_ = number;
    inferring_ = inferring;
    if (inferring) sup_->manager->infer_ownership(now);
    else sup_->manager->await_view(now);
  }
  if (std::exchange(sup_->times_fenced, parts_.views.times_fenced()) != parts_.views.times_fenced())
    sup_->manager->fence(now);
}

void ManagerProcess::activate_view(ProcessContext& context) {
  if (activated_ == followed_ || followed_ <= promised_before_) return;
  if (sup_->gone || !parts_.views.is_active_for(sup_->name)) return;
  activated_ = followed_;
  NodeSet runners = parts_.views.view()->runners(sup_->name);
  if (!runners.contains(context.node_name())) return;
  // The view has brought the members' list up to date, and with it the pins. A user's list may
  // have been changed by a member that this view has only just excluded.
  expire_list(context.time().now);
  if (sup_->list->spreads_itself() || sup_->list->is_expired()) read_list(context);
  sup_->manager->view_activated(activated_, std::move(runners), context.time().now);
  if (sup_->manager->fallbacks().may_decline() || sup_->flags.on_demand)
    in_local(context, [](LocalSup& local, auto& own) { local.delegation().members_changed(own); });
}

bool ManagerProcess::ring_is_new() const {
  const RingView& view = parts_.ring;
  return view.ring() != last_ring_ || owners() != last_owners_ || view.format() != last_format_ ||
         parts_.resolver.settled(*sup_) != last_settled_ || view.leaving() != last_leaving_ ||
         view.minority() != last_minority_;
}

bool ManagerProcess::keeps_children() const {
  const Term& self = parts_.ring.self();
  const bool is_cordoned = parts_.draining.is_cordoned(self);
  if (!is_cordoned && !sup_->manager->declarations().is_cordoned()) return false;
  if (parts_.ring.leaving() || !parts_.ring.is_up(self) || parts_.draining.self_drained())
    return false;
  return is_cordoned || !owners()->has(self);
}

void ManagerProcess::handle_ring(ProcessContext& context) {
  const bool was_inferring = inferring_;
  follow_views(context);
  // No handoff may begin by the ring of a cordon, neither when that begins nor when it ends.
  const bool keeps = keeps_children();
  if (keeps) sup_->manager->keep_children(true, context.time().now);
  if (ring_is_new()) take_ring(context);
  else sup_->manager->handoffs().schedule().set_awaits_ring(false);
  if (!keeps) sup_->manager->keep_children(false, context.time().now);
  // The starts that have waited for a view begin now, by the ring as it is without one.
  if (inferring_ && !was_inferring) sup_->manager->table_changed(context.time().now);
  activate_view(context);
}

void ManagerProcess::take_ring(ProcessContext& context) {
  const RingView& view = parts_.ring;
  last_ring_ = view.ring();
  last_owners_ = owners();
  last_format_ = view.format();
  last_settled_ = parts_.resolver.settled(*sup_);
  last_leaving_ = view.leaving();
  if (view.minority() != last_minority_)
    sup_->manager->stand_down(last_minority_ = view.minority(), context.time().now);
  forwarder_.ring_changed();
  expire_list(context.time().now);
  // What members have announced may still wait in the box, and decides who runs the children.
  sup_->manager->handoffs().schedule().set_awaits_ring(true);
  refresh_peers(context);
  sup_->manager->ring_changed(last_ring_, last_owners_, view.format(), last_settled_, last_leaving_,
                              context.time().now);
  read_list(context);
}

void ManagerProcess::handle_list_change(ProcessContext& context, const Term& id, const Term& spec) {
  if (sup_->handlers.empty() || sup_->is_static(id)) return;
  ChildManager& manager = *sup_->manager;
  const auto checked = check_child_spec(spec, std::nullopt);
  const auto* const added = std::get_if<ChildSpec>(&checked);
  sup_->list->amend(id, added ? SharedSpec(*added) : SharedSpec());
  if (!added) manager.unlisted(id, context.time().now);
  manager.names().handler_told(id);
  if (!added || added->restart == RestartType::temporary) return;

  // Its holder may have been lost while add/1 was running.
  const auto owner = manager.routes().owner_of(id);
  if (!owner || *owner != context.node_name() || manager.children().view(id)) return;
  expire_list(context.time().now);
  read_list(context);
}

void ManagerProcess::handle_new_definition(ProcessContext& context, std::span<const Term> ids) {
  const Instant now = context.time().now;
  expire_list(now);
  take_all_children(now);
  sup_->manager->redefine(ids, now);
  read_list(context);
}

void ManagerProcess::take_all_children(Instant now) {
  SharedSpecs all = sup_->static_children.specs();
  all.append_range(sup_->list->children());
  sup_->manager->set_children(all, now);
}

void ManagerProcess::expire_list(Instant now) {
  sup_->list->expire();
  if (sup_->list->is_expired()) sup_->manager->await_list(now);
}

void ManagerProcess::read_list(ProcessContext& context) {
  sup_->list->read(context, [this](ProcessContext& later) {
    if (sup_->list->complete()) sup_->manager->renew_list_patience(later.time().now);
    take_up_list(later.time().now);
    perform(later);
  });
}

void ManagerProcess::take_up_list(Instant now) {
  if (parts_.ring.settled() && parts_.children.is_complete())
    parts_.faults.children_known(sup_->name, now);
  const auto changes = sup_->list->changes();
  if (!changes || !sup_->manager->change_children(*changes, now)) take_all_children(now);
  if (sup_->list->is_expired()) return;
  sup_->manager->list_is_current(now);
  if (sup_->list->complete()) sup_->manager->all_are_named(now, sup_->list->spreads_itself());
}

// ---- effects --------------------------------------------------------------------------------

void ManagerProcess::perform(ProcessContext& context) {
  for (auto effects = sup_->manager->take_effects(); !effects.empty();
       effects = sup_->manager->take_effects()) {
    std::vector<MgrStart> starts;  // consecutive ones are handed over together
    for (MgrEffect& effect : effects) {
      if (auto* e = std::get_if<MgrStart>(&effect)) {
        starts.push_back(std::move(*e));
        continue;
      }
      if (!starts.empty()) start(context, std::exchange(starts, {}));
      perform_one(context, effect);
    }
    if (!starts.empty()) start(context, std::move(starts));
  }
  flush(context);
  if (sup_->manager->fallbacks().take_news()) parts_.bypassed.own_have_changed(context);
  sup_->router.set_proxy(parts_.views.peers().proxy(*sup_));
  if (sup_->router.waiting() <= kFewWaitingRequests) sup_->router.retry(context);
  else if (!std::exchange(is_routing_due_, true)) context.send(context.self(), kRouteAgain);
  if (const auto line =
          sup_->progress.look(sup_->manager->report().status().all(), context.time().now))
    context.log(LogLevel::notice, to_text(sup_->name, 200) + ": " + *line);
  if (sup_->up_until || parts_.view_awaited_until) tell_up(context);
  set_timer(context);
}

void ManagerProcess::set_timer(ProcessContext& context) {
  auto at = sup_->manager->next_timeout();
  if (!at && sup_->router.has_waiting()) at = context.time().now + kRouterSweep;
  if (!at || timer_at_) return;
  timer_at_ = std::max(*at, context.time().now + std::chrono::milliseconds(10));
  context.send_after(*timer_at_ - context.time().now, context.self(), kManagerTimeout);
}

void ManagerProcess::tell_up(ProcessContext& context) {
  const bool has_view = sup_->manager->holders().are_known() && parts_.resolver.settled(*sup_);
  if (has_view) parts_.view_awaited_until.reset();
  if (!sup_->up_until) return;
  if (!has_view && !parts_.view_awaited_until) parts_.view_awaited_until = sup_->up_until;

  const PlacementReport::Status status = sup_->manager->report().status();
  const bool busy = !has_view || sup_->list->reading() || status.waiting_to_start > 0 ||
                    status.starting > 0 || status.asked_for > 0;
  const bool ends_soon = parts_.ring.settled() || parts_.connected.joins_connected();
  const Instant until =
      std::min(*sup_->up_until, parts_.view_awaited_until.value_or(Instant::max()));
  if (busy && ends_soon && context.time().now < until) return;
  sup_->up_until.reset();
  parts_.settings.host->is_up(sup_->name);
}

void ManagerProcess::queue_step(ProcessContext& context, const handoff::Send& send) {
  if (older_.takes(send)) return older_.send(context, send);
  if (!parts_.views.knows_views(send.node)) return;
  // A state may fill a frame by itself.
  const auto* const commit = std::get_if<handoff::Commit>(&send.message.step);
  const bool alone = commit && !commit->state.is_nil();
  if (alone) flush(context);
  steps_[send.node].push_back(to_term(send.message));
  if (alone) flush(context);
}

void ManagerProcess::flush(ProcessContext& context) {
  for (auto& [node, steps] : steps_)
    context.send_noconnect(tuple(kPeerName, node),
                           peer_message(context.self(), tuple(atom("handoff"), sup_->name,
                                                              Term::list(std::move(steps)))));
  steps_.clear();
  if (commands_.empty()) return;
  sup_->local_box.put(context,
                      [sup = sup_, commands = std::exchange(commands_, {})](ProcessContext& own) {
                        for (const handoff::Command& command : commands)
                          sup->local_process->handoffs().execute(own, command);
                      });
}

void ManagerProcess::in_local(ProcessContext& context,
                              SharedFunction<void(LocalSup&, ProcessContext&)> what) {
  if (!commands_.empty()) flush(context);
  sup_->local_box.put(context, [sup = sup_, what = std::move(what)](ProcessContext& ctx) {
    what(*sup->local_process, ctx);
  });
}

void ManagerProcess::perform_one(ProcessContext& context, MgrEffect& effect) {
  if (auto* e = std::get_if<MgrStop>(&effect)) return stop(context, e->id);
  if (auto* e = std::get_if<MgrPassivate>(&effect))
    return in_local(context, [what = *e](LocalSup& local, ProcessContext& ctx) {
      local.activator().passivate(ctx, what.id, what.pid);
    });
  if (auto* e = std::get_if<handoff::Send>(&effect)) return queue_step(context, *e);
  if (auto* e = std::get_if<handoff::Command>(&effect)) return commands_.push_back(std::move(*e));
  if (auto* e = std::get_if<handoff::Dropped>(&effect)) {
    parts_.store.discard(context, {sup_->name, e->id}, e->lineage);
    return parts_.dropped.report(context, *parts_.settings.host, {sup_->name, e->id}, e->cause);
  }
  if (auto* e = std::get_if<handoff::Record>(&effect)) {
    const Term key = tuple(atom("handoff"), sup_->name, e->id);
    return e->value ? parts_.settings.host->keep(key, *e->value)
                    : parts_.settings.host->unkeep(key);
  }
  if (auto* e = std::get_if<MgrPinned>(&effect)) return pinned(*e);
  if (auto* e = std::get_if<MgrFailing>(&effect)) return start_failed(context, *e);
  if (std::holds_alternative<MgrRenewView>(effect)) return parts_.views.renew(context, sup_->name);
  if (auto* e = std::get_if<MgrDelete>(&effect))
    return in_local(context, [id = e->id](LocalSup& local, ProcessContext& ctx) {
      local.parts().calls.tell(ctx, "delete_child", id);
    });
  if (auto* e = std::get_if<MgrSend>(&effect)) {
    flush(context);
    return context.send(tuple(kPeerName, e->node), encode_peer_message({context.self(), e->body}));
  }
  if (auto* e = std::get_if<MgrReport>(&effect))
    return context.log(e->level == SupReport::Level::error ? LogLevel::error : LogLevel::notice,
                       e->text);
}

void ManagerProcess::start_failed(ProcessContext& context, const MgrFailing& child) {
  report_failure(*parts_.settings.host, parts_.faults, {sup_->name, child.id}, child.reason,
                 child.delay);

  const auto failing = sup_->manager->starts().failing_start(child.id);
  const SharedSpec spec = sup_->manager->names().spec_of(child.id);
  // A start that has failed on a fallback is only tried again.
  if (!failing || !failing->exceeds_intensity || !spec ||
      !sup_->manager->fallbacks().reason_to_decline(*spec).is_nil())
    return;
  in_local(context, [spec, reason = child.reason](LocalSup& local, ProcessContext& own) {
    local.send_back(own, *spec, reason);
  });
}

void ManagerProcess::pinned(const MgrPinned& child) {
  const Term key = tuple(atom("pinned"), sup_->name, child.id);
  if (!child.place) return parts_.settings.host->unkeep(key);
  if (child.only_on.is_atom()) return parts_.settings.host->keep(key, child.only_on);
  const auto* const bytes = reinterpret_cast<const char*>(child.place->data());
  parts_.settings.host->keep(key, Term::binary({bytes, child.place->size()}));
}

void ManagerProcess::start(ProcessContext& context, std::vector<MgrStart> starts) {
  in_local(context, [starts = std::move(starts)](LocalSup& local, ProcessContext& ctx) {
    local.start_children(ctx, starts);
  });
}

void ManagerProcess::stop(ProcessContext& context, const Term& id) {
  in_local(context, [id](LocalSup& local, ProcessContext& own) {
    const SupParts& parts = local.parts();
    parts.calls.remove(own, id, [&parts, id](ProcessContext& in, const Term&) {
      parts.end_holding(id);
      parts.sup.tell_manager(in, [id](auto& manager, Instant now) { manager.stopped(id, now); });
    });
  });
}

}  // namespace supervisorring
