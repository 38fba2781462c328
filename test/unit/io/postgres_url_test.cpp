// The URLs of libpq and Ecto. Nothing here connects.
#include "storage/libpq/postgres_url.h"

#include <gtest/gtest.h>

namespace supervisorring {
namespace {

TEST(PostgresUrls, TakeWhatEctoTakes) {
  const PostgresUrl url =
      *parse_postgres_url(" ecto://me:a?b%40@127.0.0.1/app?pool_size=9&ssl=false&timeout=1\n");
  EXPECT_EQ(url.location(), "127.0.0.1:/app");
  EXPECT_EQ(url.parameters.at("password"), "a?b@");
  EXPECT_EQ(url.ignored, (std::vector<std::string>{"pool_size", "timeout"}));
  EXPECT_EQ(parse_postgres_url("ecto://localhost/app?socket_dir=/a")->location(), "/a:/app");
}

TEST(PostgresUrls, HaveSeveralHosts) {
  const PostgresUrl url = *parse_postgres_url("postgres://a:1,[::1]:2,c/app?connect_timeout=1");
  EXPECT_EQ(url.location(), "a:1,::1:2,c:/app");
  EXPECT_EQ(url.connect_timeout, std::chrono::seconds(2));
  EXPECT_EQ(parse_postgres_url("postgres:///app?host=a,b&port=7")->location(), "a:7,b:7/app");
}

TEST(PostgresUrls, NeverWeakenARequestForTls) {
  const auto mode = [](const std::string& query) {
    return parse_postgres_url("ecto://localhost/app?" + query)->parameters.at("sslmode");
  };
  for (const char* query : {"ssl=true", "ssl=true&sslmode=prefer", "ssl=true&ssl=false",
                            "sslmode=verify-full&ssl=true", "sslrootcert=system"})
    EXPECT_EQ(mode(query), "verify-full") << query;
  for (const char* query : {"sslmode=require&ssl=false", "ssl=true&sslmode=require"})
    EXPECT_EQ(mode(query), "require") << query;
}

TEST(PostgresUrls, NameWhatCannotBeHonoured) {
  for (const std::string query :
       {"ssl=yes", "ssl=true&sslmode=disable", "ssl=true&socket_dir=/a", "ssl_opts=x", "port=1,2",
        "connect_timeout=2s", "target_session_attrs=standby"}) {
    const auto url = parse_postgres_url("ecto://localhost/app?" + query);
    ASSERT_FALSE(url) << query;
    EXPECT_NE(url.error().find(query.substr(0, query.find('='))), std::string::npos) << query;
  }
}

TEST(PostgresUrls, NameNoPartOfAPassword) {
  for (const char* text :
       {"ecto://me:a/b?sesame=c@localhost/app", "ecto://localhost/app?password=a&sesame"}) {
    const auto url = parse_postgres_url(text);
    ASSERT_FALSE(url) << text;
    EXPECT_EQ(url.error().find("sesame"), std::string::npos);
  }
}

}  // namespace
}  // namespace supervisorring
