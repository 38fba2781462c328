#include "otp/term/typed_id.h"

#include <gtest/gtest.h>

namespace supervisorring {
namespace {

TEST(TypedId, ElixirLiteralsAreTheTermsThatElixirMakes) {
  const std::vector<std::pair<std::string, std::string>> rows = {
      {":hall", "hall"},
      {R"(:"it's a hall")", R"('it\'s a hall')"},
      {":empty?", "'empty?'"},
      {"MyApp.Room", "'Elixir.MyApp.Room'"},
      {"Elixir.Room", "'Elixir.Room'"},
      {R"("café \"x\"")", R"(<<"café \"x\""/utf8>>)"},
      {R"(<<"café", 1>>)", R"(<<"café"/utf8, 1>>)"},
      {R"({~c"ab", 'ab'})", R"({"ab", "ab"})"},
      {"{-1_000, 1.5, nil, true}", "{-1000, 1.5, nil, true}"},
      {R"([id: <<1, 2>>, "b c": [x: {1, 2}]])", "[{id, <<1, 2>>}, {'b c', [{x, {1, 2}}]}]"},
      {R"(%{"a" => "b", c: %Room{id: 1}})",
       R"(#{<<"a">> => <<"b">>, c => #{'__struct__' => 'Elixir.Room', id => 1}})"}};
  for (const auto& [elixir, erlang] : rows) {
    const auto term = parse_elixir_term(elixir);
    ASSERT_TRUE(term) << elixir;
    EXPECT_EQ(*term, parse_term(erlang).value()) << elixir;
  }
}

TEST(TypedId, WhatIsNoElixirLiteralIsRefused) {
  for (const char* text : {"", "hall", ":", "\"open", "\"a\\", "a: 1", "%Room", "{1", "]", "1."})
    EXPECT_FALSE(parse_elixir_term(text)) << text;
}

TEST(TypedId, ErlangComesFirstWhereBothReadIt) {
  EXPECT_TRUE(read_id_both_ways("\"lobby\"").is_ambiguous());
  EXPECT_FALSE(read_id_both_ways("<<\"lobby\">>").is_ambiguous());
  EXPECT_EQ(read_id("\"lobby\"").value(), Term::string("lobby"));
  EXPECT_EQ(read_id(":lobby").value(), atom("lobby"));
  EXPECT_FALSE(read_id("cart-17"));
}

}  // namespace
}  // namespace supervisorring
