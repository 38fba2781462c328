#include "worker/child/strand_start.h"

#include <algorithm>
#include <utility>

#include "supervisorring/actor_base.h"
#include "supervisorring/stored_form.h"
#include "worker/child/child_strand.h"
#include "worker/child/user_code.h"
#include "worker/server/server_layer.h"

namespace supervisorring {
namespace {

namespace action = child_action;

// It is a tenth of the default timeout of a call.
constexpr Duration kSlowSetup = std::chrono::milliseconds(500);

// A TestWorker has a ServerRunner, which calls activate(), only with AsServer.
void activate_in_test(const ChildStrand& strand) {
  if (!strand.home().on_post) return;
  if (auto* const activated = dynamic_cast<Activated*>(strand.object())) activated->activate();
}

}  // namespace

StrandState StrandStart::begin(ChildStrand& strand) {
  using Outcome = action::InitDone::Result;
  const auto failed = [&strand](Term reason) {
    strand.act(action::InitDone{Outcome::error, reason});
    strand.end(std::move(reason), ChildStrand::CallTerminate::no);
    return StrandState::ended;
  };

  try {
    const RunningChild::Callback running("init");
    GenServer::InitResult result = strand.make_object();
    if (auto* stop = std::get_if<GenServer::Stop>(&result)) return failed(std::move(stop->reason));
    if (std::holds_alternative<GenServer::Ignore>(result)) {
      strand.act(action::InitDone{Outcome::ignore});
      strand.end(atom("normal"), ChildStrand::CallTerminate::no);
      return StrandState::ended;
    }
    strand.runner().first_init_done();

    // A held child needs its state before setup() goes on, so its release waits instead.
    if (strand.starts_held()) {
      unanswered_ = Unanswered::init;
      const StrandState held = answer(strand, StrandState::held);
      if (strand.is_suspended()) suspended_since_ = strand.home().now();
      return held;
    }
    strand.runner().activate(std::nullopt);
    activate_in_test(strand);
    return answer_or_wait(strand, Unanswered::init);
  } catch (...) { return failed(reason_of_exception()); }
}

StrandState StrandStart::release(ChildStrand& strand, const child_event::Release& release,
                                 StrandState before) {
  const std::unique_ptr<Early> early = std::move(early_);
  is_tentative_ = release.kind == child_event::Release::Kind::tentative;
  const bool has_begun = early || before == StrandState::running;

  const auto& state = release.state;
  if (!has_begun || (state && !(early && has_started_with(strand, *early, *state)))) {
    if (early) start_again(strand);
    return load(strand, release);
  }

  if (early && early->checkpoint) strand.runner().save_now(*early->checkpoint);
  strand.act(action::StateTaken{});
  return StrandState::running;
}

StrandState StrandStart::load(ChildStrand& strand, const child_event::Release& release) {
  using Kind = child_event::Release::Kind;
  if (const auto example = ServerRecord::from(release.example);
      example && ServerLayer::check_example(*strand.object(), *example) == ServerLayer::Used::yes)
    start_again(strand);

  const bool activates = strand.is_server() && dynamic_cast<Activated*>(strand.object()) != nullptr;
  if (release.kind != Kind::final && (strand.is_suspended() || activates))
    early_ = std::make_unique<Early>(Early{{}, release.kind == Kind::preview});
  const auto note = [&](const std::optional<Term>& given) {
    if (!early_) return;
    const Term state = given ? *given : strand.object()->save_state().value_or(atom("nil"));
    early_->states.push_back(strand.runner().comparable(state));
  };

  note(release.state);
  strand.runner().activate(release.state);
  // The old instance may have upgraded the stored state without saving it.
  if (release.state && !activates) note(std::nullopt);
  activate_in_test(strand);
  return answer_or_wait(strand, Unanswered::release);
}

bool StrandStart::has_started_with(ChildStrand& strand, const Early& early, const Term& state) {
  const Term now = strand.runner().comparable(state);
  const auto is_same = [&](const Term& seen) { return detail::is_identical(seen, now); };
  return std::ranges::any_of(early.states, is_same) && strand.runner().confirm_start(state);
}

// The first object has served nobody, so all that waits is of its own making. Unless it is a
// server's, it ends without terminate(), which might save its outdated state.
void StrandStart::start_again(ChildStrand& strand) {
  strand.runner().discard_object(atom("shutdown"));
  strand.destroy_object();
  strand.awaited().forget_requests();
  strand.reset_process();
  strand.wanted_checkpoint().reset();
  strand.act(action::LeaveAll{});
  strand.drop_messages();
  suspended_since_.reset();

  if (!std::holds_alternative<GenServer::Ok>(strand.make_object()))
    throw GenServer::Exit{atom("init_failed")};
}

StrandState StrandStart::answer_or_wait(ChildStrand& strand, Unanswered what) {
  unanswered_ = what;
  if (!strand.is_suspended()) return answer(strand, StrandState::running);

  if (!suspended_since_) suspended_since_ = strand.home().now();
  return StrandState::running;
}

StrandState StrandStart::answer(ChildStrand& strand, StrandState state) {
  if (unanswered_ == Unanswered::init)
    strand.act(action::InitDone{.result = action::InitDone::Result::ok,
                                .awaits_state = strand.is_suspended()});
  if (unanswered_ == Unanswered::release) strand.act(action::StateTaken{});
  unanswered_ = Unanswered::nothing;
  suspended_since_.reset();

  return is_previewing() && state == StrandState::running ? StrandState::held : state;
}

StrandState StrandStart::resume(ChildStrand& strand) {
  if (strand.is_suspended()) return strand.state();
  if (suspended_since_) note_setup_time(strand, *suspended_since_);

  // A candidate cannot write yet, so a change by its setup() counts as one by activate().
  const bool is_candidate = strand.starts_as_candidate();
  if (is_candidate) {
    const auto failure = try_callback("save_state", [&] { strand.runner().finish_setup(); });
    if (failure) strand.crash(*failure);
  }
  const StrandState next = answer(strand, strand.state());
  if (is_candidate || next != StrandState::running) return next;

  // It may end the child.
  strand.runner().finish_job();
  return strand.state();
}

// Only the holder can write, and a candidate does not become that before its start is answered.
StrandState StrandStart::before_checkpoint(ChildStrand& strand) {
  if (!strand.starts_as_candidate() || !is_unanswered()) return strand.state();
  if (suspended_since_) note_setup_time(strand, *suspended_since_);
  return answer(strand, strand.state());
}

// The store would write it after the commit, over what the old instance has saved meanwhile.
bool StrandStart::defers_checkpoint(RequestId request) {
  if (!is_previewing()) return false;
  early_->checkpoint = request;
  return true;
}

void StrandStart::fail(ChildStrand& strand, const Term& reason) {
  if (unanswered_ == Unanswered::init)
    strand.act(action::InitDone{action::InitDone::Result::error, reason});
  unanswered_ = Unanswered::nothing;
}

void StrandStart::note_setup_time(ChildStrand& strand, Instant began) {
  if (strand.home().now() - began >= kSlowSetup) strand.act(action::SlowSetup{});
}

}  // namespace supervisorring
