// What is left to do when the last part of a snapshot has arrived.
#include "storage/spec_map/snapshot.h"

#include <gtest/gtest.h>

#include <set>

namespace supervisorring::replica {
namespace {

TEST(Snapshots, LeaveOnlyTheKeysThatDifferForTheLastStep) {
  const auto version = [](std::int64_t number) { return Versions{{{1, number}, atom("value")}}; };
  DottedMap own([](const Term&) {}, [](std::int64_t) {});
  own.load(1, Known{5, false});
  own.load(atom("same"), version(1));
  own.load(atom("older_here"), version(2));
  own.load(atom("only_here"), version(3));
  own.load(atom("changed_meanwhile"), version(4));

  Snapshot snapshot;
  snapshot.take(atom("same"), version(1), own);
  snapshot.take(atom("changed_meanwhile"), version(4), own);
  snapshot.changed_here(atom("changed_meanwhile"));
  snapshot.take(atom("removed_here"), version(5), own);
  snapshot.take(atom("older_here"), version(6), own);
  snapshot.take(atom("new"), version(7), own);
  snapshot.take(atom("sent_twice"), version(8), own);
  snapshot.take(atom("sent_twice"), {}, own);

  const Snapshot::Difference difference = snapshot.finish(own);
  ASSERT_EQ(difference.added.size(), 1U);
  EXPECT_EQ(difference.added.front().key, atom("new"));

  std::set<std::string> open;
  for (const Term& key : difference.open) open.insert(to_text(key));
  EXPECT_EQ(open, (std::set<std::string>{"changed_meanwhile", "older_here", "only_here",
                                         "removed_here", "sent_twice"}));
}

}  // namespace
}  // namespace supervisorring::replica
