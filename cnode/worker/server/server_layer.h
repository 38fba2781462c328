// ServerLayer: the handler of a server on demand, for a C++ worker with save_state(). It lives on
// the worker's strand, and tells the front (server_front.h) what each callback has done.
// erl/server/supervisorring_handler.erl does the same for a module.
//
// After a crash, a new object goes on under the same pid. The crash report is one line with the id,
// the reason and the request.
#pragma once

#include <cstdint>
#include <functional>
#include <list>
#include <map>
#include <memory>
#include <optional>
#include <unordered_map>
#include <utility>
#include <variant>
#include <vector>

#include "supervisorring/gen_server.h"
#include "worker/rows/staged_rows.h"
#include "worker/server/call_format.h"
#include "worker/server/message_table.h"
#include "worker/server/server_record.h"
#include "worker/server/server_reports.h"

namespace supervisorring {

// Both return the ring's time.
std::chrono::microseconds exact_wall_time(const ChildStrand&);
WallMs wall_time(const ChildStrand&);
// Returns the same, or the clock of a sandbox. Deadlines never go by that.
std::chrono::microseconds timer_time(const ChildStrand&);

// A function of durable::after_save().
struct AfterSave {
  std::shared_ptr<GenServer> replaced;  // It may refer to this object, which has a successor now.
  std::function<void()> run;
};

// The values that init() has put, by the names of their rows. As the state that init() leaves, they
// count only if the server has no saved one.
using InitialRows = std::map<Bytes, Term>;

// A state as save_state() gives it, or as an Actor has written it straight to bytes.
using TermOrSnapshot = std::variant<Term, Snapshot>;

class ServerLayer {
 public:
  // The posts and effects are those of the first object's init().
  ServerLayer(ChildStrand& strand, std::vector<TablePost> posts, std::list<AfterSave> effects)
      : strand_(strand) {
    job_.effects = std::move(effects);
    job_.activation_posts = std::move(posts);
  }

  // ---- activation. These call the worker, and may throw what it throws --------------------------
  // After init(), with the record if one was saved.
  void activate(GenServer&, const std::optional<Term>& record, const InitialRows&);
  // For the object that replaces one that has crashed or was deleted.
  void reactivate(GenServer&, const InitialRows&);
  // For a setup() that was still suspended at the activation.
  void finish_setup(GenServer&);
  // Takes all but the state of a record, and reports its requests.
  void take_rows(const Term& record);
  // Throws Exit if the class of a new object would refuse that record for a fault of its own. It
  // returns whether it had to give the record to the object, which must then serve nobody.
  enum class Used : bool { no, yes };
  static Used check_example(GenServer&, const ServerRecord&);
  // The worker has got the state of a module (takeover.h).
  bool takes_over() const { return takes_over_; }
  // Returns the structs with their defaults that the record has (worker/child/later_fields.h).
  const Term& defaults() const { return defaults_; }
  void note_outdated();
  // Gives the object a state that an operator has made. Throws what the object throws.
  static void replace_state(GenServer&, const Term& state);
  // Returns {Version, State} for a state that is to be imported, unless the class would lose a part
  // of it. The object has not been started.
  static Result<Term> check_import(GenServer&, const Term& state);
  bool has_stepped() const { return has_stepped_; }
  static Term state_in(const Term& record);
  // Returns {Version, State} for a record, or for a result of save_state().
  static Term comparable(const Term&);
  server_report::Contents last_good() const;

  // ---- one message -----------------------------------------------------------------------------
  // Returns false if the call is too late. 0 is no deadline.
  bool begin_call(const Term& from, const ServerCall&, WallMs deadline);
  void begin_cast();
  // It is for the log, and stays while the server stops.
  void set_message(const Term& message) { message_ = message; }
  const Term& message() const { return message_; }
  // The state is not encoded after a message for which only the first of these was called.
  void only_reads() { job_.reads = true; }
  void may_change() { job_.may_change = true; }
  struct DueMessage {
    bool is_cast;
    Term message;
  };
  // Follows begin_call(). Returns what the worker has to handle, if anything.
  std::optional<DueMessage> serve_dispatcher(const Term& request);
  // The handler runs for a saved timer or message.
  bool is_delivery() const { return job_.is_delivery; }
  // No handler has run for it, so it fails as after a crash, and the object stays.
  void refuse_delivery(const Term& reason);
  void fail_deferred(const Term& why) { report_.emplace_back(server_report::FailDeferred{why}); }
  void reply(const Term& from, Term value) { job_.replies.emplace_back(from, std::move(value)); }
  // No handler has run for the call, so the ledger does not remember this reply.
  void answer_unhandled(const Term& value);
  void force_save() { job_.must_save = true; }
  void delete_itself() { job_.deletes = true; }
  void stop(Term reason) { stop_reason_ = std::move(reason); }
  void handler_stops(Term reason) {
    job_.stops = true;
    stop(std::move(reason));
  }
  // Returns {Key, KeepUntil, BlockedServers} for a call to that {Supervisor, Id}.
  Term inner_call(const Term& target, Duration timeout, bool blocks);
  void inner_reply(const Term& receipt) {
    report_.emplace_back(server_report::InnerReply{receipt});
  }
  // Notes the state and the replies so far. Throws Exit if the state is too large.
  void step(GenServer&);
  // The handler is done. Returns false if the server has deleted itself, and needs a new object.
  // Throws Exit if a request has returned an abnormal stop, which then counts as a crash.
  bool finish(GenServer&);
  // Returns false if the server gives up, instead of going on with a new object.
  bool crashed(const Term& reason);
  void give_up(const Term& reason);

  // ---- timers and messages ---------------------------------------------------------------------
  // The old object is about to terminate, and a new one to be made.
  void close_posts();
  void open_posts() {
    posts_ = Posts::held;
    phase_ = Phase::in_init;
  }
  bool may_post() const { return posts_ != Posts::refused; }
  // Takes an operation for the next step. Returns false if the backlog is full.
  bool post(const TablePost& operation);
  // The message or timer whose handler runs comes again. Returns false if there is none.
  bool postpone(std::chrono::milliseconds);
  // Tells whether a fault of the running callback is to be blamed on its message alone. A server
  // that has a dead letter already may fail on every message, and needs a quarantine.
  bool blames_message() const { return is_delivery() && !messages_->has_dead_letters(); }
  // The successor takes the state for saved, so it needs what the activation has posted with it.
  void prepare_handoff();

  // ---- the application's rows ------------------------------------------------------------------
  // An object is active once its activation has been reported.
  enum class Phase : std::uint8_t { in_init, loading, activating, active };
  Phase phase() const { return phase_; }
  Term version() const;  // of the state. REQUIRES: the object has loaded it.
  void note_row_read() { has_read_rows_ = true; }
  bool has_used_rows() const { return has_read_rows_ || staged_rows_; }
  // Without a value, the row is deleted. REQUIRES: as for version()
  void stage_row(Bytes name, const std::optional<Term>& value, const durable::RowType& = {});
  void stage_deletions(const Term& rows);
  const std::shared_ptr<StagedRows>& staged_rows() const { return staged_rows_; }
  // A successor would take the state of init() for saved, and drop the rows that belong to it.
  bool needs_step_before_handoff() const {
    return activation_awaits_step_ && stored_ == Stored::nothing;
  }
  // Tells whether finish() is going to take a step.
  bool ends_with_step() const;

  // ---- effects ---------------------------------------------------------------------------------
  void after_save(std::function<void()> effect) { job_.effects.push_back({{}, std::move(effect)}); }
  // Passes so many to `run`, apart from the job of a handler that may be suspended.
  void run_effects(std::uint64_t count, const std::function<void(const AfterSave&)>& run);
  bool has_effects() const { return !effects_.empty() || !job_.effects.empty(); }
  // Keeps a replaced object until the effects that may refer to it have run.
  void keep_for_effects(const std::shared_ptr<GenServer>& replaced);
  std::size_t waiting_effects() const { return effects_.size(); }
  void drop_effects();

  void count_crash(const Term& reason) { report_.emplace_back(server_report::Crashed{reason}); }
  std::vector<ServerEvent> take_report() { return std::exchange(report_, {}); }
  bool is_stopping() const { return stop_reason_.has_value(); }

 private:
  // Posts are held during an activation, staged after it, and refused once the object ends.
  enum class Posts : std::uint8_t { held, staged, refused };
  enum class Stored : std::uint8_t { nothing, deletion, state };  // once the reports are saved
  struct Job {
    std::optional<Instant> began;  // of a request
    bool reads = false, may_change = false;
    Term from;
    Term callers;  // the servers that wait for the request
    std::optional<Term> key;
    WallMs keep{}, inner_calls_kept_until{};
    std::unordered_map<Term, std::int64_t> inner_calls;  // how many, by target
    std::vector<std::pair<Term, Term>> replies;
    std::vector<TablePost> activation_posts;
    std::list<AfterSave> effects;
    bool must_save = false, deletes = false, stops = false;
    bool is_delivery = false, has_no_handler = false, has_stepped = false;
  };

  Term current_state(GenServer&);
  TermOrSnapshot state_after_handler(GenServer&);
  std::optional<Snapshot> take_state(TermOrSnapshot state, bool must_save);
  void load(GenServer&, const ServerRecord&);
  void run_activate(GenServer&, const InitialRows&);
  void report_activation(const Term& loaded);
  void report_own_rows(std::size_t total_bytes);
  void report_replies();
  void add_defaults(const Term& structs);
  MessageTable& messages(std::span<const store::SideRow> = {});
  void report_edits();
  void hold_posts();
  void stage_held();
  void report_held();

  ChildStrand& strand_;
  TermOrSnapshot state_;          // the last good one
  Term unclaimed_ = atom("nil");  // the stored state, for as long as save_state() gives none
  Job job_;
  Term message_;
  Term defaults_;
  std::list<AfterSave> effects_;  // Their steps have been reported.
  std::vector<ServerEvent> report_;
  std::optional<Term> stop_reason_;
  Duration handler_time_{};  // a moving average
  int idle_crashes_ = 0;
  Posts posts_ = Posts::held;
  Stored stored_ = Stored::nothing;
  bool takes_over_ = false;
  bool has_stepped_ = false;
  bool activation_has_changed_ = false;  // and no step has followed
  // The activation has changed rows, which only a step can save. So nothing else that it has done
  // is reported before that step, and a crash or a handoff makes it run again.
  bool activation_awaits_step_ = false;
  bool has_read_rows_ = false;
  Phase phase_ = Phase::in_init;
  std::size_t own_row_bytes_ = 0;
  std::shared_ptr<StagedRows> staged_rows_;  // It is null unless the job has changed rows.
  // What the activation has posted waits for the first step at which the server has a saved state.
  std::vector<TablePost> held_;
  std::unique_ptr<MessageTable> messages_;  // null until it is needed
};

}  // namespace supervisorring
