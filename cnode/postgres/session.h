// Session: one member's requests to PostgreSQL, in their order and across lost connections.
//
// It is closed, opening, idle or busy. All requests that wait go out as one transaction.
//
// Invariants:
//   - Requests take effect in the order of submit().
//   - A connection is used only once the server has ended the previous one. The requests whose
//     outcome was lost with that one are then executed again.
//   - A request that is answered `store_unavailable` has not taken effect and never will. One that
//     is answered `not_replicated` stays in the queue.
//
// It is used on the node's thread only, and owns no socket or clock.
#pragma once

#include <deque>
#include <functional>
#include <span>

#include "node/process.h"
#include "store/postgres/sql.h"

namespace supervisorring::postgres {

// Another member may take the children of one that has not renewed its lease for this long. After
// an outage it first waits as long again, so that their holders can reconnect.
inline constexpr std::chrono::milliseconds kLease{5'000};
// How long a write waits for the server.
inline constexpr Duration kWriteTimeout = std::chrono::seconds(5);

// It is drawn at random, and lasts as long as the member's children do.
enum class MemberId : std::int64_t {};
enum class Attempt : bool { first, repeated };

struct Outcome {
  std::span<const sql::Rows> results;  // one for each statement of the request
  Attempt attempt;

  // Returns the first row of that statement, or null.
  const sql::Row* row(std::size_t statement = 0) const {
    return results[statement].empty() ? nullptr : &results[statement].front();
  }
};

struct Request {
  using Answer = std::function<void(ProcessContext&, const Term&)>;

  sql::Transaction statements;  // their parameters begin with $2
  // Takes up the results once they are committed, and returns the answer.
  std::function<Term(ProcessContext&, const Outcome&)> conclude = {};
  Answer answer = {};
  std::optional<Duration> timeout = {};
  bool outlasts_timeout = false;
  // Its only statement takes arrays of bytea, and returns the positions of the elements that it
  // has written. Consecutive requests that differ in their first two parameters then share it.
  bool by_arrays = false;
};

class Session {
 public:
  class Listener {
   public:
    virtual ~Listener() = default;
    // Notifications may have been missed, and other members may have taken this one's children.
    virtual void resumed(ProcessContext&) = 0;
    virtual void notified(ProcessContext&, const std::vector<std::string>& payloads) = 0;
  };
  struct Outage {
    std::string why;
    Instant since;
  };

  Session(sql::Connection& connection, std::string schema, Listener& listener)
      : connection_(connection), schema_(std::move(schema)), listener_(listener) {}

  void start(ProcessContext&, MemberId);
  void submit(ProcessContext&, Request);
  void handle(ProcessContext&, const sql::Event&);
  void sweep(ProcessContext&);  // twice a second
  void forget_callers() { queue_.clear(), sent_.clear(); }

  const std::optional<Outage>& outage() const { return outage_; }
  // It names the database and schema, and is empty until the first connection.
  const std::string& identity() const { return identity_; }
  // False: this member has been out of touch lately, so others may have been, too.
  bool may_take_over(Instant now) const;

 private:
  enum class Phase : std::uint8_t { closed, opening, idle, busy };
  struct Queued {
    Request request;
    std::optional<Instant> until;
    Attempt attempt = Attempt::first;
    // While it is sent: its first statement, and its position in that one's arrays.
    std::size_t statement = 0;
    std::int64_t position = 0;
  };
  using Queue = std::deque<Queued>;

  sql::Statement bound(sql::Statement) const;
  sql::Statement renewal() const;
  void open(Instant now);
  void send(Instant now);
  Queue::iterator add_by_arrays(sql::Transaction&, Queue::iterator next);
  void opened(ProcessContext&, const sql::Results&);
  void committed(ProcessContext&, const sql::Results&);
  void aborted(ProcessContext&, const sql::Aborted&);
  void lost(ProcessContext&, const std::string& why);
  void take_back_sent();
  void expire(ProcessContext&);

  sql::Connection& connection_;
  const std::string schema_;
  Listener& listener_;
  MemberId member_{};
  std::string node_, identity_;
  Phase phase_ = Phase::closed;
  Queue queue_, sent_;
  std::optional<Instant> renewing_;  // when the open transaction, which renews the lease, was sent
  Instant renewed_{}, patient_until_{};
  std::optional<Outage> outage_;
};

}  // namespace supervisorring::postgres
