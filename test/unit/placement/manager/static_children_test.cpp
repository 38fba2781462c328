#include "placement/manager/static_children.h"

#include <gtest/gtest.h>

#include <vector>

namespace supervisorring {
namespace {

TEST(StaticChildren, KeepTheirOrderAndAreFoundByTheirExactId) {
  const std::vector<Term> ids{atom("b"), integer(2), Term::real(2), atom("a"), integer(1)};
  std::vector<ChildSpec> specs;
  for (const Term& id : ids) specs.emplace_back().id = id;
  const StaticChildren children(specs);
  EXPECT_TRUE(std::ranges::equal(children.specs(), ids, {}, &ChildSpec::id));
  for (const Term& id : ids) EXPECT_TRUE(children.contains(id)) << to_text(id);
  EXPECT_FALSE(children.contains(atom("c")));
  EXPECT_FALSE(children.contains(Term::real(1)));
}

}  // namespace
}  // namespace supervisorring
