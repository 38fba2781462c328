#include "supervision/member/serverrings.h"

#include <algorithm>
#include <iterator>
#include <memory>

#include "otp/term/answer.h"
#include "worker/child/ring_process.h"

namespace supervisorring {
namespace {

constexpr Duration kStartAgain = std::chrono::seconds(1);
constexpr Duration kAnswersStatus = std::chrono::seconds(1);
constexpr Duration kEndsWithin = std::chrono::seconds(1);

}  // namespace

class Serverrings::Keeper final : public Process {
 public:
  Keeper(NativeRuntime& runtime, std::vector<Worker>& members)
      : runtime_(runtime), members_(members), pids_(members.size()) {}

  void started(ProcessContext& context) override {
    for (std::size_t i = 0; i < members_.size(); ++i) start(context, i);
  }

  // {start, Index} or {'EXIT', Pid, Reason}
  void handle_message(ProcessContext& context, const Term& message) override {
    if (message.is_tagged("start", 2))
      return start(context, static_cast<std::size_t>(message[1].to_int64()));
    if (!message.is_tagged("EXIT", 3)) return;
    const auto pid = std::find(pids_.begin(), pids_.end(), message[1]);
    if (pid == pids_.end() || !is_abnormal_stop(message[2])) return;
    start_later(context, static_cast<std::size_t>(pid - pids_.begin()));
  }

  void stop(ProcessContext& context, SharedFunction<void(ProcessContext&)> then) {
    stopping_ = true;
    std::vector<Term> living;
    std::ranges::copy_if(pids_, std::back_inserter(living),
                         [&](const Term& pid) { return pid.is_pid() && context.is_alive(pid); });
    if (living.empty()) return then(context);
    const auto open = std::make_shared<std::size_t>(living.size());
    for (const Term& pid : living)
      stop_native(context, runtime_, pid, kEndsWithin,
                  [open, then](ProcessContext& own, const Term&) {
                    if (--*open == 0) then(own);
                  });
  }

 private:
  void start(ProcessContext& context, std::size_t index) {
    when_released(context, runtime_, pids_[index],
                  [this, index](ProcessContext& own) { start_now(own, index); });
  }
  void start_now(ProcessContext& context, std::size_t index) {
    if (stopping_) return;
    start_native(context, runtime_, {members_[index], context.self()},
                 [this, index](ProcessContext& own, const NativeStartResult& result) {
                   if (const auto* started = std::get_if<NativeStarted>(&result)) {
                     pids_[index] = started->pid;
                     members_[index].argument = {};  // what was kept since is newer than the file
                   } else if (const auto* failed = std::get_if<NativeStartFailed>(&result)) {
                     own.log(LogLevel::error,
                             "the GenServerring " + to_text(members_[index].name) +
                                 " does not start: " + to_text(failed->reason, 500));
                     start_later(own, index);
                   }
                 });
  }
  static void start_later(ProcessContext& context, std::size_t index) {
    context.send_after(kStartAgain, context.self(),
                       tuple(atom("start"), integer(static_cast<std::int64_t>(index))));
  }

  NativeRuntime& runtime_;
  std::vector<Worker>& members_;
  std::vector<Term> pids_;  // of members_; [] before the first start
  bool stopping_ = false;
};

Serverrings::Serverrings(NativeRuntime& runtime, std::vector<Worker> members)
    : runtime_(runtime), members_(std::move(members)) {}

void Serverrings::add_to(Node& node) {
  if (members_.empty()) return;
  node.at_start([this](ProcessContext& context) {
    auto keeper = std::make_unique<Keeper>(runtime_, members_);
    keeper_process_ = keeper.get();
    const SpawnOptions options{.trap_exit = TrapExit::yes, .of_the_node = true};
    keeper_ = context.spawn(std::move(keeper), options).value_or(Term());
  });
}

void Serverrings::status(ProcessContext& context, SharedFunction<void(Term)> then) const {
  struct Answers {
    std::vector<Term> of;
    std::size_t open;
    SharedFunction<void(Term)> then;
  };
  if (members_.empty()) return then({});
  const auto answers = std::make_shared<Answers>(std::vector<Term>(members_.size()),
                                                 members_.size(), std::move(then));
  for (std::size_t i = 0; i < members_.size(); ++i)
    context.call(members_[i].name, kRingStatus, {kAnswersStatus},
                 [answers, i, name = members_[i].name](ProcessContext&, const CallResult& result) {
                   answers->of[i] = tuple(name, result.ok ? result.value : atom("busy"));
                   if (--answers->open == 0) answers->then(Term::list(std::move(answers->of)));
                 });
}

void Serverrings::stop(ProcessContext& context, SharedFunction<void(ProcessContext&)> then) {
  if (!keeper_.is_pid()) return then(context);
  context.run_in(keeper_, [this, asker = context.self(),
                           then = std::move(then)](ProcessContext& own) {
    keeper_process_->stop(own, [asker, then](ProcessContext& last) { last.run_in(asker, then); });
  });
}

}  // namespace supervisorring
