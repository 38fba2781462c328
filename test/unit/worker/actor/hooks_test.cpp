// The hooks of an Actor are called. test/unit/compiler/errors.txt has those that could not be.
#include <gtest/gtest.h>

#include <memory>
#include <string>

#include "supervisorring/actor.h"
#include "supervisorring/testing.h"
#include "term_test_kit.h"
#include "worker/child/child_strand.h"
#include "worker/threads/inline_worker_pool.h"

namespace supervisorring::hooks_test {

using test::T;

// Starts an instance with that state, and returns the first word of each line that it logs,
// followed by the reason if it fails.
template <class Class>
std::string start(const char* state = "#{'__version__' => 2}") {
  InlineWorkerPool pool;
  const auto make =
      std::make_shared<const GenServerFactory>([] { return std::make_unique<Class>(); });
  const auto strand = std::make_shared<ChildStrand>(
      std::make_shared<StrandHome>(pool), Worker{make, {}, atom("test"), {}, {}},
      ChildStrand::Identity{.pid = Term::pid(atom("test@localhost"), 1, 0, 1), .held = true});
  strand->push_urgent(child_event::Release{T(state)});
  strand->push(child_event::Message{atom("cents")});
  pool.run();
  std::string seen;
  for (const ChildAction& action : strand->mailbox().take_actions()) {
    if (const auto* end = std::get_if<child_action::End>(&action)) seen += to_text(end->reason);
    if (const auto* log = std::get_if<child_action::Log>(&action))
      seen += log->text.substr(0, log->text.find(' ') + 1);
  }
  return seen;
}

struct Price {
  int cents = 0;
};
SR_STATE(Price, 2, cents);

class PrivateOverride final : public Actor<PrivateOverride, Price> {
 public:
  int cents() const { return state.cents; }

 private:
  InitResult init(const Term&) override {
    state.cents = 7;
    return ok();
  }
};
SR_HANDLERS(PrivateOverride, cents);

TEST(ActorHooks, ACallbackMayBePrivate) {
  EXPECT_EQ(TestWorker<PrivateOverride>().call(T("cents")), T("7"));
}

struct Hookless : Actor<Hookless, Price> {
  int cents() const { return state.cents; }
};
SR_HANDLERS(Hookless, cents);

TEST(ActorHooks, WithoutUpgradeAnOlderStateIsLosslessOrRefused) {
  EXPECT_EQ(start<Hookless>("#{}"), "");
  EXPECT_EQ(start<Hookless>("#{cents => 1}"), "");
  EXPECT_TRUE(start<Hookless>("#{euros => 1}").starts_with("{bad_state,"));
  EXPECT_TRUE(start<Hookless>("#{cents => 1.5}").starts_with("{bad_state,"));
}

struct Prepared {
  void setup() { is_prepared = true; }
  bool is_prepared = false;
};
struct InheritedHook final : Actor<InheritedHook, Price>, Prepared {
  bool prepared() const { return is_prepared; }
};
SR_HANDLERS(InheritedHook, prepared);

class FriendlyHook : public Actor<FriendlyHook> {
 public:
  bool prepared() const { return is_prepared_; }

 private:
  friend Actor<FriendlyHook>;
  void setup() { is_prepared_ = true; }
  bool is_prepared_ = false;
};
SR_HANDLERS(FriendlyHook, prepared);

TEST(ActorHooks, RunFromASecondBaseAndForAFriend) {
  EXPECT_EQ(TestWorker<InheritedHook>().call(T("prepared")), T("true"));
  EXPECT_EQ(TestWorker<FriendlyHook>().call(T("prepared")), T("true"));
}

}  // namespace supervisorring::hooks_test
