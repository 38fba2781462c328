// Who holds the children that this member owns.
#include "placement/manager/directory.h"

#include "term_test_kit.h"

namespace supervisorring::directory_test {
namespace {

using test::T;
using Part = Directory::Part;

class HolderDirectory : public testing::Test {
 protected:
  void begin(std::int64_t view, const char* others = "[b,c]") {
    directory.begin(ViewNumber{view}, read_nodes(T(others)));
  }
  void declare(const char* node, std::int64_t view, const char* ids, Part part = Part::last) {
    const Term list = T(ids);
    directory.declared(atom(node), ViewNumber{view}, list.elements(), part);
  }
  std::string holder(const char* id) const {
    const Term* const node = directory.holder(atom(id));
    return node ? to_text(*node) : "nobody";
  }
  Directory directory;
};

TEST_F(HolderDirectory, IsIncompleteWithoutAViewAndCompleteForAMemberAlone) {
  EXPECT_FALSE(directory.complete());
  begin(1, "[]");
  EXPECT_TRUE(directory.complete());
}

TEST_F(HolderDirectory, IsCompleteWithTheLastPartOfEveryMember) {
  begin(1);
  declare("b", 1, "[x]", Part::more);
  declare("c", 1, "[]");
  EXPECT_EQ(directory.awaited(), NodeSet{atom("b")});
  EXPECT_FALSE(directory.complete());
  declare("b", 1, "[y]");
  EXPECT_TRUE(directory.complete());
  EXPECT_EQ(holder("x") + holder("y") + holder("z"), "bbnobody");
}

TEST_F(HolderDirectory, IgnoresEarlierViewsAndMembersOutsideTheView) {
  begin(2, "[b]");
  declare("b", 1, "[x]");
  declare("c", 2, "[x]");
  EXPECT_FALSE(directory.complete());
  EXPECT_EQ(holder("x"), "nobody");
}

TEST_F(HolderDirectory, ForgetsItsEntriesInANewView) {
  begin(1, "[b]");
  declare("b", 1, "[x]");
  begin(2, "[b]");
  EXPECT_FALSE(directory.complete());
  EXPECT_EQ(holder("x"), "nobody");
}

TEST_F(HolderDirectory, KeepsAnEarlyDeclarationUntilItsViewBegins) {
  declare("b", 3, "[x]", Part::more);
  declare("b", 3, "[y, z]");
  directory.release(atom("b"), atom("z"));
  begin(2, "[b]");
  EXPECT_FALSE(directory.complete());
  EXPECT_EQ(holder("x"), "nobody");
  begin(3, "[b]");
  EXPECT_TRUE(directory.complete());
  EXPECT_EQ(holder("x") + holder("y") + holder("z"), "bbnobody");
}

TEST_F(HolderDirectory, DoesNotMixEarlyDeclarationsOfTwoViews) {
  declare("b", 2, "[x]");
  declare("b", 3, "[y]", Part::more);
  begin(3, "[b]");
  EXPECT_FALSE(directory.complete());
  EXPECT_EQ(holder("x") + holder("y"), "nobodyb");
}

TEST_F(HolderDirectory, HasAnEntryUntilEveryHolderHasReleasedTheChild) {
  begin(1);
  declare("b", 1, "[x]");
  declare("c", 1, "[x]");
  directory.add(atom("b"), atom("x"));
  directory.release(atom("b"), atom("x"));
  EXPECT_EQ(holder("x"), "c");
  directory.release(atom("c"), atom("x"));
  EXPECT_EQ(holder("x"), "nobody");
}

}  // namespace
}  // namespace supervisorring::directory_test
