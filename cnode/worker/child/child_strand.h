// ChildStrand: the half of a C++ child that runs its code: mailbox, gen_server object, results.
//
// The node's thread calls begin(), then push() for each message, and performs what take_actions()
// gives it (native_child.h). The pool's threads call run_turn(). Urgent events (stop, freeze, ...)
// are handled before the next message. While the child is held or frozen, messages wait. So they do
// while a handler of an Actor is suspended (supervisorring/actor_base.h).
#pragma once

#include <atomic>
#include <cstdint>
#include <functional>
#include <list>
#include <map>
#include <memory>
#include <mutex>
#include <set>
#include <string>
#include <typeinfo>
#include <unordered_map>
#include <vector>

#include "otp/dist/limits.h"
#include "otp/term/durations.h"
#include "supervisorring/gen_server.h"
#include "supervisorring/worker.h"
#include "worker/child/native_process.h"
#include "worker/server/server_layer.h"
#include "worker/threads/small_mutex.h"
#include "worker/threads/strand_pool.h"

namespace supervisorring {

// A mailbox takes no more than this. A BEAM has no such bound, a program needs one.
inline constexpr std::size_t kMaxMailboxMessages = 1'000'000;
inline constexpr std::size_t kMaxMailboxBytes = 256 * 1024 * 1024;  // by approximate_size()
// No message counts for more, so that a large one leaves room for others.
inline constexpr std::size_t kMostMessageCost = kMaxMailboxBytes / 2;
// A handoff sends the state in one message, with less than 1 MiB around it.
inline constexpr std::size_t kLargestState = kLeastMaxMessage - (1u << 20);
inline constexpr int kEventsPerTurn = 256;  // then other strands have their turn

// About how many bytes a term holds. Looks at 64 of its parts only.
std::size_t approximate_size(const Term& term);

struct ChildEvent {
  enum class Kind : std::uint8_t {
    message,          // term. number: the deadline of a call to a server on demand, or 0
    timer_fired,      // number
    answer_ok,        // number, term: the reply
    answer_error,     // number, term: the reason
    flush,            // number: the request
    stop_when_saved,  // term: the reason
    // urgent:
    stop,    // term: the reason. The parent wants it. number: 1 in a handoff
    freeze,  // number: the request. Calls save_state(), unless term is `no_state`
    unfreeze,
    crash,     // term: the reason. A link of a server on demand has broken
    abort,     // term: the reason. Its front has it end, whatever waits
    saved,     // number: how many functions of after_save() are due
    release,   // term: {State} or []
    conflict,  // term: {State}, of another copy that ends
  };
  Kind kind;
  std::uint32_t size = 0;  // approximate_size(term), set by push()
  std::uint64_t number = 0;
  Term term;
};

struct ChildAction {
  enum class Kind : std::uint8_t {
    send,           // to, term
    reply,          // to: From, term
    fail_call,      // to: From, term: the reason
    cast,           // to, term
    call,           // to, term, number: the request, delay
    erpc,           // to: node, term: {Module, Function, Arguments}, number, delay
    start_timer,    // number, delay
    cancel_timer,   // number
    monitor,        // to, term: the child's reference
    demonitor,      // term
    link,           // to
    unlink,         // to
    trap_exit,      // number: 0 or 1
    exit_signal,    // to, term
    keep_file,      // to: its name, term: the content, both binaries; without content: delete it
    epoch,          // term: the atom epoch, number: the request
    checkpoint,     // term: {State, [{From, Reply}]}: replies that wait until the state is saved.
                    // number: the request, or 0
    show_state,     // to: From of sys:get_state/1, term. number: 1 for sys:get_status/1
    log,            // term: text as a binary, number: GenServer::Severity
    init_done,      // term: ok | ignore | {error, Reason}
    frozen,         // term: {State}, [] or why it cannot be sent; number: the request
    done,           // release or conflict. term: false if the child has no conflict()
    deferred,       // to: From of a call without a reply. number: 1 if it has been passed on
    open_stream,    // to: its alias, term: the consumer's process
    end_stream,     // to: its alias, term: the last event, or []
    join,           // term: the membership (memberships.h), number: the request
    leave,          // term: the membership
    flushed,        // number: the request. term: true for an idle server on demand
    server_report,  // term: see server_layer.h. number: a request that waits for the write, or 0.
                    // to: true if the server is idle, as in `flushed`
    end,            // term: the exit reason
  };
  Kind kind;
  Term to;
  Term term;
  std::uint64_t number = 0;
  Duration delay{};
};

class ActorBase;
class ChildStrand;
class OpenStream;

// A fatal signal in a callback. The thread that runs the strand stands still.
struct StrandFault {
  const ChildStrand& strand;
  std::string signal;  // as SIGSEGV
  const char* callback;
};

// What all strands of a node share. Threads that are left behind may still use it.
struct StrandHome {
  // What a thread of its own has done for a child.
  struct Done {
    std::weak_ptr<ChildStrand> child;
    std::uint64_t number;  // of its continuation
    Term value;
  };
  void add_done(Done);  // any thread
  void hand_on_done();  // the node's thread: to the children

  StrandPool& pool;
  Term node = {};     // its name. This and the next are set before the first strand begins
  Term janitor = {};  // the process that is made ready for what is in the lists below
  std::function<void(const StrandFault&)> on_fault = {};  // the same
  std::mutex mutex = {};                                  // guards the next block
  std::vector<Term> released = {};  // pids of killed children whose code has returned
  std::vector<Done> done = {};
  bool over = false;  // the pool may be gone
  SharedDurations calls = {};
  std::function<Time()> clock = {};                // see NativeRuntime::set_clock()
  std::shared_ptr<const RingTime> ring_time = {};  // It is set like `node`, except in a TestWorker.
  // A TestWorker takes the operations of supervisorring/durable.h here.
  std::function<void(const Term& operation)> on_post = {};
};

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
  void begin();  // makes the object
  // False: the mailbox is full, and `event` is as it was.
  bool push(ChildEvent&& event);
  void push_urgent(ChildEvent event);
  // Why the mailbox waits. sys:suspend/1 is only `asked` until the messages before it are handled.
  enum Block : std::uint8_t { congested = 1, suspended = 2, suspend_asked = 4 };
  void block(std::uint8_t blocks) { blocks_.fetch_or(blocks); }
  void unblock(std::uint8_t blocks);
  bool is_blocked(std::uint8_t blocks) const { return (blocks_.load() & blocks) != 0; }
  std::shared_ptr<OpenStream> find_stream(const Term& alias);
  void forget_stream(const Term& alias);
  // The process has ended. No event is handled any more, and what a running callback still asks for
  // is dropped. The object goes when that has returned.
  void kill();
  // What the child wants done since the last call. `room`: an empty vector to be filled next.
  std::vector<ChildAction> take_actions(std::vector<ChildAction> room = {});
  // What waits, oldest first. REQUIRES: a `frozen` was taken and no unfreeze pushed.
  std::vector<ChildEvent> take_mailbox();
  // A callback runs, or an event or an answer is awaited.
  bool is_busy();
  bool is_scheduled();
  // Counts the events whose handling has not begun.
  std::size_t queue_length();
  // Returns nullopt if a running turn holds some of them.
  std::optional<std::vector<Term>> waiting_messages();
  const Worker& worker() const { return worker_; }
  std::string class_name() const;  // empty until the object has been made
  // No callback runs and the object is gone.
  bool is_released() const { return released_.load(std::memory_order_acquire); }

  // ---- any thread ---------------------------------------------------------------------------
  // The action does not wait for the end of a turn.
  void act_now(ChildAction action);
  // With a reason, the consumers are told. Otherwise they see the child end.
  void cancel_streams(const std::optional<Term>& reason = {});
  const StrandHome& home() const { return *home_; }
  const SupervisedChild& child() const { return identity_.child; }
  bool is_server() const { return identity_.is_server; }
  bool is_first_start() const { return identity_.is_first; }
  // Names the module, the class, the callback, the id and the supervisor.
  std::string describe(const char* callback) const;
  std::string log_prefix() const;
  std::string server_name() const;
  // Returns what the child has logged in this turn. REQUIRES: its thread stands still.
  std::vector<std::pair<LogLevel, std::string>> unlogged_lines() const;

  // ---- the strand ---------------------------------------------------------------------------
  Next run_turn() override;
  bool wants_own_thread() const override { return worker_.options.own_thread; }

  // Services of gen_server.
  const Term& pid() const { return identity_.pid; }
  const Term& node() const { return home_->node; }
  Term make_ref();
  void act(ChildAction action) {
    using enum ChildAction::Kind;
    const ChildAction::Kind kind = action.kind;
    if (kind == send || kind == cast || kind == call || kind == erpc || kind == link ||
        kind == join)
      has_contacts_ = true;
    work().actions.push_back(std::move(action));
  }
  void reply(const Term& from, Term value);
  // At the end of this turn the state is saved, once for all that want it.
  void checkpoint(std::optional<Term> reply);  // {From, Reply}
  // Earlier replies may wait for a checkpoint, which must not show half of the next handler.
  void before_coroutine();
  void before_awaited_checkpoint();
  void note_handler(bool only_reads, bool is_coroutine);
  // Takes an operation of supervisorring/durable.h. Returns false if the backlog is full.
  bool post(const Term& operation);
  void after_save(std::function<void()> effect);
  void log(GenServer::Severity, const std::string& text);
  ChildAction take_checkpoint();  // calls save_state()
  void request(ChildAction action, GenServer::Continuation then);
  std::function<void(Term)> when_done(GenServer::Continuation then);
  // Null if a stream with this alias is open.
  std::shared_ptr<OpenStream> open_stream(const Term& consumer, const Term& alias,
                                          std::int64_t window);
  // The child whose code the calling thread runs. Throws std::logic_error if there is none.
  static ChildStrand& running();
  static bool runs_any() { return running_ != nullptr; }
  ActorBase* actor() const;                              // null for other workers
  ServerLayer* server() const { return server_.get(); }  // null for other children, and in init()
  bool is_suspended() const;
  // The calling thread runs this child's code.
  bool runs_here() const { return running_ == this; }
  GenServer::Timer start_timer(Duration delay, std::optional<Term> to, Term message);
  bool cancel_timer(GenServer::Timer timer);
  Term monitor(const Term& target);
  void demonitor(const Term& reference);
  void trap_exit(bool trap);
  bool is_handed_off() const { return handed_off_; }
  void note_no_conflict() { merged_ = false; }

 private:
  static thread_local ChildStrand* running_;

  enum class State : std::uint8_t { fresh, held, running, frozen, ended };
  // The answer that waits for a suspended setup(). Meanwhile the child is `running`, so that it
  // gets its own answers, but any end of it is a failed start.
  enum class Unanswered : std::uint8_t { nothing, init, release };
  struct PendingTimer {
    std::optional<Term> to;
    Term message;
  };
  // What a child needs only while it has something to do.
  struct Work {
    std::vector<ChildEvent> batch;  // taken from the mailbox, handled up to batch_next
    std::size_t batch_next = 0;
    std::list<ChildEvent> postponed;   // taken from the batch while a handler was suspended
    std::size_t handled_bytes = 0;     // in this turn
    unsigned calls = 0;                // the same
    std::vector<ChildAction> actions;  // of this turn
    std::map<std::uint64_t, PendingTimer> timers;
    std::map<std::uint64_t, GenServer::Continuation> continuations;
    std::set<std::vector<std::uint32_t>> monitors;  // words of the references of live monitors
    std::optional<std::uint64_t> freeze;            // the request that waits for a handler
    std::optional<std::vector<Term>> checkpoint;    // asked for in this turn, by these replies
    std::vector<Term> posts;                        // of a server's first init()
    std::list<AfterSave> effects;                   // the same

    bool idle() const {
      return batch_next == batch.size() && postponed.empty() && actions.empty() && timers.empty() &&
             continuations.empty() && monitors.empty();
    }
  };
  Work& work() {
    if (!work_) work_ = std::make_unique<Work>();
    return *work_;
  }

  void wake(std::unique_lock<SmallMutex> lock);
  int handle_mailbox();
  std::optional<ChildEvent> next_event();
  bool has_event() const;
  bool is_answer(const ChildEvent&) const;
  bool holds_messages() const;  // all but answers
  void handle_urgent();
  void dispatch(ChildEvent& event);
  void handle_init();
  void answer_start();
  void continue_start();
  void save_checkpoint();
  void handle_stop(const Term& reason);
  void handle_freeze(std::uint64_t request, bool with_state);
  void handle_unfreeze();
  void handle_release(const Term& state);
  void handle_conflict(const Term& state);
  void handle_message(const Term& message, WallMs deadline);
  void handle_call(const Term& message, WallMs deadline);
  void show_state(const Term& from, const Term& request);
  void handle_suspend(const Term& from);
  void note_deferred(const Term& from, std::size_t first_action);
  void handle_timer(std::uint64_t number);
  void handle_answer(std::uint64_t number, bool ok, const Term& value);
  template <class Callback>
  void guarded(const char* name, Callback&& callback);
  // Returns the reason of the exception that user code has thrown, if any.
  static std::optional<Term> try_callback(const char* name, const std::function<void()>&);
  GenServer::InitResult make_object();
  void destroy_object();
  void react(GenServer::Reaction reaction);
  void crash(Term reason);
  bool wants_checkpoint() const { return work_ && work_->checkpoint; }
  enum class CallTerminate : bool { no, yes };
  void end(Term reason, CallTerminate, std::optional<ChildAction> last_reply = std::nullopt);
  void put_back_batch();
  bool take_batch();
  Next finish_turn(int handled);
  void clean_up();

  void serve(const GenServer::From& from, const Term& request, WallMs deadline);
  void activate_in_test();
  void finish_server_job();
  void run_effects(std::uint64_t count);
  void log_crash(const Term& reason, const Term& message);
  void log_lost_requests();
  void log_end_of_server(const Term& reason, bool is_starting);
  void recover_server(const Term& reason);
  void discard_server_object(const Term& reason);
  void replace_server_object(const Term& reason);
  void report_server();
  void report_suspension();
  void hand_over_actions();
  bool is_idle_server();

  std::atomic<bool> dead_{false};      // set by the node's thread
  std::atomic<bool> released_{false};  // set by the strand
  std::atomic<bool> urgent_pending_{false};
  std::atomic<std::uint8_t> blocks_{0};
  bool trapping_ = false;          // the strand only
  bool is_actor_ = false;          // set before `init_done`
  bool handed_off_ : 1 = false;    // the strand only
  bool merged_ : 1 = false;        // the strand only
  bool has_contacts_ : 1 = false;  // the strand only. It may have subscribed to something
  Unanswered unanswered_ : 2 = Unanswered::nothing;  // the strand only
  State state_ = State::fresh;                       // the strand only
  bool scheduled_ = false;                           // guarded by mutex_
  std::atomic<std::uint16_t> begun_{0};  // events of this turn, which mailbox_count_ includes
  SmallMutex mutex_;                     // guards the next block
  std::uint32_t mailbox_count_ = 0;      // of mailbox_ and what is left of the batch
  std::size_t mailbox_bytes_ = 0;        // the same
  std::vector<ChildEvent> mailbox_;
  std::vector<ChildEvent> urgent_;
  std::vector<ChildAction> outbox_;
  using Streams = std::unordered_map<Term, std::shared_ptr<OpenStream>>;  // by alias
  std::unique_ptr<Streams> streams_;

  const std::shared_ptr<StrandHome> home_;
  const Worker worker_;
  const Identity identity_;

  // The strand only.
  std::unique_ptr<GenServer> object_;
  std::unique_ptr<ServerLayer> server_;                // of a child on demand
  std::atomic<const std::type_info*> class_{nullptr};  // of the object; any thread reads it
  std::unique_ptr<Work> work_;
  std::uint64_t next_number_ = 1;
  std::uint64_t next_reference_ = 1;
};

}  // namespace supervisorring
