#include "cluster/member/nano_ring.h"

#include <algorithm>
#include <deque>
#include <iterator>
#include <utility>

#include "otp/node/post_box.h"
#include "otp/util/overloaded.h"

namespace supervisorring {

namespace {

const char* const kTimeout = "$nano_ring_timeout";

LogLevel level_of(membership::Level level) {
  switch (level) {
    case membership::Level::info: return LogLevel::info;
    case membership::Level::notice: return LogLevel::notice;
    case membership::Level::warning: return LogLevel::warning;
    case membership::Level::error: return LogLevel::error;
  }
  return LogLevel::error;
}

// The second byte of term_to_binary(a) is the atom's tag, which depends on the version of OTP.
std::optional<HashFormat> format_of(const CallResult& answer) {
  if (!answer.ok || !answer.value.is_binary() || answer.value.bytes().size() < 2)
    return std::nullopt;
  switch (answer.value.bytes()[1]) {
    case 100: return HashFormat::minor_version_1;
    case 119: return HashFormat::minor_version_2;
    default: return std::nullopt;
  }
}

}  // namespace

// ---- the process ----------------------------------------------------------------------------

class NanoRingProcess;

struct NanoRing::Shared {
  MembershipConfig config;
  RingView& view;
  NanoRingHooks hooks;
  PostBox box;                         // work for the process, from others on the node
  std::unique_ptr<Membership> core;    // null before the process has started
  NanoRingProcess* process = nullptr;  // the same
  std::optional<LeaveCause> leaves = {};
};

class NanoRingProcess : public Process {
 public:
  explicit NanoRingProcess(std::shared_ptr<NanoRing::Shared> shared) : shared_(std::move(shared)) {}

  void started(ProcessContext&) override;
  bool sends_alone() const override { return true; }
  void handle_message(ProcessContext&, const Term& message) override;
  void ended(ProcessContext&, const Term& reason) override;

  void leave(ProcessContext&, LeaveCause);
  // Gives the core an input, performs its effects and sets the timer.
  void input(ProcessContext&, const SharedFunction<void(Membership&, Time)>&);

 private:
  void perform(ProcessContext&, membership::Effect&);
  void ask_set(ProcessContext&, const membership::AskSet&);
  void ask_format(ProcessContext&, const membership::AskFormat&);
  void ask_may_join(ProcessContext&, membership::AskMayJoin&);
  void publish(ProcessContext&, const RingState&);
  void halt_after_leave(ProcessContext&);
  void set_timer(ProcessContext&);
  void tell_sets(ProcessContext&);
  void warn_of_shared_points(ProcessContext&);

  std::shared_ptr<NanoRing::Shared> shared_;
  ProcessContext* context_ = nullptr;  // while in input(): where the core's references come from
  Term timer_;
  std::optional<Instant> timer_at_;
  // The versions of both sets that hooks.sets_changed was told last.
  std::optional<std::pair<std::uint64_t, std::uint64_t>> told_;
  bool published_ = false;  // the view has changed since
  Membership::Phase told_phase_ = Membership::Phase::asking;
  std::deque<membership::Effect> pending_;
  bool performing_ = false;
  bool removed_ = false;
  bool tell_removed_ = false;                         // when all effects are performed
  std::vector<std::pair<Term, Term>> shared_points_;  // what has been warned of
};

void NanoRingProcess::started(ProcessContext& context) {
  MembershipConfig config = shared_->config;
  config.seed = context.random();
  shared_->core = std::make_unique<Membership>(std::move(config), context.self(),
                                               [this] { return context_->make_ref(); });
  shared_->box.open(context.self());
  context.monitor_nodes();
  input(context, [](Membership& core, Time now) { core.start(now); });
}

void NanoRingProcess::handle_message(ProcessContext& context, const Term& message) {
  if (shared_->box.handle(context, message)) return;
  if (message.is_atom(kTimeout)) {
    timer_at_.reset();
    if (shared_->config.forget_after && shared_->hooks.all_ours)
      shared_->core->all_are_ours(shared_->hooks.all_ours());
    input(context, [](Membership& core, Time now) { core.timeout(now); });
  } else if (message.is_tagged("nodeup", 2)) {
    input(context, [&](Membership& core, Time now) { core.node_up(message[1], now); });
  } else if (message.is_tagged("nodedown", 2)) {
    input(context, [&](Membership& core, Time now) { core.node_down(message[1], now); });
  } else {
    input(context, [&](Membership& core, Time now) { core.handle_message(message, now); });
  }
}

void NanoRingProcess::ended(ProcessContext&, const Term&) { shared_->box.close(); }

void NanoRingProcess::leave(ProcessContext& context, LeaveCause cause) {
  if (shared_->leaves) return;
  shared_->leaves = cause;

  const Membership::Forget forget{cause == LeaveCause::forget};
  input(context, [&](Membership& core, Time now) { core.begin_leave(forget, now); });
  auto finish = [this](ProcessContext& later) {
    input(later, [](Membership& core, Time now) { core.finish_leave(now); });
  };
  if (shared_->hooks.prepare_leave) return shared_->hooks.prepare_leave(context, std::move(finish));
  finish(context);
}

// An effect may call this again, for example when a hook answers at once. The new effects then
// follow those that are being performed.
void NanoRingProcess::input(ProcessContext& context,
                            const SharedFunction<void(Membership&, Time)>& what) {
  ProcessContext* const outer = std::exchange(context_, &context);
  what(*shared_->core, context.time());
  context_ = outer;
  for (auto& effect : shared_->core->take_effects()) pending_.push_back(std::move(effect));
  if (performing_) return;
  performing_ = true;
  while (!pending_.empty()) {
    membership::Effect effect = std::move(pending_.front());
    pending_.pop_front();
    perform(context, effect);
  }
  performing_ = false;
  set_timer(context);
  if (shared_->hooks.sets_changed) tell_sets(context);
  if (!std::exchange(tell_removed_, false)) return;
  if (shared_->hooks.removed) return shared_->hooks.removed(context);
  leave(context, LeaveCause::forget);
}

void NanoRingProcess::tell_sets(ProcessContext& context) {
  const Membership& core = *shared_->core;
  const std::pair versions{core.node_set().version(), core.up_set().version()};
  if (!std::exchange(published_, false) && told_phase_ == core.phase() && told_ == versions) return;
  told_phase_ = core.phase();
  told_ = versions;
  shared_->hooks.sets_changed(context, core);
}

void NanoRingProcess::set_timer(ProcessContext& context) {
  const auto next = shared_->core->next_timeout();
  if (next == timer_at_) return;
  if (timer_at_) context.cancel_timer(timer_);
  timer_at_ = next;
  if (next)
    timer_ = context.send_after(std::max(*next - context.time().now, Duration(0)), context.self(),
                                atom(kTimeout));
}

// ---- effects --------------------------------------------------------------------------------

void NanoRingProcess::perform(ProcessContext& context, membership::Effect& effect) {
  const Overloaded cases{
      [&](membership::Send& it) { context.send(it.to, it.message); },
      [&](membership::Tell& it) { shared_->hooks.tell(context, it.node, it.body); },
      [&](membership::Reply& it) { context.reply(it.from, it.value); },
      [&](membership::Connect& it) { context.connect(it.node); },
      [&](membership::AskSet& it) { ask_set(context, it); },
      [&](membership::AskFormat& it) { ask_format(context, it); },
      [&](membership::AskMayJoin& it) { ask_may_join(context, it); },
      [&](membership::Persist& it) { context.persist(it.name, std::move(it.content)); },
      [&](membership::RemoveFile& it) { context.remove_file(it.name); },
      [&](membership::Publish& it) { publish(context, it.state); },
      [&](membership::Removed&) { removed_ = tell_removed_ = true; },
      [&](membership::Refused& it) {
        context.halt(to_int(ExitStatus::join_refused), "not joining: " + it.why);
      },
      [&](membership::Left&) { halt_after_leave(context); },
      [&](membership::Log& it) { context.log(level_of(it.level), std::move(it.text)); }};
  std::visit(cases, effect);
}

void NanoRingProcess::ask_set(ProcessContext& context, const membership::AskSet& effect) {
  const Term request = atom(effect.set == RingSet::nodes ? "get_all" : "get_up");
  context.call(
      nano_ring_at(effect.node), request, {kAskTimeout},
      [this, node = effect.node, set = effect.set](ProcessContext& later, CallResult answer) {
        const auto why = answer.value.is_atom("timeout") ? Membership::Unanswered::silent
                                                         : Membership::Unanswered::unreachable;
        input(later, [&](Membership& core, Time now) {
          answer.ok ? core.set_answered(node, set, answer.value, now)
                    : core.set_unanswered(node, set, why, now);
        });
      });
}

void NanoRingProcess::ask_format(ProcessContext& context, const membership::AskFormat& effect) {
  const bool offers = effect.offer.has_value();
  context.erpc(effect.node, atom(offers ? "supervisorring" : "erlang"),
               atom(offers ? "take_format" : "term_to_binary"),
               {offers ? integer(otp_of_hash_format(*effect.offer)) : atom("a")}, kAskTimeout,
               [this, node = effect.node](ProcessContext& later, CallResult answer) {
                 const bool children_run = shared_->hooks.children_run();
                 input(later, [&](Membership& core, Time now) {
                   core.format_answered(node, format_of(answer), children_run, now);
                 });
               });
}

void NanoRingProcess::ask_may_join(ProcessContext& context, membership::AskMayJoin& effect) {
  if (!shared_->hooks.may_join)
    return input(context, [](Membership& core, Time now) { core.guard_answered(true, now); });
  shared_->hooks.may_join(
      context, std::move(effect.members), [this](ProcessContext& later, Result<bool> may) {
        input(later, [&](Membership& core, Time now) { core.guard_answered(may, now); });
      });
}

void NanoRingProcess::publish(ProcessContext& context, const RingState& state) {
  const auto ring = shared_->view.ring();
  if (!shared_->view.update(state)) return;
  published_ = true;
  if (ring != shared_->view.ring()) warn_of_shared_points(context);
  if (shared_->hooks.ring_changed) shared_->hooks.ring_changed(context);
}

void NanoRingProcess::halt_after_leave(ProcessContext& context) {
  const auto end = shared_->hooks.left ? shared_->hooks.left() : std::nullopt;
  if (end) return context.halt(to_int(end->status), end->why);
  context.halt(to_int(removed_ ? ExitStatus::removed : ExitStatus::ok),
               removed_ ? "removed from the ring" : "left the ring");
}

void NanoRingProcess::warn_of_shared_points(ProcessContext& context) {
  auto pairs = shared_->view.ring()->members_that_share_a_point();
  for (const auto& pair : pairs) {
    if (std::ranges::contains(shared_points_, pair)) continue;
    context.log(LogLevel::warning, to_text(pair.first) + " and " + to_text(pair.second) +
                                       " have a point of the ring in common: members that run the "
                                       "Elixir library hang while both are up");
  }
  shared_points_ = std::move(pairs);
}

// ---- as the node's composer sees it ---------------------------------------------------------

NanoRing::NanoRing(MembershipConfig config, RingView& view, NanoRingHooks hooks)
    : shared_(std::make_shared<Shared>(
          Shared{std::move(config), view, std::move(hooks), {}, nullptr, nullptr})) {}

bool NanoRing::forgets() const { return shared_->leaves == LeaveCause::forget; }
bool NanoRing::has_failed() const { return shared_->leaves == LeaveCause::fault; }

const Membership* NanoRing::membership() const { return shared_->core.get(); }

void NanoRing::leave(ProcessContext& from, LeaveCause cause) {
  shared_->box.put(from, [shared = shared_, cause](ProcessContext& context) {
    shared->process->leave(context, cause);
  });
}

void NanoRing::forget_departed(ProcessContext& from, std::vector<Term> names) {
  input(from, [names = std::move(names)](Membership& core, Time now) {
    core.forget_departed(names, now);
  });
}

void NanoRing::ask_guard(ProcessContext& from) {
  input(from, [](Membership& core, Time now) { core.ask_guard(now); });
}

void NanoRing::found(ProcessContext& from) {
  input(from, [](Membership& core, Time now) { core.found(now); });
}

void NanoRing::looked_up(ProcessContext& from, std::vector<Term> members) {
  std::ranges::copy(shared_->config.join, std::back_inserter(members));
  input(from, [members = std::move(members)](Membership& core, Time now) {
    core.looked_up(members, now);
  });
}

void NanoRing::hint_format(ProcessContext& from, const CallResult& answer) {
  const auto format = format_of(answer);
  if (!format) return;
  shared_->box.put(from, [shared = shared_, format = *format](ProcessContext& context) {
    if (shared->hooks.children_run()) return;
    shared->process->input(context,
                           [format](Membership& core, Time now) { core.hint_format(format, now); });
  });
}

void NanoRing::input(ProcessContext& from, SharedFunction<void(Membership&, Time)> what) {
  shared_->box.put(from, [shared = shared_, what = std::move(what)](ProcessContext& context) {
    shared->process->input(context, what);
  });
}

Result<bool> NanoRing::on_hello(ProcessContext& from, const Term& node, const Term&) {
  input(from, [=](Membership& core, Time) { core.is_ours(node); });
  return true;
}

std::optional<Result<bool>> NanoRing::handle(ProcessContext& from, const Term& node,
                                             const Term& body) {
  if (body.is_tagged("news", 3)) {
    const auto news = parse_news(body, latest_at(from.time().wall));
    if (!news) return Error{news.error()};
    input(from, [=](Membership& core, Time now) { core.handle_news(node, *news, now); });
    return true;
  }
  if (body.is_tagged("departed", 2) && body[1].is_proper_list()) {
    forget_departed(from, {body[1].elements().begin(), body[1].elements().end()});
    return true;
  }
  if (body.is_tagged("digest", 4)) {
    const auto digest = parse_digest(body);
    if (!digest) return Error{digest.error()};
    input(from, [=](Membership& core, Time now) { core.handle_digest(node, *digest, now); });
    return true;
  }
  return std::nullopt;
}

void NanoRing::add_to(Node& node) {
  node.at_start([shared = shared_](ProcessContext& context) {
    SpawnOptions options;
    options.name = atom(kNanoRingName);
    options.of_the_node = true;
    auto process = std::make_unique<NanoRingProcess>(shared);
    shared->process = process.get();
    context.spawn(std::move(process), options);
  });
  const auto set = [this, &node](const char* name, bool up) {
    node.define_function(
        kNanoRingName, name, 0,
        [shared = shared_, up](ProcessContext&, std::vector<Term>, RpcDone done) {
          done((up ? shared->core->up_set() : shared->core->node_set()).to_term({}));
        });
  };
  set("all", false);
  set("up", true);
  // A caller hears that a minority removes nobody. The original's cast is refused by the process,
  // with a line in the log.
  const auto change = [this, &node](const char* name, bool removes, Term (*message)(const Term&)) {
    node.define_function(
        kNanoRingName, name, 1,
        [message, removes, shared = shared_](ProcessContext& context, std::vector<Term> arguments,
                                             RpcDone done) {
          const auto text = arguments[0].as_text();
          if (!text || text->size() > 255 || !is_member_name(Term::atom(*text)))
            return done(RpcError{atom("error"), atom("badarg")});
          const RingView& view = shared->view;
          if (removes && view.minority())
            return done(tuple(atom("error"), minority_term(view.nodes(), view.up())));
          context.send(atom(kNanoRingName), message(Term::atom(*text)));
          done(atom("ok"));
        },
        removes ? Callers::operators : Callers::all);
  };
  change("add_node", false, add_node_message);
  change("del_node", true, del_node_message);
  // Answers as term_to_binary(a), in the format that this member has then.
  node.define_function(
      "supervisorring", "take_format", 1,
      [shared = shared_](ProcessContext& from, std::vector<Term> arguments, RpcDone done) {
        const auto otp = arguments[0].as_int64();
        if (otp != 25 && otp != 26) return done(RpcError{atom("error"), atom("badarg")});
        const HashFormat format = hash_format_of_otp(static_cast<int>(*otp));
        shared->box.put(from, [=](ProcessContext& context) {
          const bool children_run = shared->hooks.children_run();
          shared->process->input(
              context, [=](Membership& core, Time) { core.take_format(format, children_run); });
          done(Term::binary(external_form(atom("a"), shared->core->format())));
        });
      });
  node.define_function(
      "erlang", "term_to_binary", 1,
      [shared = shared_](ProcessContext&, std::vector<Term> arguments, RpcDone done) {
        // Others must not learn a format that this node only assumes.
        if (shared->core->format_source() == FormatSource::none)
          return done(RpcError{atom("error"), atom("undef")});
        done(Term::binary(external_form(arguments[0], shared->core->format())));
      });
}

}  // namespace supervisorring
