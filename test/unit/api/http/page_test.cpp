// What the operator's page reads, and what it may do.
#include "api/http/page.h"

#include <nlohmann/json.hpp>

#include "api/http/site.h"
#include "term_test_kit.h"

namespace supervisorring {
namespace {

using nlohmann::json;
using test::T;

// `changed`: of the status.
Term overview(const std::string& changed, const std::string& others) {
  return T(
      "#{status => #{node => a@h, members => [a@h, b@h, c@h], up => [a@h, b@h, c@h], drained => "
      "[], left => [], shares => #{a@h => 0.5, b@h => 0.25, c@h => 0.25}, settled => true, leaving "
      "=> false, "
      "minority => false, partitions => keep_all, cannot_run => <<>>, unwritten => [], stuck => "
      "[], drain => #{rate => none}, supervisors => [#{name => 'Elixir.Rooms', members => all, "
      "known => 9, state => running, why => <<>>, waiting_to_move => 0, moving => 0}]" +
      (changed.empty() ? "" : ", " + changed) +
      "}, kinds => #{a@h => native, b@h => beam}, owned => #{a@h => 1000005, b@h => 4}, moving => "
      "#{b@h => 2}, others => #{" +
      others + "}, log => [{1000, notice, <<\"<b>\">>}]}");
}
json state(const std::string& changed = "", const std::string& others = "") {
  return json::parse(state_text(overview(changed, others)));
}

TEST(HttpPage, TheStateHasMembersSupervisorsAndEvents) {
  const json calm = state("drained => [c@h]");
  EXPECT_EQ(calm["seen_by"], "a@h");
  EXPECT_EQ(calm["members"][1],
            json::parse(R"({"name": "b@h", "kind": "beam", "state": "up", "share": 0.25,
                            "children": 4})"));
  EXPECT_EQ(calm["members"][2]["state"], "drained");
  EXPECT_EQ(calm["members"][2]["kind"], "unknown");
  EXPECT_EQ(calm["supervisors"][0]["children"], 9);
  EXPECT_EQ(calm["events"][0], json::parse(R"({"at": 1000, "level": "notice", "text": "<b>"})"));
  EXPECT_EQ(calm["moves"], nullptr);
  EXPECT_EQ(calm["verdict"]["level"], "well");
  EXPECT_EQ(calm["verdict"]["more"], "1,000,009 children on 2 members. Drained: c@h.");
}

TEST(HttpPage, TheVerdictNamesTheWorst) {
  const auto says = [](const json& seen, const std::string& level, const std::string& text) {
    EXPECT_EQ(seen["verdict"]["level"], level) << seen["verdict"];
    EXPECT_EQ(seen["verdict"]["text"], text);
  };
  says(state("up => [a@h, b@h]"), "wrong", "c@h is down.");
  says(state("up => [a@h]"), "wrong", "2 members are down.");
  says(state("up => [a@h, b@h], left => [c@h]"), "well", "All is well.");
  says(state("up => [a@h], minority => true"), "wrong", "a@h is in a minority.");
  says(state("supervisors => [#{name => s, members => all, state => running, retrying => 1}]"),
       "wrong", "1 child does not start or move.");
  says(state("cannot_run => <<\"no module m\">>"), "wrong", "a@h cannot run every supervisor.");
  says(state("unwritten => [#{why => <<\"full\">>}]"), "wrong", "a@h cannot write its files.");
  says(state("stuck => [#{seconds => 7}]"), "wrong", "Code of a child does not return.");
  says(state("settled => false"), "busy", "a@h does not know the ring yet.");
  says(state("leaving => true"), "busy", "a@h leaves the ring.");
  const json moving = state(
      "supervisors => [#{name => s, members => all, known => 9, state => running, why => <<>>, "
      "waiting_to_move => 1, moving => 1}]");
  says(moving, "busy", "All is well. Children are moving.");
  EXPECT_EQ(moving["moves"]["between"][0],
            json::parse(R"({"from": "a@h", "to": "b@h", "count": 2})"));
}

TEST(HttpPage, ACountOfServersNeedsEveryMember) {
  const std::string pool =
      "supervisors => [#{name => s, members => all, state => running, active => 7, servers => "
      "#{}}]";
  const std::string second = "b@h => #{" + pool + "}";
  EXPECT_EQ(state(pool, second + ", c@h => #{" + pool + "}")["supervisors"][0]["children"], 21);
  const json partial = state(pool, second);
  EXPECT_EQ(partial["supervisors"][0]["children"], nullptr);
  EXPECT_EQ(partial["members"][2]["children"], nullptr);
  EXPECT_EQ(partial["verdict"]["more"], "3 members.");
}

TEST(HttpPage, AnIdIsTextToAskWithAndTextToRead) {
  const json found = json::parse(children_text(
      T("#{total => 2, children => [{s, <<\"r'1\">>, a@h}, {s, {x, 1}, undefined}]}")));
  EXPECT_EQ(found["children"][0], json::parse(R"({"supervisor": "s", "id": "<<\"r'1\">>",
                                                  "name": "r'1", "owner": "a@h"})"));
  EXPECT_EQ(found["children"][1]["id"], "{x,1}");
  EXPECT_EQ(found["children"][1]["owner"], nullptr);
}

TEST(HttpPage, ParametersAreDecodedAndRefusedByName) {
  const Question typed = read_get("/child?sup=Rooms&id=%3C%3C%22a+b%22%3e%3e");
  EXPECT_EQ(typed.calls.at(0).arguments[1], binary("<<\"a b\">>"));
  EXPECT_EQ(typed.next({T("{error, <<\"no id\">>}")}).answer({}).status, 400u);
  EXPECT_EQ(read_get("/child?sup=s&id=%").calls.at(0).arguments[1], binary("%"));
  const Question child = typed.next({T("{ok, <<\"a b\">>}")});
  ASSERT_EQ(child.calls.size(), 2u);
  EXPECT_EQ(child.calls[0].arguments, (std::vector<Term>{T("'Elixir.Rooms'"), T("<<\"a b\">>")}));
  EXPECT_EQ(child.answer({T("{error, <<\"no\">>}"), Term()}).status, 404u);
  EXPECT_EQ(read_get("/plan?x=1&without=a@10.0.0.1").calls[0].arguments[0],
            T("[{without, 'a@10.0.0.1'}]"));
  for (const char* wrong : {"/child", "/child?sup=%ff&id=a", "/plan?without='"})
    EXPECT_EQ(read_get(wrong).answer({}).status, 400u) << wrong;
}

// A browser runs the page's own script, and nothing that a name or a log line could bring.
TEST(HttpPage, ThePageIsWholeAndItsPolicyNamesItsScript) {
  EXPECT_EQ(read_get("/").answer({}).text, page_text());
  EXPECT_TRUE(page_text().ends_with("</html>\n"));
  EXPECT_EQ(page_text().find("http://"), std::string_view::npos);
  EXPECT_EQ(page_text().find("https://"), std::string_view::npos);
  EXPECT_EQ(page_text().find(" style="), std::string_view::npos);
  EXPECT_EQ(page_policy().find("unsafe"), std::string::npos);
  EXPECT_NE(page_policy().find("script-src 'sha256-"), std::string::npos);
}

}  // namespace
}  // namespace supervisorring
