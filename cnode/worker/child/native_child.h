// NativeChild: the half of a C++ child that is a process on the node's thread.
//
// It hands messages to its ChildStrand and performs what the child's code asks for. The functions
// of native_process.h reach it as calls of {Control, What, Argument}. Control is a reference that
// only this node's NativeRuntime knows.
#pragma once

#include <deque>
#include <list>
#include <memory>
#include <unordered_map>
#include <unordered_set>

#include "otp/node/process_info.h"
#include "otp/util/ordered_table.h"
#include "worker/child/child_strand.h"
#include "worker/child/memberships.h"
#include "worker/child/native_process.h"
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
  std::function<void(const Term& pid, const Term& event)> tell_stub;
  StuckCallbacks callbacks;
  std::size_t running = 0;
  std::unordered_set<Term> heavy;              // pids
  std::vector<ChildAction> actions;            // empty, with room for those of the next child
  std::unordered_map<Term, StuckChild> dying;  // by pid; see NativeRuntime::stuck()
  std::unordered_map<Term, std::vector<Term>> waiting;  // by pid: whom when_released() answers
};

// A handoff waits for the deferred reply to a call that is younger than this.
inline constexpr Duration kDeferredCallIsOpen = std::chrono::seconds(60);
inline constexpr std::size_t kMaxDeferredCalls = 10'000;

class NativeChild : public MailboxProcess {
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
  bool sends_alone() const override { return phase_ != Phase::forwarding; }
  void set_congested(Congested) override;
  bool handles_system_messages() const override { return true; }
  void worker_ready(ProcessContext&) override;
  void ended(ProcessContext&, const Term& reason) override;

 private:
  friend class ServerFront;

  // The phases after `running` are those of a handoff, in their order.
  enum class Phase : std::uint8_t {
    starting,
    running,
    flushing,
    draining,
    paused,
    freezing,
    frozen,
    halted,
    forwarding
  };

  // While a migrate function may be calling the child.
  enum class Transfer : std::uint8_t {
    none,
    awaited,    // by a candidate that is held
    tentative,  // The candidate runs before its commit.
    committed,  // The candidate takes its last state.
    expected,   // of the holder
  };

  static constexpr std::uint8_t kSuspension = Mailbox::suspended | Mailbox::suspend_asked;

  void handle_control(ProcessContext&, const Term& from, const Term& request);
  void handle_control_release(const Term& from, const Term& request);
  bool has_open_calls(Instant now) const;
  void handle_control_pause(ProcessContext&, const Term& from, const Term& patience_ms);
  bool is_idle() const;
  void check_drained(ProcessContext&);
  void answer_asker(ProcessContext&, const Term& value);
  void handle_hand_message(ProcessContext&, const Term& message);
  void keep_waiting(ProcessContext&, Term message);
  void freeze(const Term& from, bool with_state);
  void unseal();
  void handle_control_piece(ProcessContext&, const Term& from, const Term& request);
  void handle_control_halt(ProcessContext&, const Term& from);
  void free_name(ProcessContext&, const Term& from);
  void take_back_mailbox();
  void resume(ProcessContext&);
  void handle_control_forward(ProcessContext&, const Term& from, const Term& new_pid);
  void begin_forwarding(ProcessContext&);
  Term reason_after_forwarding(ProcessContext&);

  bool handle_stream_message(const Term& message);

  Memberships& memberships();
  void begin_with_global_name(ProcessContext&);
  Term any_beam() const;  // [] if none is up
  void send_to_global(ProcessContext&, ChildAction&& action);
  void look_up_global(ProcessContext&);

  void enqueue(ProcessContext&, Term&& message);
  void handle_system(ProcessContext&, const Term& message);
  void handle_sys_terminate(ProcessContext&, const Term& from, const Term& reason);
  void resume_proxy(ProcessContext&, const std::function<void()>& then) const;
  void handle_down(ProcessContext&, const Term& message);
  void deliver(ProcessContext&, Term&& message);
  void forward(ProcessContext&, const Term& message);
  void refuse(ProcessContext&, const Term& message);

  void dispatch(ProcessContext&, ChildAction&);
  void perform(ProcessContext&, const child_action::Erpc&);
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
  // Returns true if somebody waits for the state that this freeze has taken.
  bool finish_freeze(ProcessContext&, PauseStep);
  PauseStep next_step();
  void answer_start(ProcessContext&, NativeStartResult result);
  void finish_end(ProcessContext&);
  void tell_stub_of_end(ProcessContext&, const Term& reason, bool code_still_runs) const;
  std::string describe() const { return log_prefix(*strand_); }

  // Until the start has been answered.
  struct Starting {
    NativeStart start;
    Term asker;
    NativeStartContinuation then;
  };
  // From its pause until it stays or messages are forwarded.
  struct Handing {
    Term way_in;               // the pid by which migrate/3 gets at the child
    std::deque<Term> waiting;  // what came for it otherwise
    std::size_t bytes = 0;     // of that
    bool was_idle = false;     // when it had handled the messages from before the pause
  };
  // What few children need.
  struct Rare {
    Term timer_token;  // {timer_token, Number} is a timer's message; [] before the first timer
    std::optional<Term> asker;       // who waits for the answer to the last control request
    PauseStep step{};                // the last flush or freeze
    std::optional<Term> end_reason;  // what the strand ended with
    Term new_pid;                    // where messages go, when forwarding
    Term stand_in;                   // a candidate's NameStandIn
    std::size_t open_forwards = 0;   // and replies that wait for a checkpoint
    std::int64_t number = 0;         // what epoch() gives, once it was asked for
    bool forward_limit_reached = false;
    OrderedTable<Term, Instant> deferred;  // calls without a reply, and until when each is open
    bool lost_track = false;               // there have been more of them than are kept
    std::unordered_map<RequestId, Term> timers;       // the node's references, by the child's
    std::unordered_map<Term, Term> monitors;          // the same
    std::unordered_map<Term, Term> monitors_by_node;  // the child's references, by the node's
    Instant next_full_warning{};
    std::uint64_t dropped = 0;
    std::unique_ptr<Handing> handing;
    StatePieces pieces;  // of its own state while it is sealed, or of one that is arriving
    std::unique_ptr<ServerFront> server;
    std::vector<ChildAction> unperformed;  // they wait while the port is full
    std::unordered_map<Term, Term> stream_monitors, streams_by_monitor;  // of the open streams
    std::unique_ptr<Memberships> memberships;
    std::list<ChildAction> to_global;  // the name of the first is being looked up
    // These wait for the claim of `number`.
    std::vector<RequestId> epoch_requests;
  };
  ServerFront* server() const { return rare_ ? rare_->server.get() : nullptr; }
  Rare& rare() {
    if (!rare_) rare_ = std::make_unique<Rare>();
    return *rare_;
  }

  NativeRuntime::Impl& runtime_;
  std::unique_ptr<Starting> starting_;
  std::shared_ptr<ChildStrand> strand_;
  std::unique_ptr<Rare> rare_;
  const Term parent_;
  Phase phase_ = Phase::starting;
  bool began_ = false;          // its init answered ok
  bool sends_unasked_ = false;  // the action that is being performed does
  bool port_is_full_ = false;
  Transfer transfer_;
  const bool is_candidate_, has_proxy_;
};

}  // namespace supervisorring
