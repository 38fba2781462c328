// The operations of storage/postgres/records.h, on a real server.
#include <gtest/gtest.h>

#include <future>

#include "program.h"
#include "storage/libpq/postgres_connection.h"
#include "storage/postgres/records.h"
#include "storage/postgres/schema.h"
#include "storage/postgres/session_statements.h"
#include "temporary_directory.h"
#include "test_paths.h"

namespace supervisorring::postgres {
namespace {

using store::DueTime;
using store::Value;
using SideRows = std::vector<store::SideRow>;

// A member's session, which waits for each transaction.
class BlockingSession {
 public:
  BlockingSession(const std::string& url, std::int64_t member)
      : member_(member),
        connection_(make_postgres_connection(*parse_postgres_url(url), [this](sql::Event event) {
          if (!std::holds_alternative<sql::Notified>(event) && is_waiting_.exchange(false))
            std::exchange(outcome_, {}).set_value(std::move(event));
        })) {}

  sql::Event attempt(sql::Transaction statements) {
    for (sql::Statement& each : statements)
      each.parameters.insert(each.parameters.begin(), sql::bigint(member_));
    if (!is_open_) {
      sql::Event event = await([&] { connection_->open(); });
      if (!is_open_) return event;
    }
    return await([&] { connection_->execute(std::move(statements)); });
  }

  sql::Results run(sql::Transaction statements) {
    const sql::Event event = attempt(std::move(statements));
    if (const auto* abort = std::get_if<sql::Aborted>(&event)) throw std::runtime_error(abort->why);
    return std::get<sql::Committed>(event).results;
  }

 private:
  sql::Event await(const std::function<void()>& ask) {
    std::future<sql::Event> outcome = outcome_.get_future();
    is_waiting_ = true;
    ask();
    sql::Event event = outcome.get();
    is_open_ = !std::holds_alternative<sql::Lost>(event);
    return event;
  }

  std::int64_t member_;
  bool is_open_ = false;
  std::atomic<bool> is_waiting_ = false;
  std::promise<sql::Event> outcome_;
  std::unique_ptr<sql::Connection> connection_;
};

// The tests share a server, and each has a schema of its own.
class PostgresRecords : public ::testing::Test {
 protected:
  static inline const std::string kScript = test_paths::kTestDir + std::string("/postgres.sh");
  static constexpr std::int64_t kLongLease = 600'000, kDay = 86'400'000;
  struct Server {
    testing::TemporaryDirectory directory;
    std::string port = std::to_string(testing::free_port());
    testing::Program program{{kScript, directory.path("database"), port}};
  };

  void SetUp() override {
    if (const auto found = testing::run_program({kScript, "--bin"}); found.status != 0) {
      ASSERT_FALSE(std::getenv("REQUIRE_TEST_TOOLS")) << found.errors;
      if (const char* const report = std::getenv("SKIP_REPORT"))
        std::ofstream(report, std::ios::app) << "PostgresRecords\t" << found.errors;
      GTEST_SKIP() << found.errors;
    }
    if (!server) server = std::make_unique<Server>();
    const std::string url = "postgres://ring:sesame@127.0.0.1:" + server->port + "/postgres";
    const std::string schema = ::testing::UnitTest::GetInstance()->current_test_info()->name();
    one = std::make_unique<BlockingSession>(url, 1);
    two = std::make_unique<BlockingSession>(url, 2);
    ASSERT_TRUE(testing::eventually(
        [&] { return std::holds_alternative<sql::Committed>(one->attempt({{"select 1"}})); },
        std::chrono::seconds(60)))
        << server->program.errors_so_far();
    for (BlockingSession* each : {one.get(), two.get()})
      each->run({{kConfigure, {sql::text(schema), sql::boolean(false), sql::boolean(false)}},
                 {kCreateTables},
                 {kReviseTables},
                 {kReviseForPoolers},
                 {"set lock_timeout = 0"}});
    ASSERT_TRUE(take(*one, key).claim);
  }
  static void TearDownTestSuite() { server.reset(); }

  // Neither member has a lease, so each counts as dead if a takeover is allowed.
  static Claimed take(BlockingSession& member, const store::Key& key, Takeover takeover = {}) {
    return claim_result(key, member.run(claim(key, "label " + key.name, takeover, NeedsSpec::no)));
  }
  bool write(const std::string& state, const store::SideRowEdits& edits = {}) {
    return is_committed(one->run(commit(key, Value::of(state), edits)));
  }
  Record stored() { return read_result(key, two->run(read(key, Asker::candidate))); }
  NextEpoch draw() { return next_epoch_result(one->run(next_epoch(key.name, Asker::holder))); }
  std::vector<Scanned> all() { return scan_result(one->run(scan({}, {100, 1000}))); }
  void overwrite(const std::string& state) {
    EXPECT_TRUE(is_imported(two->run(import_state(key, "", Value::of(state), Overwrite::yes))));
    EXPECT_TRUE(take(*one, key).claim);
  }
  static void renew(BlockingSession& member) {
    member.run({{kRenewLease,
                 {sql::text("node"), sql::bigint(kLongLease), sql::boolean(true), sql::text("")}}});
  }
  std::int64_t follow_clock(std::int64_t last) {
    return two
        ->run({{kFollowClock, {sql::bigint(last), sql::bigint(0), sql::bigint(kLongLease)}}})[0]
        .at(0)
        .bigint(0);
  }
  std::size_t rows(const char* query) { return one->run({{query}})[0].size(); }

  static inline std::unique_ptr<Server> server;
  std::unique_ptr<BlockingSession> one, two;
  const store::Key key{"name", "part"};
  const store::SideRow a{"a", DueTime{30}, "1"}, b{"b", DueTime::never, ""},
      c{"c", DueTime{10}, "3"};
};

TEST_F(PostgresRecords, AClaimReadsTheRecordAndFencesTheHolder) {
  EXPECT_FALSE(stored().state);
  ASSERT_TRUE(write("first", {{}, {b, a}}));
  EXPECT_FALSE(take(*two, key).claim);
  EXPECT_EQ(take(*two, key).record.status, Status::superseded);
  const Record taken = take(*two, key, {true}).record;
  EXPECT_FALSE(write("late", {{"a"}, {c}}));
  EXPECT_EQ(draw().status, Status::superseded);
  for (const Record& record : {taken, stored()}) {
    EXPECT_EQ(record.state, Value::of("first"));
    EXPECT_EQ(record.side_rows, (SideRows{a, b}));
  }
}

TEST_F(PostgresRecords, EditsEraseFirstAndThenPutInOrder) {
  write("first", {{}, {a, b}});
  write("second", {{"a", "b", "unknown"}, {{"c", DueTime{1}, "replaced"}, a, c}});
  write("third");
  EXPECT_EQ(stored().side_rows, (SideRows{a, c}));
}

TEST_F(PostgresRecords, ACommitWhoseLastRowFailsWritesNothing) {
  write("first", {{}, {a}});
  one->run({{"alter table side_rows add check (name <> 'c')"}});
  EXPECT_THROW(write("second", {{"a"}, {b, c}}), std::runtime_error);
  EXPECT_EQ(stored().state, Value::of("first"));
  EXPECT_EQ(stored().side_rows, SideRows{a});
}

TEST_F(PostgresRecords, SideRowsArePagedByDueTimeAndGoWithTheirChild) {
  write("state", {{}, {a, b, c, {"d", DueTime{10}, ""}, {"e", DueTime{31}, ""}}});
  store::DueRow after;
  const auto next_page = [&] { return due_result(two->run(due(DueTime{30}, after, 1))); };
  for (const char* name : {"c", "d", "a"}) {
    const std::vector<Due> page = next_page();
    ASSERT_EQ(page.size(), 1u);
    after = page[0].row;
    EXPECT_EQ(after.name, name);
    EXPECT_EQ(after.key, key);
    EXPECT_EQ(page[0].label, "label name");
  }
  EXPECT_TRUE(next_page().empty());
  EXPECT_FALSE(is_removed(two->run(remove(key.name, {}))));
  EXPECT_TRUE(is_removed(one->run(remove(key.name, {}))));
  EXPECT_EQ(rows("table side_rows"), 0u);
}

TEST_F(PostgresRecords, DamageIsFoundAndOverwritingMendsIt) {
  for (const char* damage : {"update states set state = 'stale'", "update states set checksum = ''",
                             "update side_rows set bytes = '2'", "update side_rows set due = 31",
                             "update side_rows set name = 'z'"}) {
    write("state", {{}, {a}});
    two->run({{damage}});
    EXPECT_EQ(take(*one, key).record.status, Status::damaged) << damage;
    overwrite("mended");
    EXPECT_EQ(stored().state, Value::of("mended"));
  }
}

TEST_F(PostgresRecords, AStateUnderAnotherKeyIsDamaged) {
  write("state");
  take(*one, {"other", "part"});
  one->run(
      {{"insert into states select 'other'::bytea, part, state, checksum from states "
        "union select key, 'piece', state, checksum from states"}});
  ASSERT_EQ(all().size(), 3u);
  for (const Scanned& each : all()) EXPECT_EQ(each.state.has_value(), each.key == key);
}

TEST_F(PostgresRecords, EpochsGrowInSpiteOfDamage) {
  draw();
  const Epoch before = draw().epoch;
  two->run({{"update epochs set epoch = epoch + 64"}});
  EXPECT_EQ(draw().status, Status::damaged);
  EXPECT_EQ(take(*one, key).description.highest, Epoch::none);
  overwrite("state");
  const Epoch after = draw().epoch;
  EXPECT_GT(after, before);
  two->run({{"select setval('next_epoch', 1)"}});
  EXPECT_GT(draw().epoch, after);
}

TEST_F(PostgresRecords, ARowOfRevisionZeroIsNoDamage) {
  write("new");
  draw();
  two->run({{"update states set state = 'old', checksum = null"},
            {"update epochs set epoch = nextval('next_epoch'), checksum = null"}});
  EXPECT_EQ(stored().state, Value::of("old"));
  EXPECT_EQ(draw().status, Status::ok);
  write("same");
  write("same");
  EXPECT_EQ(rows("select from states where checksum is not null"), 1u);
}

TEST_F(PostgresRecords, AReleaseDropsOnlyItsOwnEmptyChildren) {
  write("state");
  for (const char* name : {"empty", "offered", "listed"}) take(*one, {name});
  take(*two, {"foreign"});
  one->run(import_spec("listed", "", "spec", Overwrite::no));
  one->run(next_epoch("empty", Asker::holder));
  for (const Released& each : {Released{"name", true},
                               {"empty", true},
                               {"offered"},
                               {"listed", true},
                               {"foreign", true}}) {
    sql::Statement release = batched_release(each);
    for (sql::Parameter& parameter : release.parameters)
      parameter = sql::bytea_array({parameter.value});
    one->run({release});
  }
  EXPECT_EQ(rows("select from children where key <> 'empty'"), 4u);
  EXPECT_EQ(rows("select from children where key = 'empty' or holder = 1"), 0u);
}

TEST_F(PostgresRecords, ANewConnectionFencesTheTransactionsOfThePreviousOne) {
  const sql::Row first = one->run({{kFirstReceipt}})[0].at(0);
  const auto commits = [&](std::int64_t last, std::string_view server) {
    return std::holds_alternative<sql::Committed>(
        one->attempt({{kNextReceipt, {sql::bigint(last), sql::bytea(std::string(server))}}}));
  };
  std::int64_t last = first.bigint(0);
  while (last < 70) ASSERT_TRUE(commits(last++, first.bytes(1)));
  EXPECT_FALSE(commits(last + 1, first.bytes(1)));
  EXPECT_FALSE(commits(last, "another server"));
  one->run({{kFirstReceipt}});
  EXPECT_FALSE(commits(last, first.bytes(1)));
  EXPECT_EQ(rows("table receipts"), 1u);
}

TEST_F(PostgresRecords, AMemberBehindAPoolerIsAliveByItsLeaseAlone) {
  for (const bool is_pooled : {true, false}) {
    one->run({{kRenewLease,
               {sql::text("one"), sql::bigint(600'000), sql::boolean(is_pooled), sql::text("")}}});
    EXPECT_EQ(take(*two, key, {true}).claim.has_value(), !is_pooled);
  }
}

// A deletion that had waited for the database used to erase what the next holder had saved.
TEST_F(PostgresRecords, ALateDeletionSparesTheWritesOfALaterHolder) {
  for (const char* taken_and_released :
       {"update children set holder = null, claim = nextval('next_claim')",
        "update children set holder = null, hop = hop + 1"}) {
    take(*one, key);
    write("state");
    const auto current = [&] { return current_claim_result(one->run(current_claim(key.name))); };
    const ClaimId own = current();
    two->run({{taken_and_released}});
    EXPECT_FALSE(is_removed(one->run(remove(key.name, {true}, own))));
    EXPECT_EQ(stored().state, Value::of("state"));
    EXPECT_TRUE(is_removed(one->run(remove(key.name, {}, current()))));
    EXPECT_FALSE(stored().state);
  }
}

TEST_F(PostgresRecords, ACommitIsSynchronousWhateverTheSettingHasBecome) {
  for (const auto& [change, expected] :
       {std::pair("set synchronous_commit = off", "on"),
        {"set synchronous_commit = local", "on"},
        {"set synchronous_commit = remote_apply", "remote_apply"}}) {
    const sql::Row last = one->run({{kFirstReceipt}, {change}})[0].at(0);
    const sql::Results results = one->run(
        {{kNextReceipt, {sql::bigint(last.bigint(0)), sql::bytea(std::string(last.bytes(1)))}},
         {"select current_setting('synchronous_commit')"}});
    EXPECT_EQ(results[1].at(0).bytes(0), expected);
  }
}

// In these two, moving the stored times stands for setting the clock the other way.
TEST_F(PostgresRecords, AClockThatJumpsAheadEndsNoLease) {
  renew(*one);
  renew(*two);
  const std::int64_t before = follow_clock(0) - kDay;
  one->run({{"update members set expires = expires - interval '24 h'"}});
  EXPECT_FALSE(take(*two, key, {true}).claim);
  follow_clock(before);
  renew(*two);
  EXPECT_FALSE(take(*two, key, {true}).claim);
  one->run({{"update members set expires = expires - interval '10 min' where id = 1"}});
  EXPECT_TRUE(take(*two, key, {true}).claim);
}

TEST_F(PostgresRecords, AClockThatGoesBackProlongsALeaseOnlyOnce) {
  renew(*one);
  one->run({{"update members set expires = expires + interval '24 h'"}});
  follow_clock(0);
  EXPECT_FALSE(take(*two, key, {true}).claim);
  one->run({{"update members set expires = expires - interval '10 min'"}});
  EXPECT_TRUE(take(*two, key, {true}).claim);
}

TEST_F(PostgresRecords, PollingFindsEachChangeOnceAlsoIfItCommitsLate) {
  std::string cursor(one->run({{kFirstReceipt}})[0].at(0).bytes(2));
  const auto poll = [&] {
    const sql::Rows found = one->run({{kReadChanges, {sql::text(cursor)}}})[0];
    cursor = found.at(0).bytes(0);
    return found.size() - 1;
  };
  two->run({{"begin"}});
  two->run(import_spec("late", "", "spec", Overwrite::no));
  one->run(import_spec("own", "", "spec", Overwrite::no));
  EXPECT_EQ(poll(), 0u);
  two->run({{"commit"}});
  EXPECT_EQ(poll(), 1u);
  EXPECT_EQ(poll(), 0u);
}

}  // namespace
}  // namespace supervisorring::postgres
