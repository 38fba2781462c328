// The client against a real cluster. twin_SUITE starts that, and names a member, a supervisor of
// tally servers, the cookie file and any TLS options in the arguments.
#include "supervisorring/client.h"

#include <gtest/gtest.h>

#include <algorithm>
#include <thread>

#include "supervisorring/actor.h"

namespace supervisorring {
namespace client_test {

using namespace std::chrono_literals;

// The requests of test/system/ct/user_code/tally_server.erl.
struct Tally : Actor<Tally> {
  std::int64_t get() const { return 0; }
  std::int64_t add(std::int64_t amount) { return amount; }
  Task<std::int64_t> add_later(std::int64_t amount, std::optional<int>) { co_return amount; }
  void add_and_crash() {}
  void unlisted() {}
};
SR_HANDLERS(Tally, get, add, add_later, add_and_crash);

static_assert(detail::Handles<Tally, &Tally::add, int>);
static_assert(!detail::Handles<Tally, &Tally::add>);
static_assert(!detail::Handles<Tally, &Tally::add, int, int>);
static_assert(!detail::Handles<Tally, &Tally::add, double>);
static_assert(!detail::Handles<Tally, &Tally::add, std::string>);
static_assert(!detail::Handles<Tally, &Tally::unlisted>);

std::string member, supervisor, cookie_file, tls;

template <class T>
std::string failure_of(const Response<T>& response) {
  try {
    response.get();
    return "none";
  } catch (const RequestFailed& failure) { return to_text(failure.reason()); }
}

class ClientTest : public ::testing::Test {
 protected:
  ServerRef<Tally> tally(const char* id) const {
    return client.server<Tally>(supervisor, id).with({.timeout = 1min});
  }
  bool is_stored(const std::string& id) const {
    return std::ranges::count(client.stored_ids<std::string>(supervisor).get(), id) == 1;
  }

  const ClientOptions options{
      .members = {"absent@127.0.0.1", member}, .cookie_file = cookie_file, .tls = tls};
  Client client{options};
};

TEST_F(ClientTest, CallsCastsListsAndRemoves) {
  const auto server = tally("one");
  server.cast<&Tally::add>(2).get();
  server.cast("add", 3).get();
  EXPECT_EQ(server.call<&Tally::add_later>(1).get(), 6);
  EXPECT_EQ(server.call(atom("get")).get(), integer(6));
  EXPECT_TRUE(is_stored("one"));
  server.remove().get();
  EXPECT_FALSE(is_stored("one"));
  EXPECT_EQ(server.call<int>("get").get(), 0);
}

TEST_F(ClientTest, CallsAndCastsCarryAMeta) {
  const auto carrying = [this](const Term& meta) {
    return tally("meta").with({.timeout = 1min, .meta = meta});
  };
  carrying(Term::map({{atom("amount"), integer(2)}})).cast("add_meta").get();
  EXPECT_EQ(carrying(Term::map({{atom("amount"), integer(3)}})).call<int>("add_meta").get(), 5);

  const Term large = Term::map({{atom("text"), binary(std::string(4096, 'x'))}});
  EXPECT_THROW(carrying(large).cast("add_meta").get(), std::invalid_argument);
  EXPECT_THROW(carrying(atom("no_map")).cast("add_meta").get(), std::invalid_argument);
}

TEST_F(ClientTest, ReadsTheStoredStates) {
  static_assert(std::ranges::input_range<StoredStates<>>);
  tally("stored").call<&Tally::add>(4).get();
  std::vector<Term> found;
  for (const auto& [id, state, version] : client.stored(supervisor))
    if (id == binary("stored")) found.push_back(tuple(state.at("count"), integer(version)));
  EXPECT_EQ(to_text(Term::list(found)), "[{4,2}]");
  const auto mistyped = client.stored<Term, std::string>(supervisor);
  EXPECT_THROW(*mistyped.begin(), RequestFailed);
}

TEST_F(ClientTest, AKeyCountsOnceAcrossClients) {
  const RequestOptions keyed{.timeout = 1min, .idempotency_key = binary("order-1")};
  EXPECT_EQ(tally("keyed").with(keyed).call<&Tally::add>(1).get(), 1);
  const std::string by_dns = "dns:" + member;
  const Client other({.members = {by_dns}, .cookie_file = cookie_file, .tls = tls});
  EXPECT_EQ(other.server(supervisor, "keyed").with(keyed).call<int>("add", 1).get(), 1);
}

TEST_F(ClientTest, AConsistentReadIsConfirmedByAWrite) {
  EXPECT_EQ(tally("read").with({.timeout = 1min, .consistent = true}).call<&Tally::get>().get(), 0);
  // The record has no state, so only twin_SUITE can see it.
  EXPECT_FALSE(is_stored("read"));
}

Task<std::int64_t> sum_of_counts(ServerRef<Tally> server, std::thread::id thread) {
  std::vector<Response<std::int64_t>> open;
  for (int i = 0; i < 50; ++i) open.push_back(server.call<&Tally::add>(1));
  std::int64_t sum = 0;
  for (const auto& response : open) sum += co_await response;
  EXPECT_EQ(std::this_thread::get_id(), thread);
  co_return sum;
}

TEST_F(ClientTest, ACoroutineAwaitsManyCallsOnItsOwnThread) {
  EXPECT_EQ(sync_wait(sum_of_counts(tally("many"), std::this_thread::get_id())), 50 * 51 / 2);
}

TEST_F(ClientTest, AFailureHasItsReason) {
  EXPECT_EQ(failure_of(tally("bad").call<&Tally::add_and_crash>()), "asked");
  EXPECT_EQ(failure_of(tally("bad").call<bool>("get")),
            R"({bad_reply,<<"expected true or false, got 0">>})");
  const Client lonely({.members = {"absent@127.0.0.1"}, .cookie_file = cookie_file});
  EXPECT_TRUE(failure_of(lonely.stored_ids(supervisor, 50ms)).starts_with("{no_member,"));
  EXPECT_THROW(Client({.members = {"no_host"}, .cookie_file = cookie_file}), std::invalid_argument);
  EXPECT_THROW(Client({.members = {member}, .cookie_file = cookie_file, .tls = "absent"}),
               std::invalid_argument);
  EXPECT_THROW((void)tally("bad").with({.timeout = -1ms}).call("get"), std::invalid_argument);
}

TEST_F(ClientTest, APlainChildIsCalledToo) {
  const auto plain = client.server("plain", 1).with({.timeout = 1min});
  const int before = plain.call<int>("get").get();
  plain.cast("add", 2).get();
  EXPECT_EQ(plain.call<int>("get").get(), before + 2);
  EXPECT_EQ(failure_of(plain.with({.timeout = 1min, .consistent = true}).call("get")),
            "not_on_demand");
}

TEST_F(ClientTest, RequestsEndWithTheirClient) {
  std::optional<Client> brief(std::in_place, options);
  const auto server = brief->server("nobody_runs_this", 1).with({.timeout = 1h});
  const auto never = client.stored_ids("nobody_runs_this", 1h);
  std::string reason;
  server.call("get").then([&](const Response<Term>& response) {
    reason = failure_of(response);
    EXPECT_THROW(never.get(), std::logic_error);
  });
  brief.reset();
  EXPECT_EQ(reason, "closed");
  EXPECT_EQ(failure_of(server.remove()), "closed");
}

}  // namespace client_test
}  // namespace supervisorring

int main(int argc, char** argv) {
  using namespace supervisorring::client_test;
  ::testing::InitGoogleTest(&argc, argv);
  if (argc != 4 && argc != 5) {
    std::fputs("usage: client_tests MEMBER SUPERVISOR COOKIE_FILE [TLS]\n", stderr);
    return 2;
  }
  member = argv[1];
  supervisor = argv[2];
  cookie_file = argv[3];
  if (argc == 5) tls = argv[4];
  return RUN_ALL_TESTS();
}
