// ServerRunner: runs the object of a C++ server on demand, on its strand.
//
// Unlike another child, a server outlives its object: after a crash or a deletion it gets a new
// one, and keeps its process and its queue. The ServerLayer records what each callback has done.
#pragma once

#include <functional>
#include <list>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "worker/child/child_runner.h"
#include "worker/child/native_process.h"
#include "worker/server/server_layer.h"

namespace supervisorring {

// Names the server in the log.
std::string server_name(const SupervisedChild&);

// These hints about the code of a server are logged once for each class.
enum class ServerHint : std::uint8_t { transient_state, saved_failure };
// Returns true once for each hint and module. It is thread-safe.
bool claim_hint(ServerHint, const Term& module);

class ServerRunner final : public ChildRunner {
 public:
  explicit ServerRunner(ChildStrand& strand) : strand_(strand) {}

  // It is null until the first init() has returned.
  ServerLayer* layer() { return layer_ ? &*layer_ : nullptr; }

  // ---- ChildRunner ----
  void before_init() override;
  void first_init_done() override;
  void activate(const std::optional<Term>& record) override;
  void finish_setup() override;
  Term comparable(const Term& record) const override { return ServerLayer::comparable(record); }
  bool confirm_start(const Term& record) override;
  void discard_object(const Term& reason) override;
  void serve(const GenServer::From&, const Term& request, WallMs deadline) override;
  bool begin_message(const Term& message) override;
  void begin_timer(const Term& message) override { layer_->set_message(message); }
  void begin_continuation() override;
  void merge(const Term& record) override;
  void handler_stops(Term reason) override { layer_->handler_stops(std::move(reason)); }
  bool awaits_rows() const override { return !row_reads_.empty(); }
  bool brings_rows(const ChildEvent&) const override;
  void finish_job() override;
  bool survive(const Term& reason) override;
  // In the first init(), these three do what they do for a plain child.
  void reply(const Term& from, Term value) override;
  void checkpoint(std::optional<child_action::Reply>) override;
  void save_now(RequestId) override;
  bool is_idle() const override;
  bool is_stopping() const override { return layer_ && layer_->is_stopping(); }
  void before_freeze() override;
  ChildAction freeze(PauseStep) override;
  ChildEvent stop_event(const Term& reason) const override {
    return child_event::StopWhenSaved{reason};
  }
  void close() override;
  void log_end(const Term& reason, bool is_starting) override;

  void run_effects(std::uint64_t count);  // REQUIRES: layer()
  // Answers sys:replace_state/2. No message is handled until the result is saved.
  void replace_state(const Term& from, const Term& function);

  // ---- for the object's code ----
  void note_handler(bool only_reads, bool is_coroutine);
  void refuse_delivery(const Term& reason);
  bool may_post() const { return layer_ ? layer_->may_post() : first_init_ != nullptr; }
  // Returns false if the backlog is full. REQUIRES of all four: may_post()
  bool post(const TablePost& operation);
  void after_save(std::function<void()> effect);
  // Without a value, the row is deleted.
  void change_row(Bytes name, std::optional<Term> value, const durable::RowType& = {});
  // Takes what read_rows() has just given.
  void delete_rows(const Term& rows) { layer_->stage_deletions(rows); }
  // `then` gets the result of a RowRead. If the store refuses it, the handler crashes instead.
  void read_rows(RowsQuery, std::function<void(const Term& rows)> then);

 private:
  // The first init() leaves these for the layer.
  struct FirstInit {
    std::vector<TablePost> posts;
    std::list<AfterSave> effects;
  };

  GenServer::Continuation as_row_read(GenServer::Continuation);
  void ask_for_rows(RowRead, GenServer::Continuation then);
  bool reads_replaced_rows(std::function<void()> then);
  InitialRows take_initial_rows();
  void load_replacement(const Term& from, const Term& state);
  void recover(const Term& reason);
  void replace_object(const Term& reason);
  void report();
  void report_suspension();
  void log_crash(const Term& reason, const Term& message);
  void log_lost_requests();

  ChildStrand& strand_;
  std::optional<ServerLayer> layer_;
  std::unique_ptr<FirstInit> first_init_ = std::make_unique<FirstInit>();  // until it has ended
  std::unique_ptr<InitialRows> initial_rows_;  // It is null unless init() has put any.
  std::vector<RequestId> row_reads_;           // the open ones
  bool needs_new_object_ = false;              // An operator has replaced its state.
};

}  // namespace supervisorring
