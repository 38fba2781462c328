#include "supervision/supervisor/sup_request.h"

#include <gtest/gtest.h>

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

TEST(SupOpenCalls, ACallIsAnsweredOnce) {
  OpenCalls calls;
  const CallId call = calls.open(asked_by::Process{tuple(atom("pid"), atom("tag"))});
  EXPECT_EQ(calls.tag_of(call), atom("tag"));
  EXPECT_FALSE(calls.close(calls.unawaited()));
  EXPECT_TRUE(calls.close(call));
  EXPECT_FALSE(calls.close(call));
}

}  // namespace
}  // namespace supervisorring
