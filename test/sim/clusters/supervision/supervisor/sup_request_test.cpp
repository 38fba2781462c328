#include "supervision/supervisor/sup_request.h"

#include <gtest/gtest.h>

#include "sup_cluster.h"
#include "supervision/supervisor/open_calls.h"

namespace supervisorring {
namespace {

TEST(SupRequestParsing, ARoutedRequestKeepsItsHopsAndNamesItsChild) {
  const Term inner = tuple(atom("delete_child"), integer(7));
  const auto request = SupRequest::parse(tuple(atom("routed"), integer(2), inner));
  EXPECT_EQ(request.kind, SupRequest::Kind::delete_child);
  EXPECT_EQ(request.id, integer(7));
  EXPECT_EQ(request.need, Need::entry);
  EXPECT_EQ(request.term(), inner);
  EXPECT_EQ(request.routed.hops, 2);
}

TEST(SupRequestParsing, APinnedChildIsNotSentToTheOwnerOfItsId) {
  const Term plain = Term::map({{atom("id"), integer(1)}});
  const Term pinned = Term::map({{atom("id"), integer(1)}, {atom("node"), atom("a@h")}});
  EXPECT_EQ(SupRequest::parse(tuple(atom("add_child"), plain)).need, Need::start);
  EXPECT_EQ(SupRequest::parse(tuple(atom("add_child"), pinned)).need, Need::start_placed);
  EXPECT_EQ(SupRequest::parse(tuple(atom("add_child_here"), pinned)).need, Need::start_here);
}

TEST(SupRequestParsing, AMalformedRequestStaysOnThisMember) {
  for (const char* const tag : {"start_child", "edit_messages", "unknown"})
    EXPECT_FALSE(SupRequest::parse(tuple(atom(tag), integer(1))).need) << tag;
  EXPECT_EQ(SupRequest::parse(integer(1)).kind, SupRequest::Kind::other);
}

using SupOpenCalls = SupCluster;

TEST_F(SupOpenCalls, ACallIsAnsweredOnce) {
  SupervisorState sup{{atom("s"), LocalDefinition{}}, atom("s")};
  OpenCalls calls(sup);
  int answers = 0;
  const CallId call =
      calls.open(asked_by::Code{[&](ProcessContext&, const Term&) { ++answers; }, atom("tag")});
  EXPECT_EQ(calls.tag_of(call), atom("tag"));

  add("a@h");
  net.run("a@h", [&](ProcessContext& context) {
    for (const CallId each : {call + 1, call, call}) calls.close(context, {each, atom("ok")});
  });
  EXPECT_EQ(answers, 1);
  EXPECT_EQ(calls.tag_of(call), atom("none"));
}

}  // namespace
}  // namespace supervisorring
