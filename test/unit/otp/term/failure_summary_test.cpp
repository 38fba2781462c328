#include "otp/term/failure_summary.h"

#include "term_test_kit.h"

namespace supervisorring {
namespace {

std::string summary_of_text(const std::string& reason) { return failure_summary(test::T(reason)); }

TEST(FailureSummary, NamesTheErrorAndWhereItWasRaised) {
  EXPECT_EQ(summary_of_text(R"({undef, [{tax, rate, [de], []},
                                 {'Elixir.Cart', sum, 1, [{file, "cart.ex"}, {line, 7}]}]})"),
            "undef in tax:rate/1, called by Cart.sum/1 (cart.ex:7)");
  EXPECT_EQ(summary_of_text("{#{'__struct__' => 'Elixir.KeyError', key => vat}, [{m, f, 0, []}]}"),
            "KeyError :vat in m:f/0");
  EXPECT_EQ(summary_of_text("{backoff, {timeout, {gen_server, call, [db, q]}}}"),
            "backoff: timeout in gen_server:call/2");
  EXPECT_EQ(summary_of_text("{bad_state, {version, 2}}"), "bad_state: version 2");
}

TEST(FailureSummary, ShowsNoValue) {
  for (const std::string reason :
       {"{{badmatch, #{a => secret}}, [{m, f, [secret], []}]}", "{case_clause, secret}",
        "{badkey, total, #{a => secret}}", R"({badkey, <<"secret">>})", "[secret]",
        "{bad_return_value, {ok, secret}}", R"({shutdown, <<"secret">>})", R"(<<"secret">>)",
        "{badmatch, {user, secret, []}}", "{{badmatch, [{user, secret, 1, []}]}, [{m, f, 0, []}]}",
        R"(#{'__struct__' => 'Elixir.RuntimeError', message => <<"secret">>})",
        R"({cpp_exception, <<"expected an integer, got secret">>})"})
    EXPECT_EQ(summary_of_text(reason).find("secret"), std::string::npos) << reason;
}

TEST(FailureSummary, TheTextOfTheStoreStays) {
  const std::string damage = "the saved state of child 1 of pool is damaged";
  EXPECT_EQ(failure_summary(binary(damage)), damage);
  EXPECT_EQ(failure_summary(binary("no_quorum")), "no_quorum");
  EXPECT_EQ(own_failure_summary(binary("PostgreSQL: disk full")), "PostgreSQL: disk full");
}

TEST(FailureSummary, ALineIsCutAtTheTextOfAnExit) {
  EXPECT_EQ(without_exit_text(R"(start_error: child <<"a">> of s: <<"secret">>)"),
            R"(start_error: child <<"a">> of s: ...)");
  EXPECT_EQ(without_exit_text(R"(it ended: {"secret",[]})"), "it ended: ...");
  EXPECT_EQ(without_exit_text("it ended: {shutdown,bad_row}"), "it ended: {shutdown,bad_row}");
}

TEST(FailureSummary, ALabelLacksTheTextOfAnException) {
  const std::string summary = summary_of_text(R"({cpp_exception, <<"no seats">>})");
  EXPECT_EQ(summary, "C++ exception: no seats");
  EXPECT_EQ(without_what(summary), "C++ exception");
}

}  // namespace
}  // namespace supervisorring
