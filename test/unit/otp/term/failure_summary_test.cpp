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
        "{bad_return_value, {ok, secret}}", R"({shutdown, <<"secret">>})",
        "{badmatch, {user, secret, []}}", "{{badmatch, [{user, secret, 1, []}]}, [{m, f, 0, []}]}",
        R"(#{'__struct__' => 'Elixir.RuntimeError', message => <<"secret">>})",
        R"({cpp_exception, <<"expected an integer, got secret">>})"})
    EXPECT_EQ(summary_of_text(reason).find("secret"), std::string::npos) << reason;
}

TEST(FailureSummary, ALabelLacksTheTextOfAnException) {
  const std::string summary = summary_of_text(R"({cpp_exception, <<"no seats">>})");
  EXPECT_EQ(summary, "C++ exception: no seats");
  EXPECT_EQ(without_what(summary), "C++ exception");
}

}  // namespace
}  // namespace supervisorring
