// The verdict on health, and that readiness, the metrics and the dashboard agree with it.
#include "api/health/health.h"

#include "api/health/phrases.h"
#include "api/http/page.h"
#include "api/http/site.h"
#include "otp/term/reason_text.h"
#include "term_test_kit.h"

namespace supervisorring {
namespace {

using test::T;

Term healthy_status_with(const std::string& change) {
  return T(
      "#{node => a@h, members => [a@h, b@h], up => [a@h, b@h], left => [], drained => [], "
      "shares => #{}, settled => true, leaving => false, minority => false, "
      "partitions => quorum, supervisors => [], " +
      change + "}");
}

std::string pool_with(const std::string& servers) {
  return "supervisors => [#{name => 'Elixir.Pool', members => all, state => running, servers => "
         "#{" +
         servers + "}}]";
}

std::string pool_with_load(const std::string& state) {
  return pool_with("slowest => [#{id => <<\"{'A',1}\">>, state => " + state +
                   ", queued => 3, running_ms => 6000, slowest_ms => 0}]");
}

void expect_verdict(HealthLevel level, const std::string& cause, const std::string& change) {
  SCOPED_TRACE(change);
  const Term status = healthy_status_with(change);
  const Health health = assess_health(status);
  ASSERT_EQ(health.verdict(), level);
  const std::string name = name_of(level), metrics = metrics_text(status);
  const std::string page = state_text(Term::map({{atom("status"), status},
                                                 {atom("kinds"), T("#{}")},
                                                 {atom("owned"), T("#{}")},
                                                 {atom("log"), T("[]")}}));
  EXPECT_EQ(why_not_ready(status).empty(), level != HealthLevel::not_serving);
  EXPECT_NE(metrics.find("health{verdict=\"" + name + "\"} 1\n"), std::string::npos);
  EXPECT_NE(page.find("\"health\":\"" + name), std::string::npos);
  EXPECT_EQ(page.find("All is well") != std::string::npos, level == HealthLevel::ok);
  if (level == HealthLevel::ok) return;
  EXPECT_EQ(health.problems[0].cause, cause);
  EXPECT_NE(metrics.find("{cause=\"" + cause + "\",level=\"" + name), std::string::npos);
}

TEST(Health, WarnsBeforeAResourceRunsOut) {
  const auto usage = [](const std::string& resource, std::int64_t used, std::int64_t limit) {
    return "resources => #{" + resource + " => #{used => " + std::to_string(used) + ", limit => " +
           std::to_string(limit) + "}}";
  };
  for (const std::string table : {"processes", "atoms", "ports", "descriptors"}) {
    expect_verdict(HealthLevel::ok, "", usage(table, 79, 100));
    expect_verdict(HealthLevel::degraded, "low_" + table, usage(table, 80, 100));
    const std::string metrics = metrics_text(healthy_status_with(usage(table, 80, 100)));
    EXPECT_NE(metrics.find("resource_used{resource=\"" + table + "\"} 80\n"), std::string::npos);
  }
  constexpr std::int64_t kGiB = 1 << 30;
  expect_verdict(HealthLevel::ok, "", usage("disk_bytes", kGiB / 2, kGiB));
  expect_verdict(HealthLevel::ok, "", usage("disk_bytes", 97 * kGiB, 100 * kGiB));
  expect_verdict(HealthLevel::degraded, "low_disk_space",
                 usage("disk_bytes", 99 * kGiB, 100 * kGiB));
  expect_verdict(HealthLevel::ok, "", usage("memory_bytes", 79 * kGiB, 100 * kGiB));
  expect_verdict(HealthLevel::degraded, "low_memory", usage("memory_bytes", 4 * kGiB, 5 * kGiB));
  const Health full = assess_health(healthy_status_with(usage("disk_bytes", kGiB, kGiB)));
  EXPECT_EQ(full.problems.at(0).headline, "The disk of a@h takes no writes.");
}

TEST(HealthVerdict, WhatNeedsNoOperatorIsOk) {
  expect_verdict(HealthLevel::ok, "", "up => [a@h], left => [b@h]");
  expect_verdict(HealthLevel::ok, "", pool_with("pending_messages => 9"));
  expect_verdict(HealthLevel::ok, "", pool_with_load("slow"));
  expect_verdict(HealthLevel::ok, "", pool_with_load("stuck, harmless => true"));
  expect_verdict(HealthLevel::ok, "", pool_with("overdue_messages => 1, stalled_messages => 0"));
}

// A platform would stop the old node before this one has even joined the ring.
TEST(HealthVerdict, AReleaseIsNotReadyWhileItBootsWithoutASupervisor) {
  expect_verdict(HealthLevel::not_serving, "joining", "booting => true");
  expect_verdict(HealthLevel::ok, "", "booting => true, " + pool_with(""));
}

TEST(HealthVerdict, ADegradedNodeStaysReady) {
  const HealthLevel level = HealthLevel::degraded;
  expect_verdict(level, "member_down", "up => [a@h]");
  expect_verdict(level, "damaged", "saved => #{damage => <<\"1\">>}");
  expect_verdict(level, "slow_disk", "disk => #{slow => true}");
  expect_verdict(level, "not_written", "unwritten => [#{why => <<\"full\">>}]");
  expect_verdict(level, "wrong_clock", "clock_offset_ms => -4000");
  expect_verdict(level, "dead_letters", pool_with("dead_letters => 1"));
  expect_verdict(level, "overdue", pool_with("overdue_messages => 1, stalled_messages => 1"));
  expect_verdict(level, "overdue", pool_with("stalled_messages => 1"));
  expect_verdict(level, "overdue", pool_with("stalled_messages => 0, delivery_error => <<\"x\">>"));
  expect_verdict(level, "stuck", pool_with_load("stuck"));
  expect_verdict(level, "backlog", pool_with_load("backlog"));
  expect_verdict(level, "unowned_data", "unowned => [#{supervisor => old}]");
  expect_verdict(level, "unserved_data", "unserved => [<<\"states.db\">>]");
  expect_verdict(level, "displaced_states", "displaced => true");
  expect_verdict(level, "other_cluster", "other_cluster => [c@h]");
  expect_verdict(level, "shared_schema", "database => #{strangers => [<<\"c@h\">>]}");
  expect_verdict(level, "mixed", "other_format => [b@h]");
}

TEST(HealthVerdict, AnOutageComesFirstAndFailsReadiness) {
  const HealthLevel level = HealthLevel::not_serving;
  expect_verdict(level, "no_call_is_served", "disk => #{slow => true}, unavailable => <<\"x\">>");
  expect_verdict(level, "no_call_is_served", "minority => true");
  expect_verdict(level, "slow_disk", "disk => #{hangs => true, note => <<\"x\">>}");
  expect_verdict(level, "wrong_clock", "wrong_clock => <<\"x\">>");
  expect_verdict(level, "catching_up", "catching_up => #{}");
  expect_verdict(level, "joining", "awaits_vote => true");
  expect_verdict(level, "drained", "drain => #{self => true}");
}

TEST(HealthVerdict, TheDashboardPutsTheCauseOnAnotherMemberAboveItsOwnSymptom) {
  const Term cause =
      assess_health(T("#{node => b@h, settled => true, disk => #{slow => true}}")).term();
  const std::string page = state_text(
      Term::map({{atom("status"), healthy_status_with(pool_with("stalled_messages => 1"))},
                 {atom("others"), Term::map({{atom("b@h"), Term::map({{atom("health"), cause}})}})},
                 {atom("kinds"), T("#{}")},
                 {atom("owned"), T("#{}")},
                 {atom("log"), T("[]")}}));
  EXPECT_NE(page.find(R"("text":"b@h has a slow disk.")"), std::string::npos) << page;
}

TEST(HealthVerdict, CodeThatDoesNotReturnHasARemedyOnEachKindOfMember) {
  const auto problem_of = [](const std::string& fields) {
    const auto stuck = "stuck => [#{supervisor => s, id => 1, seconds => 7, " + fields + "}]";
    return assess_health(healthy_status_with(stuck)).problems.at(0);
  };
  EXPECT_EQ(problem_of(R"(callback => <<"init">>)").command, "ringnode terminate --name a@h s 1");
  EXPECT_EQ(problem_of("reason => killed, os_pid => 42").command, "kill -KILL 42");
  EXPECT_TRUE(problem_of("reason => killed, os_pid => 0").detail.contains("restart this node"));
}

TEST(HealthVerdict, ACommandIsQuotedForTheShell) {
  EXPECT_EQ(assess_health(healthy_status_with(pool_with_load("stuck"))).problems.at(0).command,
            R"(ringnode explain --name a@h Pool '{'\''A'\'',1}')");
}

TEST(HealthPhrases, AShortReasonHasNoStackTrace) {
  EXPECT_EQ(short_reason("{{badmatch,[{a,1}]},[{m,f,1,[{file,..."), "{badmatch,[{a,1}]}");
  EXPECT_EQ(short_reason(R"({#{'__struct__' => 'Elixir.E',message => <<"a \",[{">>},[{m,f)"),
            "E: a \",[{");
  EXPECT_EQ(short_reason(R"({cpp_exception,<<"no seats">>})"), "no seats");
  EXPECT_EQ(short_reason("{shutdown,asked}"), "{shutdown,asked}");
  EXPECT_EQ(short_reason(std::string(119, 'x') + "éé"), std::string(119, 'x') + "...");
}

}  // namespace
}  // namespace supervisorring
