#include "storage/postgres/session.h"

#include <algorithm>
#include <initializer_list>
#include <utility>

#include "storage/postgres/intended_schema.h"
#include "storage/postgres/schema.h"
#include "storage/postgres/session_statements.h"

namespace supervisorring::postgres {

namespace {

// Behind a pooler a renewal also polls for changes, so each tick has one.
constexpr Duration kRenewalInterval = std::chrono::milliseconds(900);
constexpr Duration kPollingInterval = std::chrono::milliseconds(400);
constexpr Duration kScansStayOpen = std::chrono::seconds(5);
constexpr Duration kSnapshotStaysOpen = std::chrono::seconds(60);
// This is less than the timeout of a write, and more than that of a probe.
constexpr Duration kLongWait = std::chrono::seconds(3);
constexpr std::uint64_t kFewestSetbacks = 3;
constexpr Duration kComplaintInterval = std::chrono::seconds(10);
// No transaction is delayed for this long, and `changes` keeps its rows for longer.
constexpr std::chrono::seconds kNotableJump{30};

enum class Failure : std::uint8_t {
  contention,  // a deadlock, a lock timeout, or a cancelled statement
  data,        // The request would fail again.
  outage,      // The server takes no writes, or has lost the tables or the prepared statements.
  other,       // It may pass, as a missing privilege does.
};

Failure failure_of(const std::string& sqlstate) {
  const auto is_in = [&](std::initializer_list<const char*> classes) {
    return std::ranges::any_of(classes,
                               [&](const char* each) { return sqlstate.starts_with(each); });
  };
  if (is_in({"40", "55P03", "57014"})) return Failure::contention;
  if (is_in({"22", "23", "54", "P0", "XX"})) return Failure::data;
  if (sqlstate.empty() ||
      is_in({"08", "0A", "25", "26", "3D", "3F", "42P0", "42883", "53100", "57"}))
    return Failure::outage;
  return Failure::other;
}

// kFirstReceipt deletes the receipts of members that have been away for twice as long.
constexpr Duration kReceiptsAreKept = std::chrono::hours(24);
constexpr const char* kMigrationRemedy =
    ". Have the owner of the database run the SQL that `ringnode schema --role ROLE` prints";

}  // namespace

Session::Session(sql::Connection& connection, Options options, Listener& listener)
    : connection_(connection), options_(std::move(options)), listener_(listener) {}

void Session::start(ProcessContext& context, MemberId member) {
  member_ = member;
  node_ = context.node_name().atom_name();
  open();
}

void Session::submit(ProcessContext& context, Request request) {
  requests_.add(std::move(request), context.time().now);
  if (phase_ == Phase::closed && !is_member() && !outage_) open();
  else send(context.time().now);
}

bool Session::begin_long_transaction(Access access, Instant now) {
  if (!requests_.is_empty()) return false;
  if (phase_ == Phase::idle && (is_spent_ || now - committed_ >= kScansStayOpen)) close();
  is_spent_ = false;
  if (phase_ == Phase::closed) access_ = access;
  return phase_ == Phase::closed;
}

bool Session::may_take_over(Instant now) const {
  return !outage_ && now >= patient_until_ && has_lease(now);
}

void Session::tick(ProcessContext& context) {
  const Instant now = context.time().now;
  watch_progress(context);
  requests_.tick(context);
  const bool is_needed = is_member() ? !node_.empty() : !requests_.is_empty();
  // An import that nobody continues has a lock on its child.
  const bool has_snapshot = options_.purpose == Purpose::backup && access_ == Access::reads;
  const bool is_unused =
      is_spent_ || now - committed_ >= (has_snapshot ? kSnapshotStaysOpen : kScansStayOpen);
  if (phase_ == Phase::closed && is_needed) open();
  else if (phase_ == Phase::idle && !is_needed && is_unused) close();
  else send(now);
}

void Session::watch_progress(ProcessContext& context) {
  const Instant now = context.time().now;
  // An outage is reported as that, and a backup reports to its operator.
  if (outage_ || options_.purpose == Purpose::backup) setbacks_.end();
  else if (requests_.longest_wait(now) >= kLongWait) setbacks_.add(now);

  if (!setbacks_.is_lasting(now) || setbacks_.count() < kFewestSetbacks) return stall_.reset();
  const bool has_error = !last_error_.empty() && last_error_at_ >= setbacks_.first();
  const std::string why =
      "requests to PostgreSQL keep " + (has_error ? "failing: " + last_error_ : "waiting") +
      "; look for locks and long transactions in pg_stat_activity, and into the server's log";
  if (!stall_) context.log(LogLevel::warning, why);
  stall_ = Outage{why, setbacks_.first()};
}

// ---- sending ---------------------------------------------------------------------------------

sql::Statement Session::configuration(Phase phase) const {
  return {kConfigure,
          {sql::text(options_.schema), sql::boolean(is_pooled_),
           sql::boolean(phase == Phase::busy && is_member())}};
}

sql::Transaction Session::begin(Phase phase) const {
  return is_pooled_ ? sql::Transaction{configuration(phase)} : sql::Transaction{};
}

void Session::execute(Phase phase, sql::Transaction transaction) {
  for (sql::Statement& each : transaction)
    if (!sql::begins_long_transaction(each))
      each.parameters.insert(each.parameters.begin(),
                             sql::bigint(static_cast<std::int64_t>(member_)));
  phase_ = phase;
  statements_ = transaction.size();
  connection_.execute(std::move(transaction));
}

void Session::begin_renewal(sql::Transaction& transaction, Instant now) {
  renewing_ = Renewal{now, transaction.size(), 0};
  const auto elapsed = std::chrono::duration_cast<std::chrono::milliseconds>(now - renewed_);
  transaction.push_back({kFollowClock,
                         {sql::bigint(server_time_.count()), sql::bigint(elapsed.count()),
                          sql::bigint(kLease.count())}});
}

void Session::append_renewal(sql::Transaction& transaction) {
  renewing_->lease = transaction.size();
  transaction.push_back({kRenewLease,
                         {sql::text(node_), sql::bigint(kLease.count()), sql::boolean(is_pooled_),
                          sql::text(options_.cluster)}});
  transaction.push_back({kLiveMembers});
}

void Session::send(Instant now) {
  if (phase_ != Phase::idle) return;
  const bool renews =
      is_member() && (std::exchange(must_poll_, false) ||
                      now - renewed_ >= (is_pooled_ ? kPollingInterval : kRenewalInterval));
  // Requests that keep failing must not cost the lease.
  const bool has_requests = !(renews && was_aborted_) && requests_.choose();
  if (!has_requests && !renews) return;
  sql::Transaction transaction = begin(Phase::busy);
  renewing_.reset();
  if (renews) {
    begin_renewal(transaction, now);
    transaction.push_back({kEndSessions, {sql::boolean(false)}});
    append_renewal(transaction);
    if (is_pooled_) transaction.push_back({kReadChanges, {sql::text(changes_cursor_)}});
  }
  if (requests_.expects_locks()) transaction.push_back({kWaitBriefly});
  requests_.append_chosen(transaction);
  if (is_member())
    transaction.push_back({kNextReceipt, {sql::bigint(receipt_), sql::bytea(server_start_)}});
  execute(Phase::busy, std::move(transaction));
}

// ---- outcomes --------------------------------------------------------------------------------

void Session::handle(ProcessContext& context, const sql::Event& event) {
  if (phase_ == Phase::closed) return;
  if (const auto* news = std::get_if<sql::Notified>(&event)) {
    listener_.notified(context, news->payloads);
  } else if (const auto* end = std::get_if<sql::Lost>(&event)) {
    requests_.outcome_lost(context);
    lost(context, end->why);
  } else if (const auto* abort = std::get_if<sql::Aborted>(&event)) {
    if (phase_ == Phase::busy) aborted(context, *abort);
    else opening_failed(context, *abort);
  } else if (const auto* opened = std::get_if<sql::Opened>(&event)) {
    connected(*opened);
  } else {
    committed(context, std::get<sql::Committed>(event).results);
  }
  send(context.time().now);
}

void Session::committed(ProcessContext& context, const sql::Results& results) {
  const auto last_row = [&] { return results.back().empty() ? sql::Row{} : results.back()[0]; };
  switch (phase_) {
    case Phase::finding: return found(context, last_row());
    case Phase::migrating: return inspect();
    case Phase::inspecting: return inspected(context, last_row());
    case Phase::registering: return registered(context, results);
    case Phase::busy: return concluded(context, results);
    case Phase::closed:
    case Phase::connecting:
    case Phase::idle: return;
  }
}

// The phase stays `busy` until all are answered, so that what they submit shares a transaction.
void Session::concluded(ProcessContext& context, const sql::Results& results) {
  const Instant now = committed_ = context.time().now;
  ++receipt_;
  was_aborted_ = false;
  if (std::exchange(outage_, std::nullopt) && is_member())
    context.log(LogLevel::notice, "PostgreSQL is available again");
  if (const auto renewal = renewing_) {
    const bool has_lapsed = !has_lease(now) || has_clock_jumped(context, *renewal, results);
    renewed(*renewal, results, now);
    if (is_pooled_) pass_on_changes(context, results.at(renewal->lease + 2));
    if (has_lapsed) {
      patient_until_ = now + kLease;
      listener_.resumed(context);
    }
  }
  requests_.committed(context, results);
  phase_ = Phase::idle;
}

bool Session::has_clock_jumped(ProcessContext& context, const Renewal& renewal,
                               const sql::Results& results) const {
  const sql::Rows& rows = results.at(renewal.clock);
  if (rows.empty()) return false;
  const auto jump = std::chrono::round<std::chrono::seconds>(
      std::chrono::milliseconds(rows[0].bigint(0)) - server_time_ - (renewal.sent - renewed_));
  if (std::chrono::abs(jump) < kNotableJump) return false;
  context.log(LogLevel::warning,
              "the clock of PostgreSQL has jumped by " + std::to_string(jump.count()) + " s");
  return true;
}

void Session::renewed(const Renewal& renewal, const sql::Results& results, Instant now) {
  renewed_ = renewal.sent;
  for (const sql::Row& row : results.at(renewal.clock))
    server_time_ = std::chrono::milliseconds(row.bigint(0));
  for (const sql::Row& row : results.at(renewal.lease))
    if (row.bigint(0) > least_epoch(now)) {
      least_epoch_ = row.bigint(0);
      least_epoch_at_ = now;
    }
  live_nodes_.clear();
  for (const sql::Row& row : results.at(renewal.lease + 1)) live_nodes_.emplace_back(row.bytes(0));
}

void Session::pass_on_changes(ProcessContext& context, const sql::Rows& rows) {
  changes_cursor_ = rows.at(0).bytes(0);
  std::vector<std::string> payloads;
  for (const sql::Row& row : std::span(rows).subspan(1)) payloads.emplace_back(row.bytes(0));
  listener_.notified(context, payloads);
}

void Session::aborted(ProcessContext& context, const sql::Aborted& abort) {
  was_aborted_ = true;
  const Instant now = context.time().now;
  const Failure failure = failure_of(abort.code);
  const bool blames_commit = abort.statement >= statements_ && failure == Failure::data;
  const std::size_t statement =
      blames_commit ? RequestQueue::kCommit : std::min(abort.statement, statements_);
  if (options_.purpose == Purpose::backup) {
    requests_.refused(context, RequestQueue::kCommit, abort.why);
    return close();
  }
  if (failure == Failure::outage) return lost(context, abort.why);
  last_error_ = abort.why;
  last_error_at_ = now;
  // After any other failure the request is repeated, and so counts by its wait.
  if (failure == Failure::data) setbacks_.add(now);
  const bool is_of_request = failure == Failure::data
                                 ? requests_.refused(context, statement, abort.why)
                                 : requests_.contended(statement);
  if (!is_of_request && (failure != Failure::contention || !has_lease(now)))
    return lost(context, abort.why);
  if (!abort.code.starts_with("40") && abort.code != "55P03" && now >= next_complaint_) {
    next_complaint_ = now + kComplaintInterval;
    context.log(LogLevel::error, "PostgreSQL has refused a request: " + abort.why);
  }
  phase_ = Phase::idle;
}

void Session::close() {
  connection_.close();
  phase_ = Phase::closed;
  requests_.rolled_back();
}

void Session::lost(ProcessContext& context, const std::string& why) {
  const bool is_refused = phase_ == Phase::connecting;
  close();
  live_nodes_.clear();
  if (!outage_ || outage_->why != why)
    context.log(LogLevel::warning, std::string("PostgreSQL is not available") +
                                       (is_member() ? ": " : " for a backup or scan: ") + why);
  outage_ = Outage{why, outage_ ? outage_->since : context.time().now, is_refused};
}

// ---- opening ---------------------------------------------------------------------------------

void Session::open() {
  phase_ = Phase::connecting;
  connection_.open();
}

void Session::connected(const sql::Opened& opened) {
  is_pooled_ = opened.is_pooled;
  sql::Transaction transaction{configuration(Phase::finding),
                               {kFindTables, {sql::text(options_.schema)}}};
  if (options_.purpose == Purpose::backup)
    transaction.insert(
        transaction.begin(),
        {{access_ == Access::reads ? sql::kBeginSnapshot : sql::kBeginParts}, {kLimitSnapshot}});
  execute(Phase::finding, std::move(transaction));
}

void Session::found(ProcessContext& context, const sql::Row& row) {
  const bool exist = row.boolean(0), are_current = row.boolean(1), are_usable = row.boolean(2);
  const std::string intended = intended_schema(options_.schema);
  if (!exist && options_.schema != intended) {
    options_.schema = intended;
    return execute(Phase::finding,
                   {configuration(Phase::finding), {kFindTables, {sql::text(intended)}}});
  }
  if (!is_member()) {
    phase_ = Phase::idle;
    return;
  }
  if (!exist && !options_.identity.empty()) return refuse_tables(context, "have vanished");
  if (const auto why = exist ? "" : listener_.why_not_create(context.time().now); !why.empty()) {
    ++misses_;
    if (!lacks_tables()) return close();
    return lost(context, "the schema " + options_.schema + " has no tables, " + why);
  }
  misses_ = 0;
  if (exist && !are_usable)
    return lost(context, "permission denied for schema " + options_.schema + kMigrationRemedy);
  if (exist && are_current) return inspect();
  sql::Transaction transaction = begin(Phase::migrating);
  transaction.push_back({kWaitLong});
  for (const char* const step : kMigrations) transaction.push_back({step});
  execute(Phase::migrating, std::move(transaction));
}

void Session::refuse_tables(ProcessContext& context, const std::string& what) {
  lost(context, "the tables in the schema " + options_.schema + " " + what +
                    ". Restore them, or to go on without their data, stop all members and delete " +
                    options_.identity_file + " on each");
}

void Session::inspect() {
  sql::Transaction transaction = begin(Phase::inspecting);
  transaction.insert(transaction.end(), {{kWaitLong}, {kInspect}});
  execute(Phase::inspecting, std::move(transaction));
}

void Session::inspected(ProcessContext& context, const sql::Row& row) {
  const Instant now = context.time().now;
  if (row.is_null(0))
    return lost(context, "the table " + options_.schema +
                             ".supervisorring_store is empty. Restore the schema with its data, or "
                             "drop it to start afresh");
  if (!options_.identity.empty() && row.bytes(0) != options_.identity)
    return refuse_tables(context, "have been replaced");
  if (row.bigint(1) == 1) {
    sql::Transaction transaction = begin(Phase::migrating);
    transaction.insert(transaction.end(), {{kSetReplicaIdentity}, {kRaiseVersion}});
    return execute(Phase::migrating, std::move(transaction));
  }
  if (row.bigint(1) != 2)
    return lost(context, "the schema " + options_.schema + " has version " +
                             std::to_string(row.bigint(1)) +
                             ", and this release knows only versions 1 and 2");
  options_.identity = row.bytes(0);
  if (row.bigint(2) < receipt_ && (!row.is_null(2) || now - committed_ < kReceiptsAreKept)) {
    context.log(LogLevel::error,
                "PostgreSQL has gone back in time, as after a restore or a failover to an "
                "asynchronous standby. Acknowledged writes may be lost, and the children of this "
                "node restart from what it has now");
    receipt_ = 0;
    member_ = draw_member_id(context);
    listener_.rewound(context, member_);
  }
  register_member(now);
}

// It stands in for the server's clock, which may be behind that of the previous primary.
std::int64_t Session::least_epoch(Instant now) const {
  const auto since = std::chrono::duration_cast<std::chrono::microseconds>(now - least_epoch_at_);
  return least_epoch_ == 0 ? 0 : least_epoch_ + since.count();
}

void Session::register_member(Instant now) {
  sql::Transaction transaction = begin(Phase::registering);
  begin_renewal(transaction, now);
  transaction.insert(transaction.end(), {{kWaitLong}, {kEndSessions, {sql::boolean(true)}}});
  if (!is_pooled_) transaction.insert(transaction.end(), {{kLockMember}, {kListen}});
  transaction.push_back({kLockSchema});
  // A member that has been admitted is not locked out by one that came during an outage.
  if (identity_.empty() && !options_.cluster.empty())
    transaction.push_back({kCheckCluster, {sql::text(options_.cluster)}});
  transaction.push_back({kRaiseEpochs, {sql::bigint(least_epoch(now))}});
  append_renewal(transaction);
  transaction.push_back({kFirstReceipt});
  execute(Phase::registering, std::move(transaction));
}

void Session::registered(ProcessContext& context, const sql::Results& results) {
  const Instant now = committed_ = context.time().now;
  const sql::Row& receipt = results.back().at(0);
  receipt_ = receipt.bigint(0);
  server_start_ = receipt.bytes(1);
  changes_cursor_ = receipt.bytes(2);
  if (identity_.empty() && options_.schema != intended_schema(options_.schema))
    context.log(LogLevel::warning,
                "store_schema is taken literally, with its white space or quotes, because that "
                "schema has tables. To correct it, stop all members and rename the schema to " +
                    intended_schema(options_.schema));
  identity_ = options_.identity;
  if (renewing_) renewed(*renewing_, results, now);
  if (outage_) patient_until_ = now + kLease;
  listener_.resumed(context);
  phase_ = Phase::idle;
}

void Session::opening_failed(ProcessContext& context, const sql::Aborted& abort) {
  if (abort.code == "42501" || abort.code == "55000")
    return lost(context, abort.why + kMigrationRemedy);
  if (abort.code == "55P03" && phase_ == Phase::migrating)
    return lost(context, "the upgrade of its tables waits for a long transaction, such as pg_dump");
  lost(context, abort.why);
}

void Session::forget_callers() { requests_.clear(); }

}  // namespace supervisorring::postgres
