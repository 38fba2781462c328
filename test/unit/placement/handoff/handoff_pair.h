// Both halves of a handoff, wired together. Member a holds the child, and b is to get it.
#pragma once

#include <deque>

#include "otp/util/shared_function.h"
#include "placement/handoff/source.h"
#include "placement/handoff/target.h"
#include "term_test_kit.h"

namespace supervisorring::handoff {

using std::chrono::seconds;
using test::T;

inline const Term kHolder = atom("a"), kNext = atom("b"), kId = atom("child");
inline constexpr Order kOrders[] = {Order::start_first, Order::pause_first, Order::stop_first};
inline constexpr const char* kStepNames[] = {"offer",   "commit", "open",    "abort",
                                             "piece",   "vacant", "started", "running",
                                             "refused", "taken",  "next"};
inline constexpr const char* kVerbNames[] = {
    "Pause",  "Transfer", "Stop",      "Resume",       "Retire",    "Start",      "Adopt",
    "Absorb", "Discard",  "Passivate", "AwaitReplies", "ReadPiece", "WritePiece", "Inspect"};

struct FakeSavedStates : SavedStates {
  Standing standing(const Term&) const override { return stands; }
  Revision revision(const Term&) const override { return Revision{writes}; }
  Term lineage(const Term&) const override { return named; }
  Term named = atom("lineage");
  Standing stands = Standing::unsaved;
  std::uint64_t writes = 0;
};

// Effects take place one at a time. The trace has messages in lower case, and commands with their
// member. Only the instances of kId are modelled.
class HandoffPair {
 public:
  struct Member {
    explicit Member(const Term& own) : name(own), source(own, Number{100}, effects) {}
    const Term name;
    Effects effects;
    Source source;
    Target target{effects};
    Term pid, candidate;
    Term state;  // of the instance
    bool paused = false, alive = true;
    History history;
    StatePieces sealed, arrived;
  };

  HandoffPair() {
    a.source.set_saved_states(&saved);
    b.target.set_saved_states(&saved_at_b);
    run_at(a, 7);
  }
  void run_at(Member& m, int state) {
    m.pid = new_pid(m);
    m.state = integer(state);
  }
  Plan plan(Order order = Order::start_first) {
    return {kId, atom("spec"), {a.pid, a.pid, native}, kNext, order};
  }
  void begin(Order order = Order::start_first) { a.source.begin(plan(order), now); }

  // Returns false if nothing is left to do, or if `until` is next.
  bool step(std::string_view until = "") {
    collect(a);
    collect(b);
    if (queue_.empty() || name_of(queue_.front()) == until) return false;
    const Event event = std::move(queue_.front());
    queue_.pop_front();
    if (!event.at->alive) return true;
    trace_ += " " + name_of(event);
    if (const auto* send = std::get_if<Send>(&event.effect)) deliver(*event.at, *send);
    else execute(*event.at, std::get<Command>(event.effect), name_of(event) == failing);
    return true;
  }
  std::string run(std::string_view until = "") {
    while (step(until)) {}
    return trace_.empty() ? "" : std::exchange(trace_, "").substr(1);
  }
  void lose_messages() {
    collect(a);
    collect(b);
    std::erase_if(queue_, [](const Event& event) {
      const auto* const send = std::get_if<Send>(&event.effect);
      return send && send->node != event.at->name;
    });
  }
  void disconnect() {
    lose_messages();
    a.source.interrupted(kNext, now);
    b.target.interrupted(kHolder);
    lose_messages();
  }
  std::string outcome() {
    const auto outcomes = a.source.take_outcomes();
    return outcomes.size() == 1 ? outcomes[0].failure.value_or("ok")
                                : std::to_string(outcomes.size()) + " outcomes";
  }
  // Returns the instances with their states, and whatever is left of the handoff.
  std::string where() {
    std::string text;
    for (const Member* m : {&a, &b}) {
      if (!m->alive) continue;
      if (m->pid.is_pid()) text += " " + to_text(m->name) + "=" + to_text(m->state);
      if (m->pid.is_pid() && m->paused) text += " paused";
      if (m->candidate.is_pid()) text += " candidate";
      if (m->source.size() + m->target.size() > 0) text += " unfinished";
    }
    if (record && a.alive) text += " recorded";
    return text.empty() ? "nowhere" : text.substr(1);
  }

  Instant now{seconds(100)};
  FakeSavedStates saved, saved_at_b;
  Member a{kHolder}, b{kNext};
  bool native = true;  // false: migrate carries the state, and not the commit
  bool changes_language = false;
  bool has_callback = true;  // migrate or conflict
  bool idle = true;          // Passivate succeeds
  bool owes_replies = false;
  bool start_hangs = false;
  int disturbed = 0;                // so many transfers are
  std::string failing;              // this command fails, at every attempt
  bool falls_back = false;          // migrate runs in place of conflict
  Longer longer = Longer::unknown;  // in the last transfer
  Term objection, last_lineage, dropped_lineage;
  std::optional<Term> record;
  std::vector<std::string> dropped;

 private:
  struct Event {
    Member* at;
    Effect effect;
  };
  static std::string name_of(const Event& event) {
    if (const auto* send = std::get_if<Send>(&event.effect))
      return kStepNames[send->message.step.index()];
    return to_text(event.at->name) + ":" + kVerbNames[std::get<Command>(event.effect).verb.index()];
  }
  Term new_pid(const Member& m) { return Term::pid(m.name, ++last_pid_, 0, 1); }

  void collect(Member& m) {
    for (Effect& effect : std::exchange(m.effects, {})) {
      if (const auto* kept = std::get_if<Record>(&effect)) record = kept->value;
      else if (const auto* lost = std::get_if<Dropped>(&effect)) {
        dropped.push_back(lost->cause);
        dropped_lineage = lost->lineage;
      } else queue_.push_back({&m, std::move(effect)});
    }
  }
  void deliver(Member& from, const Send& send) {
    Member& to = send.node == kHolder ? a : b;
    if (!to.alive) return;
    const Message message = &to == &from ? send.message : read_message(to_term(send.message));
    const Step& step = message.step;
    if (const auto* commit = std::get_if<Commit>(&step)) {
      last_lineage = commit->lineage;
      return to.target.commit(from.name, message, &to == &b ? objection : Term(), to.pid);
    }
    if (step.index() >= Step(Vacant{}).index()) return to.source.received(from.name, message, now);
    to.target.received(from.name, message);
    for (const Target::Offered& offered : to.target.take_offers())
      if (to.pid.is_pid() && &to != &from) to.target.merge(offered, to.pid);
      else to.target.accept(offered);
  }
  void execute(Member& m, const Command& command, bool fails) {
    const auto done =
        fails ? Done{.error = "broken"}
              : std::visit([&](const auto& verb) { return run(m, verb); }, command.verb);
    if (done && command.ticket.side == Side::source) m.source.done(command.ticket, *done, now);
    else if (done) m.target.done(command.ticket, *done);
  }

  std::optional<Done> run(Member& m, const Pause& pause) {
    m.paused = true;
    return Done{.instance = {pause.pid, pause.pid, native},
                .idle = true,
                .owes_replies = owes_replies,
                .history = m.history};
  }
  std::optional<Done> run(Member&, const AwaitReplies&) { return Done{}; }
  std::optional<Done> run(Member&, const Inspect&) { return Done{.carries_nothing = true}; }
  std::optional<Done> run(Member& m, const Passivate&) {
    if (idle) m.pid = Term();
    return Done{.idle = idle};
  }
  std::optional<Done> run(Member& m, const Transfer& transfer) {
    EXPECT_TRUE(m.paused) << "the state is read while the instance serves requests";
    longer = transfer.longer;
    if (native) return Done{.state = seal(m)};
    if (has_callback && !transfer.from_shadow) migrated_ = m.state;
    if (falls_back) return Done{.callback = Callback::migrate};
    return Done{.callback = has_callback ? transfer.callback : Callback::none,
                .disturbed = disturbed-- > 0};
  }
  std::optional<Done> run(Member& m, const Stop&) {
    m.pid = Term();
    return Done{.state = native ? seal(m) : Term()};
  }
  std::optional<Done> run(Member& m, const Resume&) {
    m.paused = false;
    return std::nullopt;
  }
  std::optional<Done> run(Member& m, const Retire& retire) {
    if (m.pid == retire.instance.pid) m.pid = Term();
    return Done{};
  }
  std::optional<Done> run(Member& m, const Start& start) {
    m.candidate = new_pid(m);
    if (start_hangs) return std::nullopt;
    return Done{.instance = {m.candidate, m.candidate, native != changes_language},
                .is_held = start.offer.holder.is_pid() && !changes_language};
  }
  std::optional<Done> run(Member& m, const Adopt& adopt) {
    m.pid = std::exchange(m.candidate, Term());
    if (adopt.state.is_atom(kInPieces)) m.state = m.arrived.take_state();
    else m.state = adopt.state.is_nil() ? migrated_ : adopt.state[0];
    m.paused = true;
    return Done{};
  }
  std::optional<Done> run(Member& m, const Absorb& absorb) {
    if (!has_callback) return Done{};
    if (!absorb.state.is_nil()) m.state = integer(m.state.to_int64() + absorb.state[0].to_int64());
    return Done{.callback = Callback::conflict};
  }
  std::optional<Done> run(Member& m, const ReadPiece& read) {
    return Done{.piece = m.sealed.piece_at(read.offset)};
  }
  std::optional<Done> run(Member& m, const WritePiece& write) {
    m.arrived.add(write.piece.offset, write.piece.total, write.piece.bytes.bytes());
    return Done{};
  }
  static Term seal(Member& m) {
    m.sealed = StatePieces(external_form(m.state));
    if (m.sealed.size() <= kLargestWholeState) return tuple(m.state);
    return tuple(atom(kInPieces), Term::unsigned_integer(m.sealed.size()));
  }
  std::optional<Done> run(Member& m, const Discard&) {
    m.candidate = Term();
    return std::nullopt;
  }

  std::deque<Event> queue_;
  std::string trace_;
  Term migrated_ = integer(0);
  std::uint32_t last_pid_ = 0;
};

class Handoffs : public testing::Test, public HandoffPair {};

// Calls `test` for each order, and after each number of its effects.
inline void at_each_step(const SharedFunction<void(HandoffPair&)>& test) {
  for (const Order order : kOrders)
    for (int steps = 0, last = 0; steps == last; ++steps) {
      HandoffPair pair;
      pair.begin(order);
      for (int i = 0; i < steps; ++i) pair.step();
      SCOPED_TRACE("order " + std::to_string(static_cast<int>(order)) + ", after " +
                   std::to_string(steps) + " steps: " + pair.a.source.doing(kId));
      if (pair.a.source.size() + pair.b.target.size() > 0) ++last;
      test(pair);
    }
}

}  // namespace supervisorring::handoff
