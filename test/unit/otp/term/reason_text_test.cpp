#include "otp/term/reason_text.h"

#include <gtest/gtest.h>

#include "supervisorring/term.h"

namespace supervisorring {
namespace {

Term login_struct() {
  return Term::map({{atom("__struct__"), atom("Elixir.Login")},
                    {atom("A"), binary("§")},
                    {atom("message"), binary("§")},
                    {atom("note"), binary("\"}',§\\")},
                    {atom("password"), tuple(Term::map({}), binary("§"))}});
}

Term exception_about(const Term& term) {
  return Term::map({{atom("__exception__"), atom("true")},
                    {atom("__struct__"), atom("Elixir.KeyError")},
                    {atom("message"), binary("no key")},
                    {atom("term"), term}});
}

TEST(ReasonText, NoFieldOfAStructIsShownWhereverTheTextIsCut) {
  const Term login = login_struct();
  for (const Term& term : {login, tuple(atom("it's"), binary("#{\""), list({login, login})),
                           Term::map({{login, login}}), tuple(exception_about(login), login)}) {
    const std::string whole = to_text(term);
    ASSERT_NE(whole.find("§"), std::string::npos) << whole;
    for (std::size_t size = 0; size <= whole.size(); ++size)
      for (const Disclosure level : {Disclosure::tags_only, Disclosure::all_but_structs})
        ASSERT_EQ(redacted(to_text(term, size), level).find("§"), std::string::npos)
            << to_text(term, size);
  }
}

TEST(ReasonText, OtherTermsAndTheMessageOfAnExceptionStay) {
  const Disclosure level = Disclosure::all_but_structs;
  EXPECT_EQ(redacted("{pay,#{cents => 5},#{}}", level), "{pay,#{cents => 5},#{}}");
  EXPECT_EQ(redacted(to_text(tuple(login_struct(), integer(1))), level),
            "{#{'__struct__' => 'Elixir.Login',...},1}");
  EXPECT_EQ(short_reason(redacted(to_text(exception_about(login_struct())), level)),
            "KeyError: no key");
}

TEST(ReasonText, OnlyTagsStayIfTheServerMayHideAnything) {
  const Disclosure level = Disclosure::tags_only;
  EXPECT_EQ(redacted("{pay,1234}", level), "{pay,...}");
  EXPECT_EQ(redacted("{{badmatch,1234},[{m,f,[1234],[]}]}", level), "{badmatch,...}");
  EXPECT_EQ(redacted("[1234]", level), "...");
  EXPECT_EQ(redacted("tick", level), "tick");
  EXPECT_EQ(short_reason(redacted(to_text(exception_about(Term())), level)), "KeyError");
}

}  // namespace
}  // namespace supervisorring
