// How a Session finds its tables, checks that they are those it has left, and registers its member.
#include "storage/postgres/schema.h"
#include "storage/postgres/session.h"
#include "storage/postgres/session_statements.h"

namespace supervisorring::postgres {
namespace {

// kFirstReceipt deletes the receipts of members that have been away for twice as long.
constexpr Duration kReceiptsAreKept = std::chrono::hours(24);
constexpr const char* kMigrationRemedy =
    ". Have the owner of the database run the SQL that `ringnode schema --role ROLE` prints";

}  // namespace

void Session::open() {
  phase_ = Phase::connecting;
  connection_.open();
}

void Session::connected(const sql::Opened& opened) {
  is_pooled_ = opened.is_pooled;
  execute(Phase::finding,
          {configuration(Phase::finding), {kFindTables, {sql::text(options_.schema)}}});
}

void Session::found(ProcessContext& context, const sql::Row& row) {
  if (!is_member()) {
    phase_ = Phase::idle;
    return;
  }
  const bool exist = row.boolean(0), are_current = row.boolean(1), are_usable = row.boolean(2);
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
    transaction.push_back({kRaiseVersion});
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
  transaction.insert(transaction.end(), {{kWaitLong}, {kEndSessions, {sql::boolean(true)}}});
  if (!is_pooled_) transaction.insert(transaction.end(), {{kLockMember}, {kListen}});
  transaction.push_back({kLockSchema});
  // A member that has been admitted is not locked out by one that came during an outage.
  if (identity_.empty() && !options_.cluster.empty())
    transaction.push_back({kCheckCluster, {sql::text(options_.cluster)}});
  transaction.push_back({kRaiseEpochs, {sql::bigint(least_epoch(now))}});
  append_renewal(transaction, now);
  transaction.push_back({kFirstReceipt});
  execute(Phase::registering, std::move(transaction));
}

void Session::registered(ProcessContext& context, const sql::Results& results) {
  const Instant now = committed_ = context.time().now;
  const sql::Row& receipt = results.back().at(0);
  receipt_ = receipt.bigint(0);
  server_start_ = receipt.bytes(1);
  changes_cursor_ = receipt.bytes(2);
  identity_ = options_.identity;
  if (renewing_) renewed(*renewing_, results, now);
  if (outage_) patient_until_ = now + kLease;
  listener_.resumed(context);
  phase_ = Phase::idle;
}

void Session::opening_failed(ProcessContext& context, const sql::Aborted& abort) {
  if (abort.code == "42501") return lost(context, abort.why + kMigrationRemedy);
  if (abort.code == "55P03" && phase_ == Phase::migrating)
    return lost(context, "the upgrade of its tables waits for a long transaction, such as pg_dump");
  lost(context, abort.why);
}

}  // namespace supervisorring::postgres
