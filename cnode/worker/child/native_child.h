// NativeChild: the half of a C++ child that is a process on the node's thread.
//
// It hands messages to its ChildStrand and performs what the child's code asks for. The functions
// of native_process.h reach it as NativeCommands. From a pause on, a ChildHandoff has its messages.
#pragma once

#include <list>
#include <memory>
#include <unordered_map>
#include <unordered_set>

#include "otp/node/process_info.h"
#include "otp/util/ordered_table.h"
#include "otp/util/shared_function.h"
#include "worker/child/child_handoff.h"
#include "worker/child/memberships.h"
#include "worker/child/native_process.h"
#include "worker/child/outlet.h"
#include "worker/child/strand_reports.h"
#include "worker/child/stuck_callbacks.h"
#include "worker/server/server_front.h"

namespace supervisorring {

struct NativeRuntime::Impl {
  explicit Impl(StrandPool& strands) : home(std::make_shared<StrandHome>(strands)) {}
  // Spawns the janitor with the first child. False: there is no room for it.
  bool ensure_janitor(ProcessContext& context);
  // The code of that ended child has returned.
  void release(ProcessContext&, const Term& pid);

  const std::shared_ptr<StrandHome> home;
  Term control;  // a reference, once there is a janitor
  Checkpoint checkpoint;
  CommitServer commit;
  ReadRows read_rows;
  ClaimEpoch claim_epoch;
  Beams beams = [](const Term&) { return std::vector<Term>(); };
  CastDropped cast_dropped = [](const SupervisedChild&, Instant) {};
  RemoteWorkers* remote = nullptr;
  // It is set in a worker process, and takes the events of worker/remote/worker_messages.h.
  SharedFunction<void(const Term& pid, const Term& event)> tell_stub;
  StuckCallbacks callbacks;
  std::size_t running = 0;
  std::size_t called_servers = 0;  // that have yet to answer their last call
  Instant turns_back_calls_until{};
  std::unordered_set<Term> heavy;              // pids
  std::vector<ChildAction> actions;            // empty, with room for those of the next child
  std::unordered_map<Term, StuckChild> dying;  // by pid; see NativeRuntime::stuck()
  std::unordered_map<Term, std::vector<Term>> waiting;  // by pid: whom when_released() answers
};

// A handoff waits for the deferred reply to a call that is younger than this.
inline constexpr Duration kDeferredCallIsOpen = std::chrono::seconds(60);
inline constexpr std::size_t kMaxDeferredCalls = 10'000;

class NativeChild : public MailboxProcess, private ChildHandoff::Child {
 public:
  // `then` runs in the process `asker`, once.
  NativeChild(NativeRuntime::Impl& runtime, NativeStart start, Term asker,
              NativeStartContinuation then)
      : runtime_(runtime),
        starting_(std::make_unique<Starting>(std::move(start), std::move(asker), std::move(then))),
        parent_(starting_->start.parent),
        transfer_(starting_->start.may_run_early ? Transfer::awaited : Transfer::none),
        is_candidate_(starting_->start.is_candidate),
        has_proxy_(starting_->start.proxy.is_pid()) {}

  void started(ProcessContext&) override;
  void take_message(ProcessContext&, Term&& message) override;
  void handle_message(ProcessContext&, const Term& message) override;
  std::size_t message_queue_len() const override;
  std::optional<Term> messages() const override;
  bool is_running() const override { return strand_ && strand_->mailbox().is_scheduled(); }
  Term dictionary() const override;
  // What it forwards has to arrive before the news that the handoff is over.
  bool sends_alone() const override { return !is_forwarding(); }
  void set_congested(Congested) override;
  bool handles_system_messages() const override { return true; }
  void worker_ready(ProcessContext&) override;
  void ended(ProcessContext&, const Term& reason) override;

 private:
  friend class ServerFront;

  // While a migrate function may be calling the child.
  enum class Transfer : std::uint8_t {
    none,
    awaited,    // by a candidate that is held
    tentative,  // The candidate runs before its commit.
    committed,  // The candidate takes its last state.
    expected,   // of the holder
  };

  static constexpr std::uint8_t kSuspension = Mailbox::suspended | Mailbox::suspend_asked;

  // `from` is [] unless the command is a call.
  void handle_command(ProcessContext&, const Term& from, const Term& command);
  void release(const Term& from, const Term& command);
  void merge(ProcessContext&, const Term& from, const Term& state);
  void answer_loader(ProcessContext&, const Term& value);
  void free_name(ProcessContext&, const Term& from);
  void pause(ProcessContext&, const Term& from, Duration patience);
  void resume(ProcessContext&);
  void check_drained(ProcessContext&);
  bool has_open_calls(Instant now) const override;
  void pass_names_to(ProcessContext&, const Term& successor) override;
  Term reason_after_forwarding(ProcessContext&);

  bool handle_stream_message(const Term& message);

  void emit(ProcessContext&, Outlet::Item);
  bool is_emitting() const { return rare_ && rare_->outlet && rare_->outlet->is_busy(); }

  Memberships& memberships();
  void begin_with_global_name(ProcessContext&);
  Term any_beam() const;  // [] if none is up
  void send_to_global(ProcessContext&, ChildAction&& action);
  void look_up_global(ProcessContext&);

  void enqueue(ProcessContext&, Term&& message) override;
  void handle_system(ProcessContext&, const Term& message);
  void handle_sys_terminate(ProcessContext&, const Term& from, const Term& reason);
  void resume_proxy(ProcessContext&, const SharedFunction<void()>& then) const;
  void handle_down(ProcessContext&, const Term& message);
  void deliver(ProcessContext&, Term&& message);
  void refuse(ProcessContext&, const Term& message) override;

  void dispatch(ProcessContext&, ChildAction&);
  void perform(ProcessContext&, const child_action::Erpc&);
  void begin_erpc(ProcessContext&, const child_action::Erpc&);
  void perform(ProcessContext&, const child_action::Reply&);
  void perform(ProcessContext&, const child_action::StateTaken&);
  void end_stand_in(ProcessContext&);
  void perform(ProcessContext&, const child_action::Defer&);
  void perform(ProcessContext&, const child_action::Monitor&);
  void perform(ProcessContext&, const child_action::Demonitor&);
  void perform(ProcessContext&, const child_action::Link&);
  void perform(ProcessContext&, const child_action::TrapExits&);
  void perform(ProcessContext&, const child_action::StartTimer&);
  void perform(ProcessContext&, const child_action::CancelTimer&);
  void perform(ProcessContext&, const child_action::KeepFile&);
  void perform(ProcessContext&, const child_action::ClaimEpoch&);
  void perform(ProcessContext&, const child_action::Checkpoint&);
  void perform(ProcessContext&, const child_action::Join&);
  void perform(ProcessContext&, const child_action::Leave&);
  void perform(ProcessContext&, const child_action::BeginStream&);
  void perform(ProcessContext&, const child_action::EndStream&);
  void perform(ProcessContext&, const child_action::ShowState&);
  void perform(ProcessContext&, const child_action::InitDone&);
  void perform(ProcessContext&, const child_action::Flushed&);
  void perform(ProcessContext&, const child_action::Frozen&);
  void perform(ProcessContext&, const child_action::StateTooLarge&);
  void perform(ProcessContext&, const child_action::End&);
  CallContinuation answering(RequestId);
  void answer_start(ProcessContext&, NativeStartResult result);
  void finish_end(ProcessContext&) override;
  void tell_stub_of_end(ProcessContext&, const Term& reason, bool code_still_runs) const;
  std::string describe() const { return log_prefix(*strand_); }

  // Until the start has been answered.
  struct Starting {
    NativeStart start;
    Term asker;
    NativeStartContinuation then;
  };
  // What few children need.
  struct Rare {
    Term timer_token;  // {timer_token, Number} is a timer's message; [] before the first timer
    std::optional<Term> loader;      // who waits until it has taken a state
    std::optional<Term> end_reason;  // what the strand ended with
    Term stand_in;                   // of spawn_stand_in()
    std::size_t open_checkpoints = 0;
    std::int64_t number = 0;               // what epoch() gives, once it was asked for
    OrderedTable<Term, Instant> deferred;  // calls without a reply, and until when each is open
    bool lost_track = false;               // there have been more of them than are kept
    std::unordered_map<RequestId, Term> timers;       // the node's references, by the child's
    std::unordered_map<Term, Term> monitors;          // the same
    std::unordered_map<Term, Term> monitors_by_node;  // the child's references, by the node's
    Instant next_full_warning{};
    std::uint64_t dropped = 0;
    std::unique_ptr<ChildHandoff> handoff;
    PauseStep last_step{};
    StatePieces pieces;  // of a state that is arriving
    std::unique_ptr<ServerFront> server;
    std::vector<ChildAction> unperformed;  // they wait while the port is full
    std::unordered_map<Term, Term> stream_monitors, streams_by_monitor;  // of the open streams
    std::unique_ptr<Memberships> memberships;
    std::unique_ptr<Outlet> outlet;
    std::list<ChildAction> to_global;  // the name of the first is being looked up
    // These wait for the claim of `number`.
    std::vector<RequestId> epoch_requests;
  };
  ServerFront* server() const { return rare_ ? rare_->server.get() : nullptr; }
  ChildHandoff* handoff() const { return rare_ ? rare_->handoff.get() : nullptr; }
  bool is_in(ChildHandoff::Phase phase) const { return handoff() && handoff()->phase() == phase; }
  bool is_forwarding() const { return is_in(ChildHandoff::Phase::forwarding); }
  bool just_runs() const { return !starting_ && !handoff(); }
  Rare& rare() {
    if (!rare_) rare_ = std::make_unique<Rare>();
    return *rare_;
  }

  NativeRuntime::Impl& runtime_;
  std::unique_ptr<Starting> starting_;
  std::shared_ptr<ChildStrand> strand_;
  std::unique_ptr<Rare> rare_;
  const Term parent_;
  bool began_ = false;          // its init answered ok
  bool sends_unasked_ = false;  // the action that is being performed does
  bool port_is_full_ = false;
  Transfer transfer_;
  const bool is_candidate_, has_proxy_;
};

}  // namespace supervisorring
