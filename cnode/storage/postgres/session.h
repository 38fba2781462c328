// Session: one member's requests to PostgreSQL, across lost connections, poolers and failovers.
//
//   closed -> connecting -> finding -> (migrating) -> inspecting -> registering -> idle <-> busy
//
// Each transaction advances the member's receipt in the database. That fences the transactions of
// earlier connections, and shows whether the server has lost one that it had acknowledged.
//
// Invariants:
//   - The requests of one subject take effect in the order of submit().
//   - Requests are sent only once no earlier transaction can commit. Those whose outcome was lost
//     are then executed again.
//   - A request that is answered `store_unavailable` has not taken effect and never will. One that
//     is answered `not_replicated` stays in the queue if it is repeatable.
//   - Behind a pooler, no setting or lock outlasts its transaction.
//   - A member whose transactions the server has lost goes on under a new id, without its claims.
//
// It moves on from a host that refuses it, hangs or is read-only, and gives up a connection that is
// silent for 10 s. A write that waits for a locked row fails as in an outage. If the server refuses
// a statement, its message is logged.
//
// It is used on the node's thread only, and owns no socket or clock.
#pragma once

#include "otp/util/streak.h"
#include "storage/postgres/request_queue.h"

namespace supervisorring::postgres {

// Another member may take the children of one that has not renewed its lease for this long. After
// an outage it first waits as long again, so that their holders can reconnect.
inline constexpr std::chrono::milliseconds kLease{5'000};
// How long a write waits for the server.
inline constexpr Duration kWriteTimeout = std::chrono::seconds(5);

// It is drawn at random, and lasts as long as the member's claims do.
enum class MemberId : std::int64_t {};
inline MemberId draw_member_id(ProcessContext& context) {
  return MemberId{static_cast<std::int64_t>(context.random() >> 2)};
}

// All but the first have no lease, and are open only while they are used. They write only
// states with many side rows.
enum class Purpose : std::uint8_t {
  member,
  scans,
  backup,  // Each of its connections reads one snapshot, or imports one state in pieces.
};

class Session {
 public:
  class Listener {
   public:
    virtual ~Listener() = default;
    // Notifications may have been missed, and other members may have taken this one's children.
    virtual void resumed(ProcessContext&) = 0;
    virtual void notified(ProcessContext&, const std::vector<std::string>& payloads) = 0;
    // The database has gone back in time, and this is the member's new id.
    virtual void rewound(ProcessContext&, MemberId) = 0;
    // Returns why missing tables must not be created now, or nothing.
    virtual std::string why_not_create(Instant now) const = 0;
  };
  struct Options {
    std::string schema;
    std::string cluster = {};   // its configured name, if any
    std::string identity = {};  // of the tables that this node has used before, if any
    std::string identity_file = {};
    Purpose purpose = Purpose::member;
  };
  struct Outage {
    std::string why;
    Instant since;
    bool is_refused = false;  // The last connection could not be opened.
  };

  Session(sql::Connection& connection, Options options, Listener& listener);

  void start(ProcessContext&, MemberId);
  // The statements of another purpose then have the id of that session's member.
  void act_for(const Session& member) { member_ = member.member_; }
  void submit(ProcessContext&, Request);
  void handle(ProcessContext&, const sql::Event&);
  void tick(ProcessContext&);  // twice a second
  void forget_callers();
  // The next transaction fetches what others have announced so far.
  void poll_soon() { must_poll_ = true; }
  // For the purpose `backup`. The next request begins a transaction that the following ones
  // continue, unless this returns false because the last one is still in use.
  enum class Access : bool { reads, writes };
  bool begin_long_transaction(Access, Instant now);
  void end_long_transaction() { is_spent_ = true; }

  const std::optional<Outage>& outage() const { return outage_; }
  // Tells whether requests keep failing or waiting although the server is available.
  const std::optional<Outage>& stall() const { return stall_; }
  // It names the database and schema, and is empty until the first connection.
  const std::string& identity() const { return identity_; }
  // The tables have been missing for a while, and the listener forbids creating them.
  bool lacks_tables() const { return misses_ > kQuietMisses; }
  bool is_pooled() const { return is_pooled_; }
  Instant lease_end() const { return renewed_ + kLease; }
  bool has_lease(Instant now) const { return now < lease_end(); }
  // False: this member has been out of touch lately, so others may have been, too.
  bool may_take_over(Instant now) const;
  // The nodes that had a lease at the last renewal, this one included.
  const std::vector<std::string>& live_nodes() const { return live_nodes_; }

 private:
  enum class Phase : std::uint8_t {
    closed,
    connecting,
    finding,
    migrating,
    inspecting,
    registering,
    idle,
    busy,
  };
  struct Renewal {
    Instant sent;
    std::size_t clock, lease;  // the positions of kFollowClock and kRenewLease
  };
  // Another member may have created the tables just after this one looked.
  static constexpr std::uint64_t kQuietMisses = 4;

  bool is_member() const { return options_.purpose == Purpose::member; }
  sql::Statement configuration(Phase) const;
  sql::Transaction begin(Phase) const;
  void execute(Phase, sql::Transaction);
  void begin_renewal(sql::Transaction&, Instant now);
  void append_renewal(sql::Transaction&);

  void open();
  void connected(const sql::Opened&);
  void found(ProcessContext&, const sql::Row&);
  void inspect();
  void inspected(ProcessContext&, const sql::Row&);
  void register_member(Instant now);
  void registered(ProcessContext&, const sql::Results&);
  void opening_failed(ProcessContext&, const sql::Aborted&);
  void refuse_tables(ProcessContext&, const std::string& what);
  std::int64_t least_epoch(Instant now) const;

  void watch_progress(ProcessContext&);
  void send(Instant now);
  void committed(ProcessContext&, const sql::Results&);
  void concluded(ProcessContext&, const sql::Results&);
  bool has_clock_jumped(ProcessContext&, const Renewal&, const sql::Results&) const;
  void renewed(const Renewal&, const sql::Results&, Instant now);
  void pass_on_changes(ProcessContext&, const sql::Rows&);
  void aborted(ProcessContext&, const sql::Aborted&);
  void close();
  void lost(ProcessContext&, const std::string& why);

  sql::Connection& connection_;
  Options options_;
  Listener& listener_;
  MemberId member_{};
  std::string node_, identity_;
  Phase phase_ = Phase::closed;
  Access access_ = Access::reads;
  RequestQueue requests_;
  std::optional<Outage> outage_, stall_;
  Streak setbacks_;
  std::string last_error_;
  Instant last_error_at_{};
  std::uint64_t misses_ = 0;
  bool is_pooled_ = false, was_aborted_ = false, must_poll_ = false, is_spent_ = false;
  std::size_t statements_ = 0;  // in the open transaction
  Instant next_complaint_{};
  std::optional<Renewal> renewing_;  // in the open transaction
  Instant renewed_{}, patient_until_{}, committed_{};
  std::chrono::milliseconds server_time_{};  // at `renewed_`
  std::int64_t receipt_ = 0;                 // the last that the server has acknowledged
  std::string server_start_, changes_cursor_;
  std::int64_t least_epoch_ = 0;  // at `least_epoch_at_`
  Instant least_epoch_at_{};
  std::vector<std::string> live_nodes_;
};

}  // namespace supervisorring::postgres
