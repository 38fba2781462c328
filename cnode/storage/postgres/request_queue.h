// RequestQueue: decides which requests share a transaction, so that a locked row or an error
// affects only the requests of its subject.
//
// When a statement fails, its requests become suspects. Transactions of
// suspects take turns with those of the other requests, and each failure halves their size. A
// suspect that has failed on its own is parked until the next tick.
//
// Invariants:
//   - The waiting and the sent requests are each in the order of add().
//   - No request is sent while an earlier one of its subject waits.
#pragma once

#include <cstdint>
#include <list>
#include <optional>
#include <span>

#include "cluster/member/store_result.h"
#include "otp/node/process.h"
#include "otp/util/shared_function.h"
#include "storage/postgres/sql.h"

namespace supervisorring::postgres {

enum class Attempt : bool { first, repeated };

struct Outcome {
  std::span<const sql::Rows> results;  // one for each statement of the request
  Attempt attempt;

  // Returns the first row of that statement, or null.
  const sql::Row* row(std::size_t statement = 0) const {
    return results[statement].empty() ? nullptr : &results[statement].front();
  }
};

// What the users of a Session ask of the database.
struct Request {
  using Answer = StoreAnswer;

  sql::Transaction statements;  // their parameters begin with $2
  // Takes up the results once they are committed, and returns the answer.
  SharedFunction<StoreResult(ProcessContext&, const Outcome&)> conclude = {};
  Answer answer = {};
  std::optional<Duration> timeout = {};
  bool outlasts_timeout = false;
  // Its only statement takes arrays of bytea, and returns the positions of the elements that it
  // has written. Consecutive requests that differ in their first two parameters then share it.
  bool by_arrays = false;
  // The requests of one subject keep their order. By default it is the first parameter if that is
  // a bytea, and so the key of a child.
  std::string subject = {};
  // False: it is not sent again once its outcome was lost or its time is up.
  bool is_repeatable = true;
  // If it is set, the statements only read, and it returns those that take their place.
  SharedFunction<sql::Transaction(const Outcome&)> sequel = {};
};

class RequestQueue {
 public:
  void add(Request, Instant now);
  bool is_empty() const { return waiting_.empty() && sent_.empty(); }
  // Returns how long the oldest request has been here.
  Duration longest_wait(Instant now) const;
  void clear() {
    waiting_.clear();
    sent_.clear();
  }
  // Answers the requests whose time is up, and lets the parked ones try again.
  void tick(ProcessContext&);

  // Chooses the requests of the next transaction, and returns false if there are none.
  bool choose();
  // True: there are suspects, so a row is probably locked.
  bool expects_locks() const { return expects_locks_; }
  void append_chosen(sql::Transaction&);

  // One of these follows each transaction. Those with a `statement` return whether it belonged to a
  // request. A failure of the commit itself may belong to any.
  static constexpr std::size_t kCommit = SIZE_MAX;
  void committed(ProcessContext&, const sql::Results&);
  bool contended(std::size_t statement);
  bool refused(ProcessContext&, std::size_t statement, const std::string& why);
  void rolled_back();
  void outcome_lost(ProcessContext&);

 private:
  enum class Standing : std::uint8_t { ordinary, suspect, parked };
  struct Queued {
    Request request;
    std::uint64_t number = 0;
    Instant added;
    std::optional<Instant> until;
    Attempt attempt = Attempt::first;
    Standing standing = Standing::ordinary;
    bool is_abandoned = false;  // It has been answered, and ends with its transaction.
    std::size_t company = 0;    // the most requests in its transaction
    // While it is sent: its first statement, and its position in that one's arrays.
    std::size_t statement = 0;
    std::int64_t position = 0;

    bool has(std::size_t index) const {
      if (index == kCommit) return !request.statements.empty();
      return index >= statement && index < statement + request.statements.size();
    }
  };
  using Queue = std::list<Queued>;

  void choose(Standing);
  Queue::iterator append_by_arrays(sql::Transaction&, Queue::iterator next);

  Queue waiting_, sent_;
  std::uint64_t numbers_ = 0;
  Standing turn_ = Standing::ordinary;
  bool expects_locks_ = false;
  bool has_untried_ = false;  // The last turn of the suspects has found some.
};

}  // namespace supervisorring::postgres
