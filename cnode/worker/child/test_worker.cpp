#include <algorithm>
#include <stdexcept>

#include "supervisorring/external_format.h"
#include "supervisorring/testing.h"
#include "worker/child/child_strand.h"
#include "worker/child/test_server.h"
#include "worker/server/message_rows.h"
#include "worker/threads/inline_worker_pool.h"

namespace supervisorring {

struct TestWorkerBase::Impl {
  struct Due {
    detail::AnyDuration at;
    std::uint64_t number;
    Term saved = {};  // the operation that has scheduled a durable timer
  };

  Impl(GenServerFactory factory, const Term& given, const AsServer* as_server = nullptr)
      : worker{std::make_shared<const GenServerFactory>(std::move(factory)),
               {},
               atom("test"),
               given,
               {}},
        home(std::make_shared<StrandHome>(pool)) {
    home->node = atom("test@localhost");
    home->clock = [this] {
      return Time{Instant(detail::saturated(now)),
                  std::chrono::floor<std::chrono::microseconds>(began + now)};
    };
    if (as_server != nullptr) {
      child = {as_server->supervisor, as_server->id};
      const Term record = server.emplace().restore(*as_server);
      strand = new_strand(true);
      push_urgent(*strand, ChildEvent::Kind::release, record);
      return;
    }
    home->on_post = [this](const Term& operation) { posted.push_back(operation); };
    strand = new_strand(false);
  }
  ~Impl() {
    strand->kill();
    pool.run();
    std::lock_guard lock(home->mutex);
    home->over = true;
  }

  std::shared_ptr<ChildStrand> new_strand(bool held) {
    const Term pid = Term::pid(home->node, ++last_pid, 0, 1);
    auto made = std::make_shared<ChildStrand>(
        home, worker, ChildStrand::Identity{pid, 1, held, false, child, server.has_value()});
    made->begin();
    run(*made);
    return made;
  }
  void push(ChildEvent::Kind kind, std::uint64_t number, const Term& term) {
    if (server && kind == ChildEvent::Kind::message) server->deliver(*strand, term);
    else strand->push({kind, 0, number, term});
    run(*strand);
  }
  void push_urgent(ChildStrand& to, ChildEvent::Kind kind, const Term& term) {
    to.push_urgent({kind, 0, 0, term});
    run(to);
  }
  // Until nothing is left to do.
  void run(ChildStrand& which) {
    for (home->hand_on_done(); pool.run(); home->hand_on_done())
      for (ChildAction& action : which.take_actions()) {
        if (server && server->perform(which, action)) collect_from_server();
        else perform(action);
      }
    for (const Term& operation : std::exchange(posted, {}))
      if (!ended || ended->is_atom("normal")) apply(operation);
  }
  void apply(const Term& operation);
  void collect_from_server();
  bool fire_server_timer(detail::AnyDuration until);
  void fire_saved(Due);
  detail::AnyDuration from_now(std::chrono::milliseconds delay) const {
    return now + std::max(delay, std::chrono::milliseconds(0));
  }
  void perform(ChildAction& action);

  InlineWorkerPool pool;
  Worker worker;
  std::shared_ptr<StrandHome> home;
  std::shared_ptr<ChildStrand> strand;
  std::uint32_t last_pid = 0;
  detail::AnyDuration now{};
  const std::chrono::milliseconds began = std::chrono::floor<std::chrono::milliseconds>(
      std::chrono::system_clock::now().time_since_epoch());
  std::vector<Term> posted;
  std::vector<Due> timers;
  Term firing;  // the operation of the durable timer whose handler runs
  std::int64_t last_call = 0;
  bool calling = false;
  bool is_moving = false;
  std::optional<Term> reply;  // of the last call
  std::optional<Term> ended;
  Term state;  // {State} or [], of a move
  std::vector<Message> sent;
  std::vector<Request> asked;
  std::vector<std::string> logged;
  SupervisedChild child;
  std::optional<TestServer> server;
  std::vector<Message> failed;
};

void TestWorkerBase::Impl::apply(const Term& operation) {
  if (operation[0].is_atom("postpone")) {
    if (firing.is_nil()) return;
    std::erase_if(timers, [&](const Due& due) { return due.saved == firing; });
    const std::chrono::milliseconds delay(std::max<std::int64_t>(operation[1].to_int64(), 1));
    return timers.push_back({from_now(delay), 0, firing});
  }
  const Term& lane = operation[1];
  if (kind_of_queue(lane) == RowKind::message)
    return sent.push_back(
        {lane[1], decode_whole(MessageBody::from(operation[3]).bytes.bytes()).value()});
  const auto old = std::ranges::find_if(
      timers, [&](const Due& due) { return !due.saved.is_nil() && due.saved[1] == lane; });
  if (old != timers.end()) {
    // An activation leaves a timer its time, as MessageTable::ensure() does.
    if (is_moving && operation[0].is_atom("set") &&
        TimerBody::from(operation[3]).every_ms == TimerBody::from(old->saved[3]).every_ms)
      return void(old->saved = operation);
    timers.erase(old);
  }
  if (operation[0].is_atom("clear")) return;
  const std::chrono::milliseconds at(operation[2].to_int64());
  timers.push_back(
      {from_now(at - began - std::chrono::ceil<std::chrono::milliseconds>(now)), 0, operation});
}

void TestWorkerBase::Impl::fire_saved(Due due) {
  const auto timer = TimerBody::from(due.saved[3]);
  firing = due.saved;
  due.at = from_now(std::chrono::milliseconds(timer.every_ms));
  if (timer.every_ms > 0 && !ended) timers.push_back(std::move(due));
  push(ChildEvent::Kind::message, 0, decode_whole(timer.bytes.bytes()).value());
  firing = {};
}

void TestWorkerBase::Impl::collect_from_server() {
  for (Message& told : server->take_told()) sent.push_back(std::move(told));
  for (const ServerLedger::Reply& each : server->take_replies()) {
    ChildAction answer{ChildAction::Kind::reply, each.from, each.result[1]};
    if (each.result[0].is_atom("ok")) perform(answer);
    else failed.push_back({each.from, each.result[1]});
  }
}

bool TestWorkerBase::Impl::fire_server_timer(detail::AnyDuration until) {
  const auto due = server && !ended ? server->next_timer() : std::nullopt;
  if (!due) return false;
  const detail::AnyDuration at = std::chrono::milliseconds(static_cast<std::int64_t>(*due)) - began;
  if (at > until) return false;
  now = std::max(now, at);
  server->fire_next_timer(*strand, wall_time(*strand));
  run(*strand);
  return true;
}

void TestWorkerBase::Impl::perform(ChildAction& action) {
  using Kind = ChildAction::Kind;
  switch (action.kind) {
    case Kind::reply:
      if (calling && action.to[1] == integer(last_call)) reply = action.term;
      else sent.push_back({action.to, action.term});
      return;
    case Kind::send:
    case Kind::cast: return sent.push_back({action.to, action.term});
    case Kind::call:
    case Kind::epoch:
    case Kind::join:
    case Kind::erpc: return asked.push_back({action.to, action.term, action.number});
    case Kind::start_timer:
      return timers.push_back({now + std::max(action.delay, Duration::zero()), action.number});
    case Kind::cancel_timer:
      std::erase_if(timers, [&](const Due& due) { return due.number == action.number; });
      return;
    case Kind::init_done:
      if (action.term.is_atom("ignore")) ended = action.term;
      return;
    case Kind::checkpoint:
      for (const Term& waits : action.term[1].elements()) {
        ChildAction now{Kind::reply, waits[0], waits[1]};
        perform(now);
      }
      if (action.number != 0) strand->push({ChildEvent::Kind::answer_ok, 0, action.number, {}});
      return;
    case Kind::end_stream:
      if (!action.term.is_nil()) sent.push_back({action.to, tuple(action.to, action.term)});
      return strand->forget_stream(action.to);
    case Kind::show_state: return sent.push_back({action.to, action.term});
    case Kind::frozen: state = action.term; return;
    case Kind::end:
      if (!ended) ended = action.term;
      return;
    case Kind::log: logged.emplace_back(action.term.bytes()); return;
    default: return;  // links and monitors have nobody here
  }
}

TestWorkerBase::TestWorkerBase(GenServerFactory make, const Term& argument)
    : impl_(std::make_unique<Impl>(std::move(make), argument)) {}
TestWorkerBase::TestWorkerBase(const AsServer& server, GenServerFactory make)
    : impl_(std::make_unique<Impl>(std::move(make), server.id, &server)) {}
TestWorkerBase::~TestWorkerBase() = default;

std::optional<Term> TestWorkerBase::call(const Term& request) {
  impl_->reply.reset();
  const Term from =
      tuple(Term::pid(atom("caller@localhost"), 1, 0, 1), integer(++impl_->last_call));
  impl_->calling = true;
  impl_->push(ChildEvent::Kind::message, 0, tuple(atom("$gen_call"), from, request));
  impl_->calling = false;
  return impl_->reply;
}

void TestWorkerBase::cast(const Term& request) { info(tuple(atom("$gen_cast"), request)); }
void TestWorkerBase::info(const Term& message) {
  impl_->push(ChildEvent::Kind::message, 0, message);
}

void TestWorkerBase::advance(detail::AnyDuration time) {
  impl_->run(*impl_->strand);
  const detail::AnyDuration until = impl_->now + time;
  if (impl_->server) impl_->server->retry_timers();
  for (;;) {
    const auto next = std::ranges::min_element(impl_->timers, {}, &Impl::Due::at);
    if (impl_->fire_server_timer(next == impl_->timers.end() ? until : std::min(until, next->at)))
      continue;
    if (next == impl_->timers.end() || next->at > until) break;
    const Impl::Due due = std::move(*next);
    impl_->timers.erase(next);
    impl_->now = due.at;
    if (due.saved.is_nil()) impl_->push(ChildEvent::Kind::timer_fired, due.number, {});
    else impl_->fire_saved(due);
  }
  impl_->now = until;
}

void TestWorkerBase::move() {
  const Term unfrozen = binary("");
  impl_->state = unfrozen;
  impl_->push_urgent(*impl_->strand, ChildEvent::Kind::freeze, {});
  if (impl_->ended) return;
  if (impl_->state == unfrozen) {
    impl_->push_urgent(*impl_->strand, ChildEvent::Kind::unfreeze, {});
    throw std::logic_error("a worker does not move while a handler is suspended");
  }
  if (impl_->state.is_binary()) {
    impl_->push_urgent(*impl_->strand, ChildEvent::Kind::unfreeze, {});
    throw std::length_error(std::string(impl_->state.bytes()));
  }
  const std::shared_ptr<ChildStrand> old = impl_->strand;
  std::erase_if(impl_->timers, [](const Impl::Due& due) { return due.saved.is_nil(); });
  if (impl_->server) impl_->state = impl_->server->hand_off(impl_->state);
  impl_->is_moving = true;
  impl_->strand = impl_->new_strand(true);
  impl_->push_urgent(*impl_->strand, ChildEvent::Kind::release, impl_->state);
  impl_->is_moving = false;
  const std::optional<Term> ended = impl_->ended;
  impl_->push_urgent(*old, ChildEvent::Kind::stop, atom("shutdown"));
  impl_->ended = ended;
}

void TestWorkerBase::stop(const Term& reason) {
  impl_->push_urgent(*impl_->strand, ChildEvent::Kind::stop, reason);
}

const std::optional<Term>& TestWorkerBase::ended() const { return impl_->ended; }
std::vector<TestWorkerBase::Message> TestWorkerBase::sent() {
  return std::exchange(impl_->sent, {});
}
std::vector<TestWorkerBase::Request> TestWorkerBase::asked() {
  return std::exchange(impl_->asked, {});
}

std::vector<std::string> TestWorkerBase::logged() { return std::exchange(impl_->logged, {}); }
std::vector<TestWorkerBase::Message> TestWorkerBase::failed() {
  return std::exchange(impl_->failed, {});
}
std::optional<Term> TestWorkerBase::saved() const {
  return impl_->server ? impl_->server->saved() : std::nullopt;
}

void TestWorkerBase::answer(const Request& request, const Answer& answer) {
  impl_->push(answer.ok ? ChildEvent::Kind::answer_ok : ChildEvent::Kind::answer_error,
              request.number, answer.value);
}

}  // namespace supervisorring
