#include <algorithm>
#include <stdexcept>

#include "otp/util/overloaded.h"
#include "supervisorring/external_format.h"
#include "supervisorring/testing.h"
#include "worker/child/child_strand.h"
#include "worker/server/message_rows.h"
#include "worker/server/test_server.h"
#include "worker/threads/inline_worker_pool.h"

namespace supervisorring {

struct TestWorkerBase::Impl {
  struct Due {
    detail::AnyDuration at;
    RequestId id;
    std::optional<table::Set> saved = {};  // the operation that has scheduled a durable timer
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
      const std::optional<Term> record = server.emplace().restore(*as_server);
      strand = new_strand(true);
      push_urgent(*strand, child_event::Release{record});
      return;
    }
    home->on_post = [this](const StrandHome::Post& operation) { posted.push_back(operation); };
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
  void deliver(Term message) {
    if (server) server->deliver(*strand, message);
    else strand->offer(message);
    run(*strand);
  }
  void push(ChildEvent event) {
    strand->push(std::move(event));
    run(*strand);
  }
  void push_urgent(ChildStrand& to, ChildEvent event) {
    to.push_urgent(std::move(event));
    run(to);
  }
  // Until nothing is left to do.
  void run(ChildStrand& which) {
    for (home->hand_on_done(); pool.run(); home->hand_on_done())
      for (ChildAction& action : which.mailbox().take_actions()) {
        if (server && server->perform(which, action)) collect_from_server();
        else perform(action);
      }
    for (const StrandHome::Post& operation : std::exchange(posted, {}))
      if (!ended || ended->is_atom("normal")) apply(operation);
  }
  template <class... Posts>
  void apply(const std::variant<Posts...>& any) {
    std::visit([this](const auto& each) { this->apply(each); }, any);
  }
  void apply(std::chrono::milliseconds postponement);
  void apply(const table::Append& message);
  void apply(const table::Set& timer);
  void apply(const table::Clear& timer);
  void collect_from_server();
  bool fire_server_timer(detail::AnyDuration until);
  void fire_saved(Due);
  detail::AnyDuration from_now(std::chrono::milliseconds delay) const {
    return now + std::max(delay, std::chrono::milliseconds(0));
  }
  void perform(const ChildAction&);
  void take_reply(const child_action::Reply&);

  InlineWorkerPool pool;
  Worker worker;
  std::shared_ptr<StrandHome> home;
  std::shared_ptr<ChildStrand> strand;
  std::uint32_t last_pid = 0;
  detail::AnyDuration now{};
  const std::chrono::milliseconds began = std::chrono::floor<std::chrono::milliseconds>(
      std::chrono::system_clock::now().time_since_epoch());
  std::vector<StrandHome::Post> posted;
  std::vector<Due> timers;
  std::optional<table::Set> firing;  // the operation of the durable timer whose handler runs
  std::int64_t last_call = 0;
  bool calling = false;
  bool is_moving = false;
  std::optional<Term> reply;  // of the last call
  std::optional<Term> ended;
  std::optional<Result<std::optional<Term>>> frozen;  // the state for a move, once it is taken
  std::vector<Message> sent;
  std::vector<Request> asked;
  std::vector<std::string> logged;
  SupervisedChild child;
  std::optional<TestServer> server;
  std::vector<Message> failed;
};

void TestWorkerBase::Impl::apply(std::chrono::milliseconds postponement) {
  if (!firing) return;
  std::erase_if(timers, [&](const Due& due) { return due.saved == firing; });
  const auto delay = std::max(postponement, std::chrono::milliseconds(1));
  timers.push_back({from_now(delay), RequestId::none, firing});
}

void TestWorkerBase::Impl::apply(const table::Append& message) {
  const Term bytes = MessageBody::from(message.body).bytes;
  sent.push_back({message.queue.target(), decode_whole(bytes.bytes()).value()});
}

void TestWorkerBase::Impl::apply(const table::Set& timer) {
  const auto old = std::ranges::find_if(
      timers, [&](const Due& due) { return due.saved && due.saved->queue == timer.queue; });
  if (old != timers.end()) {
    // An activation leaves a timer its time, as MessageTable::ensure() does.
    if (is_moving &&
        TimerBody::from(timer.body).every_ms == TimerBody::from(old->saved->body).every_ms) {
      old->saved = timer;
      return;
    }
    timers.erase(old);
  }

  const std::chrono::milliseconds at = timer.due - WallMs{};
  timers.push_back({from_now(at - began - std::chrono::ceil<std::chrono::milliseconds>(now)),
                    RequestId::none, timer});
}

void TestWorkerBase::Impl::apply(const table::Clear& timer) {
  const auto old = std::ranges::find_if(
      timers, [&](const Due& due) { return due.saved && due.saved->queue == timer.queue; });
  if (old != timers.end()) timers.erase(old);
}

void TestWorkerBase::Impl::fire_saved(Due due) {
  const auto timer = TimerBody::from(due.saved->body);
  firing = due.saved;
  due.at = from_now(std::chrono::milliseconds(timer.every_ms));
  if (timer.every_ms > 0 && !ended) timers.push_back(std::move(due));
  deliver(decode_whole(timer.bytes.bytes()).value());
  firing = {};
}

void TestWorkerBase::Impl::collect_from_server() {
  for (Message& told : server->take_told()) sent.push_back(std::move(told));
  for (const ServerLedger::Reply& each : server->take_replies()) {
    if (each.result[0].is_atom("ok")) take_reply({each.from, each.result[1]});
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

void TestWorkerBase::Impl::take_reply(const child_action::Reply& given) {
  if (calling && given.from[1] == integer(last_call)) reply = given.value;
  else sent.push_back({given.from, given.value});
}

void TestWorkerBase::Impl::perform(const ChildAction& any) {
  namespace action = child_action;
  const auto ask = [this](const Term& to, const Term& what, RequestId request) {
    asked.push_back({to, what, static_cast<std::uint64_t>(request)});
  };
  const auto send = [this](const Term& to, const Term& what) { sent.push_back({to, what}); };
  const Overloaded cases{
      [&](const action::Reply& a) { take_reply(a); },
      [&](const action::Send& a) { send(a.to, a.message); },
      [&](const action::Cast& a) { send(a.to, a.message); },
      [&](const action::CastChild& a) { send(tuple(a.supervisor, a.id), a.request); },
      [&](const action::Publish& a) { send(a.topic, a.message); },
      [&](const action::Call& a) { ask(a.to, a.message, a.request); },
      [&](const action::Erpc& a) { ask(a.node, a.mfa, a.request); },
      [&](const action::ClaimEpoch& a) { ask({}, atom("epoch"), a.request); },
      [&](const action::Join& a) { ask({}, a.membership, a.request); },
      [&](const action::StartTimer& a) {
        timers.push_back({now + std::max(a.delay, Duration::zero()), a.timer});
      },
      [&](const action::CancelTimer& a) {
        std::erase_if(timers, [&](const Due& due) { return due.id == a.timer; });
      },
      [&](const action::InitDone& a) {
        if (a.result == action::InitDone::Result::ignore) ended = atom("ignore");
      },
      [&](const action::Checkpoint& a) {
        for (const action::Reply& waiting : a.replies) take_reply(waiting);
        if (a.request != RequestId::none) strand->push(child_event::Succeeded{a.request});
      },
      [&](const action::EndStream& a) {
        if (a.last_event) send(a.alias, tuple(a.alias, *a.last_event));
        strand->streams().forget(a.alias);
      },
      [&](const action::ShowState& a) { send(a.from, a.state); },
      [&](const action::Frozen& a) { frozen.emplace(a.state); },
      [&](const action::ServerFrozen& a) {
        frozen.emplace(std::optional(server->hand_off(a.contents)));
      },
      [&](const action::StateTooLarge& a) { frozen.emplace(Error{a.why}); },
      [&](const action::End& a) { ended = ended.value_or(a.reason); },
      [&](const action::Log& a) { logged.push_back(a.text); },
      // Links and monitors have nobody here.
      [](const auto&) {}};
  std::visit(cases, any);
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
  impl_->deliver(tuple(atom("$gen_call"), from, request));
  impl_->calling = false;
  return impl_->reply;
}

void TestWorkerBase::cast(const Term& request) { info(tuple(atom("$gen_cast"), request)); }
void TestWorkerBase::info(const Term& message) { impl_->deliver(message); }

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
    if (!due.saved) impl_->push(child_event::TimerFired{due.id});
    else impl_->fire_saved(due);
  }
  impl_->now = until;
}

void TestWorkerBase::move() {
  impl_->push_urgent(*impl_->strand, child_event::Freeze{});
  const auto frozen = std::exchange(impl_->frozen, std::nullopt);
  if (impl_->ended) return;
  if (!frozen || !*frozen) impl_->push_urgent(*impl_->strand, child_event::Unfreeze{});
  if (!frozen) throw std::logic_error("a worker does not move while a handler is suspended");
  if (!*frozen) throw std::length_error(frozen->error());
  const std::shared_ptr<ChildStrand> old = impl_->strand;
  std::erase_if(impl_->timers, [](const Impl::Due& due) { return !due.saved; });
  impl_->is_moving = true;
  impl_->strand = impl_->new_strand(true);
  impl_->push_urgent(*impl_->strand, child_event::Release{**frozen});
  impl_->is_moving = false;
  const std::optional<Term> ended = impl_->ended;
  impl_->push_urgent(*old, child_event::Stop{atom("shutdown")});
  impl_->ended = ended;
}

void TestWorkerBase::stop(const Term& reason) {
  impl_->push_urgent(*impl_->strand, child_event::Stop{reason});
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

std::vector<SavedRow> TestWorkerBase::saved_rows() const {
  return impl_->server ? impl_->server->saved_rows() : std::vector<SavedRow>();
}

void TestWorkerBase::answer(const Request& request, const Answer& answer) {
  impl_->push(child_event::answer(RequestId{request.number}, answer.ok, answer.value));
}

}  // namespace supervisorring
