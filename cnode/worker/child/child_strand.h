// ChildStrand: the half of a C++ child that runs its code: mailbox, gen_server object, results.
//
// The node's thread calls begin(), then offer() for each message, and performs what the mailbox
// gives it (native_child.h). The pool's threads call run_turn(). Urgent events (stop, freeze, ...)
// are handled before the next message. While the child is held or frozen, messages wait. So they do
// while a handler of an Actor is suspended (supervisorring/actor_base.h).
//
// The strand has the turns and the events. Its StrandStart has the start, Awaited what the object
// waits for, and a ChildRunner the steps in which a server on demand differs from other children.
#pragma once

#include <atomic>
#include <cstdint>
#include <functional>
#include <memory>
#include <span>
#include <string>
#include <typeinfo>
#include <vector>

#include "supervisorring/gen_server.h"
#include "supervisorring/worker.h"
#include "worker/child/awaited.h"
#include "worker/child/mailbox.h"
#include "worker/child/native_process.h"
#include "worker/child/open_stream.h"
#include "worker/child/plain_runner.h"
#include "worker/child/strand_home.h"
#include "worker/child/strand_start.h"
#include "worker/server/server_runner.h"
#include "worker/threads/strand_pool.h"

namespace supervisorring {

class ActorBase;

class ChildStrand : public Strand, public std::enable_shared_from_this<ChildStrand> {
 public:
  struct Identity {
    Term pid;
    std::uint64_t reference = 0;  // of which the child makes its own references
    bool held = false;
    bool is_first = false;
    SupervisedChild child = {};
    bool is_server = false;
    bool is_candidate = false;
  };

  ChildStrand(std::shared_ptr<StrandHome> home, Worker worker, Identity identity);

  // ---- the node's thread --------------------------------------------------------------------
  void begin() { wake(mailbox_.open()); }  // makes the object
  // Returns false, and leaves the message as it was, if the mailbox is full.
  bool offer(Term& message, WallMs deadline = {});
  // The child or its process has asked for these events, so the mailbox's limits do not apply.
  void push(ChildEvent event) { wake(mailbox_.push(std::move(event))); }
  void push_urgent(ChildEvent event);
  void unblock(std::uint8_t blocks) { wake(mailbox_.unblock(blocks)); }
  // The process has ended. No event is handled any more, and what a running callback still asks for
  // is dropped. The object goes when that has returned.
  void kill();
  Mailbox& mailbox() { return mailbox_; }
  // A callback runs, or an event or an answer is awaited.
  bool is_busy();
  // Returns nullopt if a running turn holds some of them.
  std::optional<std::vector<Term>> waiting_messages();
  const Worker& worker() const { return worker_; }
  // Both are empty until the object has been made.
  const char* mangled_class() const;
  std::string class_name() const;
  // No callback runs and the object is gone.
  bool is_released() const { return released_.load(std::memory_order_acquire); }

  // ---- any thread ---------------------------------------------------------------------------
  // The action does not wait for the end of a turn.
  void act_now(ChildAction action);
  OpenStreams& streams() { return streams_; }
  const StrandHome& home() const { return *home_; }
  const SupervisedChild& child() const { return identity_.child; }
  bool is_server() const { return identity_.is_server; }
  bool is_first_start() const { return identity_.is_first; }
  bool starts_held() const { return identity_.held; }
  bool starts_as_candidate() const { return identity_.is_candidate; }

  // ---- the strand ---------------------------------------------------------------------------
  Next run_turn() override;
  StrandState state() const { return state_; }
  bool wants_own_thread() const override { return worker_.options.own_thread; }

  // Services of gen_server.
  const Term& pid() const { return identity_.pid; }
  const Term& node() const { return home_->node; }
  Term make_ref();
  void act(ChildAction&&);
  void checkpoint_now(GenServer::Continuation then);
  // Earlier replies may wait for a checkpoint, which must not show half of the next handler.
  void before_coroutine();
  void log(LogLevel level, std::string text) { act(child_action::Log{level, std::move(text)}); }
  // Returns the id for the action whose answer `then` gets.
  RequestId await(GenServer::Continuation then);
  // The requests of the running callback carry this (request_meta.h), and so do its continuations.
  Term meta() const { return work_ ? work_->meta : Term(); }
  void set_meta(const Term& meta) {
    if (work_ || !meta.is_nil()) work().meta = meta;
  }
  std::function<void(Term)> when_done(GenServer::Continuation then);
  // Null if a stream with this alias is open.
  std::shared_ptr<OpenStream> open_stream(const Term& consumer, const Term& alias,
                                          std::int64_t window);
  // The child whose code the calling thread runs. Throws std::logic_error if there is none.
  static ChildStrand& running();
  static bool runs_any() { return running_ != nullptr; }
  ActorBase* actor() const;  // null for other workers
  ChildRunner& runner() const {
    if (server_runner_) return *server_runner_;
    return PlainRunner::shared();
  }
  ServerRunner* server_runner() const { return server_runner_.get(); }  // null for other children
  ServerLayer* server() const { return server_runner_ ? server_runner_->layer() : nullptr; }
  bool has_suspended_handler() const;  // a coroutine
  bool is_suspended() const { return has_suspended_handler() || runner().awaits_rows(); }
  // The calling thread runs this child's code.
  bool runs_here() const { return running_ == this; }
  Awaited& awaited() { return work().awaited; }
  RequestId new_request() { return RequestId{next_number_++}; }
  void trap_exit(bool trap);
  bool is_tentative() const { return work_ && work_->start.is_tentative(); }
  bool is_handed_off() const { return handed_off_; }
  void note_no_conflict() { merged_ = false; }

  // For the start and the runners. That of a server also replaces the object.
  enum class CallTerminate : bool { no, yes };
  void end(Term reason, CallTerminate,
           std::optional<child_action::Reply> last_reply = std::nullopt);
  void crash(Term reason);
  // Drops the waiting messages, also those that this turn has taken.
  void drop_messages() {
    mailbox_.put_back(work().batch);
    mailbox_.take_messages();
  }
  // Another thread may call it while this one stands still.
  std::span<const ChildAction> turn_actions() const;
  // The same. Returns the call or cast whose handler runs or is suspended, or [].
  Term request() const { return work_ ? work_->request : Term(); }
  // It has a value if a checkpoint has been asked for in this turn: the replies that wait for it.
  std::optional<std::vector<child_action::Reply>>& wanted_checkpoint() { return work().checkpoint; }
  GenServer* object() const { return object_.get(); }
  GenServer::InitResult make_object();
  // Returns the reason if terminate() throws.
  std::optional<Term> terminate_object(const Term& reason);
  std::unique_ptr<GenServer> take_object() { return std::move(object_); }
  void destroy_object();
  // Drops the object's timers and monitors, and no longer traps exits.
  void reset_process();
  RequestId next_request() const { return RequestId{next_number_}; }
  std::size_t open_requests() const { return work_ ? work_->awaited.open_requests() : 0; }
  // The child has a timer, a monitor or a request, or may have subscribed to something.
  bool expects_messages() const;

 private:
  static thread_local ChildStrand* running_;

  using State = StrandState;
  // What a child needs only while it has something to do.
  struct Work {
    Mailbox::Batch batch;
    std::vector<ChildAction> actions;  // of this turn
    Awaited awaited;
    Term meta;
    Term request;
    std::optional<PauseStep> freeze;  // It waits for a suspended handler.
    std::optional<std::vector<child_action::Reply>> checkpoint;
    [[no_unique_address]] StrandStart start;  // `calls` fits into its padding.
    unsigned calls = 0;                       // in this turn

    bool idle() const {
      return !batch.has_next() && batch.postponed.empty() && awaited.empty() && start.is_over();
    }
  };
  Work& work() {
    if (!work_) work_ = std::make_unique<Work>();
    return *work_;
  }

  // The mailbox and the turns
  void wake(Mailbox::Wake);
  int handle_mailbox();
  std::optional<Mailbox::Queued> next_event();
  Mailbox::Wants wanted_events() const;
  bool holds_messages() const;  // all but answers
  bool passes_hold(const ChildEvent&) const;
  void handle_urgent();
  Next finish_turn(int handled);
  void clean_up();

  // Events
  void dispatch(const ChildEvent&);
  void handle_init();
  void handle_stop(const child_event::Stop&);
  void handle_flush(PauseStep);
  void handle_freeze(const child_event::Freeze&);
  void handle_unfreeze();
  void handle_release(const child_event::Release&);
  void handle_conflict(const child_event::Conflict&);
  void handle_message(const Term& message, WallMs deadline);
  void handle_call(const Term& message, WallMs deadline);
  void handle_suspend(const Term& from);
  void handle_timer(RequestId);
  void handle_answer(RequestId, const Answer&);

  // What follows from a callback
  template <class Callback>
  void guarded(const char* name, Callback&& callback);
  void react(GenServer::Reaction reaction);
  GenServer::Continuation keeping_meta(GenServer::Continuation then);
  bool wants_checkpoint() const { return work_ && work_->checkpoint; }
  void take_checkpoint(RequestId = RequestId::none);  // It calls save_state().
  void save_checkpoint();

  std::atomic<bool> released_{false};  // set by the strand
  bool trapping_ = false;              // the strand only
  bool is_actor_ = false;              // set before InitDone
  bool handed_off_ : 1 = false;        // the strand only
  bool merged_ : 1 = false;            // the strand only
  bool has_contacts_ : 1 = false;      // the strand only. It may have subscribed to something
  State state_ = State::fresh;         // the strand only
  Mailbox mailbox_;
  OpenStreams streams_;

  const std::shared_ptr<StrandHome> home_;
  const Worker worker_;
  const Identity identity_;

  // The strand only.
  std::unique_ptr<GenServer> object_;
  std::unique_ptr<ServerRunner> server_runner_;        // of a child on demand
  std::atomic<const std::type_info*> class_{nullptr};  // of the object; any thread reads it
  std::unique_ptr<Work> work_;
  std::uint64_t next_number_ = 1;
  std::uint64_t next_reference_ = 1;
};

}  // namespace supervisorring
