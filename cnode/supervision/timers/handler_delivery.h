// HandlerDelivery: what the deliveries of timers and of messages share, since both run a handler.
// That is the marks and turns of suspects (suspects.h), the backoff, and the burial.
//
// After the last crash, the guard of the job appends a dead letter in its place. An operator's
// retry turns that into the timer {'$retry', Source, Id}.
#pragma once

#include <chrono>
#include <string>

#include "supervision/timers/delivery.h"

namespace supervisorring {

class HandlerDelivery : public Delivery {
 public:
  using Delivery::Delivery;

 protected:
  // Health hears of this crash of a row, and of all later ones.
  static constexpr std::int64_t kReportedCrash = 3;

  static std::chrono::milliseconds backoff_of(const RetryPolicy&, std::int64_t earlier_attempts);
  // Returns the delay, if the handler has put its message off.
  static std::optional<std::chrono::milliseconds> delay_asked_in(const ServerAnswer&);

  // Returns the row as a suspect whose last attempt has killed a worker process. Its member has
  // survived, so the mark would not count otherwise.
  static MessageRow after_worker_death(MessageRow);

  // It goes on with one of the next three.
  void try_suspect(ProcessContext&, std::int64_t marks);
  virtual void attempt(ProcessContext&) = 0;
  virtual void bury_suspect(ProcessContext&) = 0;
  virtual void missed_turn(ProcessContext&) = 0;
  bool has_turn() const { return turn_ != Suspects::Turn::none; }
  void end_turn(ProcessContext&) final;
  // Makes the attempt after a write that has found the first row at its server.
  void confirm(ProcessContext&, std::vector<TableOperation> operations);

  table::Append burial(ProcessContext&, const Term& callback, const Term& bytes, const Term& source,
                       const RowNotes&);
  bool has_buried() const { return !dead_.reason.is_nil(); }
  void report_burial(ProcessContext&, const Term& server) const;
  void report_failure(ProcessContext&, const Term& reason, std::chrono::milliseconds pause) const;
  virtual std::string subject() const = 0;

  Term target_pid_;  // the instance that runs the handler
  WallMs confirmed_{};
  Term crash_;                      // the reason of the last attempt
  std::vector<MessageRow> marked_;  // `rows_` as they are saved during the attempt of a suspect

 private:
  void mark(ProcessContext&, std::int64_t marks);
  void confirmed(ProcessContext&, const ServerAnswer&);

  DeadBody dead_;
  Suspects::Turn turn_ = Suspects::Turn::none;
};

}  // namespace supervisorring
