// Epochs, quorums, and a view as a term and in its file.
#include "cluster/views/view.h"

#include "cluster/views/next_view.h"
#include "cluster/views/view_record.h"
#include "term_test_kit.h"

namespace supervisorring::view_test {
namespace {

using test::T;

NodeSet nodes(const char* text) { return read_nodes(T(text)); }
std::string error_of_file(const char* text) {
  const auto record = read_view_file(external_form(T(text)));
  return record ? "no error" : record.error();
}

// From OTP 25: term_to_binary({supervisorring_views, 1, 19, 4, {77, 3, [a@h, b@h, c@h],
// [a@h, b@h]}}, [{minor_version, 2}]). Every later release has to read it.
const Bytes kVersion1 = test::from_hex(
    "836805771473757065727669736f7272696e675f76696577736101611361046804614d61036c00000003770361"
    "4068770362406877036340686a6c00000002770361406877036240686a");

TEST(Epochs, OfALaterViewAreAboveAllOfAnEarlierOne) {
  Epoch last = first_epoch(ViewNumber{7});
  EXPECT_EQ(last, Epoch{7 * 1024});
  for (int i = 1; i < kEpochsInView; ++i) last = next(last);
  EXPECT_EQ(view_of(last), ViewNumber{7});
  EXPECT_EQ(next(last), first_epoch(ViewNumber{8}));
}

TEST(QuorumOfVoters, IsAMajorityOrHalfWithTheFirstName) {
  const Voters three{1, {}, nodes("[a,b,c]")}, four{1, {}, nodes("[a,b,c,d]")};
  EXPECT_TRUE(three.has_quorum(nodes("[b,c]")));
  EXPECT_FALSE(three.has_quorum(nodes("[a,x,y]")));
  EXPECT_TRUE(four.has_quorum(nodes("[a,d]")));
  EXPECT_FALSE(four.has_quorum(nodes("[b,c]")));
  EXPECT_FALSE(Voters{}.has_quorum(nodes("[a]")));
}

TEST(QuorumOfVoters, IsNotFoundedByHalfOfTheClusterSize) {
  const ViewRules rules{true, nodes("[a,b]"), 7};
  Promises promises{{T("a"), {}}, {T("b"), {.cluster_size = 4}}};
  EXPECT_FALSE(next_view(ViewNumber{1}, promises, rules));
  // The founder has installed a view that never became active.
  promises[T("a")].voters = {7, ViewNumber{1}, nodes("[a,b]")};
  EXPECT_FALSE(next_view(ViewNumber{2}, promises, rules));
  promises[T("c")] = {};
  EXPECT_TRUE(next_view(ViewNumber{2}, promises, rules));
}

TEST(QuorumOfVoters, DuringAChangeIsOneOfBothSets) {
  const Voters joint{1, {}, nodes("[a,b,c,d]"), nodes("[b,c,d]")};
  EXPECT_FALSE(joint.has_quorum(nodes("[a,b]")));
  EXPECT_FALSE(joint.has_quorum(nodes("[b,c]")));
  EXPECT_TRUE(joint.has_quorum(nodes("[a,b,c]")));
}

TEST(QuorumOfVoters, IsNeverOnBothSidesOfAPartition) {
  const auto subset = [](unsigned bits) {
    NodeSet set;
    for (unsigned i = 0; i < 6; ++i)
      if (bits >> i & 1) set.insert(atom("n" + std::to_string(i)));
    return set;
  };
  for (unsigned voters = 1; voters < 64; ++voters)
    for (unsigned side = 0; side < 32; ++side) {
      const Voters all{1, {}, subset(voters)};
      ASSERT_NE(all.has_quorum(subset(side)), all.has_quorum(subset(~side)));
    }
}

TEST(ViewTerm, SaysWhoRunsASupervisorAndWhoOwnsItsChildren) {
  const Term term =
      T("{4, [{a, 1, [{s, 2, true}]}, {b, 4, [{s, 0, true}, {t, 1, true}]},"
        " {c, 2, [{s, 1, false}]}], {9, 3, [a, b], [a]}}");
  const View view = read_view(term);
  EXPECT_EQ(to_term(view), term);
  EXPECT_EQ(view.runners(atom("s")), nodes("[a,b]"));
  EXPECT_EQ(Term::list(view.owners(atom("s"))), T("[a,a,c]"));
  EXPECT_EQ(view.find(atom("c"))->since, ViewNumber{2});
  EXPECT_EQ(view.find(atom("bb")), nullptr);
}

TEST(ViewTerm, OfAnotherShapeIsRefused) {
  for (const char* text :
       {"view", "{-1, [], {0,0,[],[]}}", "{281474976710657, [], {0,0,[],[]}}",
        "{1, [{b,1,[]}, {a,1,[]}], {0,0,[],[]}}", "{1, [{a,1,[]}, {a,1,[]}], {0,0,[],[]}}",
        "{1, [{a,1,[{s,17,true}]}], {0,0,[],[]}}", "{1, [{7,1,[]}], {0,0,[],[]}}",
        "{1, members, {0,0,[],[]}}", "{1, [], {0,0,[1],[]}}"})
    EXPECT_THROW(read_view(T(text)), BadTerm) << text;
}

TEST(ViewFile, OfVersion1Loads) {
  const auto record = read_view_file(kVersion1);
  ASSERT_TRUE(record) << record.error();
  EXPECT_EQ(record->reserved, ViewNumber{19});
  EXPECT_EQ(record->installed, ViewNumber{4});
  EXPECT_EQ(record->voters,
            (Voters{77, ViewNumber{3}, nodes("['a@h','b@h','c@h']"), nodes("['a@h','b@h']")}));
  EXPECT_EQ(record->cluster, ClusterId::undated);
}

// From OTP 25, likewise: {supervisorring_views, 2, 19, 4, {77, 3, [a@h, b@h], [],
// {[{a@h, 5}, {b@h, 6}], b@h, [], 2}}, 5, 8, 9, learner}.
TEST(ViewFile, OfVersion2Loads) {
  const Bytes file = test::from_hex(
      "836809771473757065727669736f7272696e675f76696577736102611361046805614d61036c0000000277036140"
      "6877036240686a6a68046c000000026802770361406861056802770362406861066a77036240686a610261056108"
      "610977076c6561726e6572");
  const ViewRecord record = read_view_file(file).value();
  EXPECT_EQ(record.voters.name_of(record.replica), atom("a@h"));
  EXPECT_TRUE(record.voters.has_quorum(nodes("['b@h']")));
  EXPECT_EQ(record.voters.least(), 2U);
  EXPECT_EQ(std::tuple(record.directory, record.cluster, record.origin),
            std::tuple(DirectoryId{8}, ClusterId{9}, Origin::learner));
  EXPECT_EQ(decode_whole(write_view_file(record)).value(), decode_whole(file).value());
}

// From OTP 25, likewise, with the replicas [{a@h, 5}, {b@h, 6}, {a@h, -1}, {b@h, -2}].
TEST(ViewFile, OfVersion2WithMarksLoads) {
  const Bytes file = test::from_hex(
      "836809771473757065727669736f7272696e675f76696577736102611361046805614d61036c0000000277036140"
      "6877036240686a6a68046c000000046802770361406861056802770362406861066802770361406862ffffffff68"
      "02770362406862fffffffe6a6a6a610061056108610977076c6561726e6572");
  const ViewRecord record = read_view_file(file).value();
  EXPECT_EQ(record.voters.marks, (VoterMarks{nodes("['a@h']"), nodes("['b@h']")}));
  EXPECT_EQ(record.voters.name_of(ReplicaId{5}), atom("a@h"));
  EXPECT_EQ(record.voters.name_of(ReplicaId{6}), atom("b@h"));
  EXPECT_EQ(decode_whole(write_view_file(record)).value(), decode_whole(file).value());
}

// From OTP 25, likewise: {supervisorring_lineage, 1, {9, 7, 20, 5, [{a@h, 11}],
// [{7, 4, [11, 12, 13]}]}}.
const Bytes kLineageVersion1 = test::from_hex(
    "836803771673757065727669736f7272696e675f6c696e656167656101680661096107611461056c000000016802"
    "7703614068610b6a6c000000016803610761046b00030b0c0d6a");

TEST(LineageFile, OfVersion1Loads) {
  const Lineage lineage = read_lineage_file(kLineageVersion1).value();
  const Lineage::Ancestor known{ViewNumber{4}, {ReplicaId{11}, ReplicaId{12}, ReplicaId{13}}};
  EXPECT_EQ(lineage, (Lineage{.cluster = ClusterId{9},
                              .parent = ClusterId{7},
                              .first_view = ViewNumber{20},
                              .ring = 5,
                              .heirs = {{atom("a@h"), ReplicaId{11}}},
                              .ancestors = {{ClusterId{7}, known}}}));
  EXPECT_EQ(decode_whole(write_lineage_file(lineage)).value(),
            decode_whole(kLineageVersion1).value());
}

TEST(LineageFile, ThatIsCutShortOrOfAnotherVersionIsAnError) {
  for (std::size_t size = 0; size < kLineageVersion1.size(); ++size)
    EXPECT_FALSE(read_lineage_file(kLineageVersion1.substr(0, size))) << size;
  EXPECT_FALSE(read_lineage_file(external_form(T("{supervisorring_lineage, 2, {9,0,0,0,[],[]}}"))));
}

TEST(ALineage, SupersedesOnlyAnAncestorThatHasNotLivedOn) {
  using std::chrono::seconds;
  Lineage lineage = read_lineage_file(kLineageVersion1).value();
  lineage.cluster = cluster_of_ring(new_ring_at(seconds(100), 0));
  const ClusterId old{7};
  const auto voters = [](std::int64_t stamp, std::int64_t replica) {
    return Voters{.stamp = ViewNumber{stamp}, .replicas = {{atom("b@h"), ReplicaId{replica}}}};
  };
  EXPECT_TRUE(lineage.supersedes(old, {}, {voters(99, 12)}));
  EXPECT_TRUE(lineage.supersedes(old, {}, {voters(3, 14)}));
  EXPECT_FALSE(lineage.supersedes(old, {}, {voters(99, 14)}));
  EXPECT_FALSE(lineage.supersedes(ClusterId{8}, {}, {voters(3, 12)}));

  EXPECT_FALSE(lineage.supersedes(old, {}, {voters(99, 12), nodes("['a@h']")}));
  EXPECT_TRUE(lineage.supersedes(old, {}, {voters(99, 12), nodes("['c@h']")}));
  EXPECT_FALSE(lineage.supersedes(old, {}, {voters(4, 12), {}, seconds(99)}));
  EXPECT_TRUE(lineage.supersedes(old, {}, {voters(4, 12), {}, seconds(101)}));

  const Lineage survivor{.cluster = old, .ancestors = {{lineage.cluster, {}}}};
  EXPECT_FALSE(lineage.supersedes(old, survivor, {voters(99, 12)}));
  EXPECT_FALSE(survivor.supersedes(lineage.cluster, lineage, {}));
}

// Five voters have restarted. Those in `disks` are up, on their own disk (+) or an empty one (-).
Result<NextView> view_after_disaster(const std::string& disks, const char* named,
                                     bool keeps_states = true) {
  Voters voters{7, ViewNumber{3}, nodes("[a,b,c,d,e]")};
  for (const Term& node : voters.current) voters.replicas[node] = ReplicaId{node.atom_name()[0]};
  Promises promises;
  for (std::size_t i = 0; i < disks.size(); i += 2)
    promises[atom(disks.substr(i, 1))] =
        disks[i + 1] == '+'
            ? Promise{.installed = ViewNumber{3}, .voters = voters, .replica = ReplicaId{disks[i]}}
            : Promise{.replica = ReplicaId{1'000 + disks[i]}};
  promises.begin()->second.forced_out = nodes(named);
  return next_view(
      ViewNumber{20}, promises,
      {.quorum = true, .is_founded = true, .syncs = true, .keeps_states = keeps_states});
}

TEST(AForce, HasToNameEveryVoterWhoseDiskIsMissing) {
  EXPECT_TRUE(view_after_disaster("a+b+", "[d,e]")
                  .error()
                  .ends_with("gone for good, and not merely out of reach, accept the loss with "
                             "ringnode remove --force --name a c"));
  EXPECT_EQ(view_after_disaster("a+b+", "[c,d,e]")->succession, Succession::supersedes);
  EXPECT_TRUE(view_after_disaster("a+b+c-", "[d,e]").error().ends_with("--name a c"));
  EXPECT_EQ(view_after_disaster("a+b+c-", "[c,d,e]")->succession, Succession::supersedes);
}

TEST(AForce, OverrulesNobodyOnceAQuorumIsBack) {
  EXPECT_EQ(view_after_disaster("a+b+c+", "[d,e]")->succession, Succession::continues);
}

TEST(MostVotersOnEmptyDisks, WaitForACommandUnlessTheStatesAreInMemory) {
  EXPECT_EQ(view_after_disaster("a+b+c+d-e-", "[]")->succession, Succession::continues);
  EXPECT_FALSE(view_after_disaster("a+b+c-d-e-", "[]"));
  EXPECT_TRUE(view_after_disaster("a+b+c-d-e-", "[c,d,e]"));
  EXPECT_TRUE(view_after_disaster("a+b+c-d-e-", "[]", false));
}

// The file `lineage` is written first, so a crash can leave the old id in the file `views`.
TEST(ALineage, SparesTheMembersOfItsFirstView) {
  ViewRecord record{.installed = ViewNumber{4},
                    .replica = ReplicaId{11},
                    .cluster = ClusterId{7},
                    .lineage = read_lineage_file(kLineageVersion1).value()};
  EXPECT_FALSE(record.is_superseded());
  record.installed = ViewNumber{21};
  EXPECT_TRUE(record.is_superseded());
  record.installed = ViewNumber{4};
  record.replica = ReplicaId{12};
  EXPECT_TRUE(record.is_superseded());
  EXPECT_FALSE(record.emptied().is_superseded());
}

TEST(ViewFile, ThatIsCutShortOrTooLongIsAnError) {
  for (std::size_t size = 0; size < kVersion1.size(); ++size)
    EXPECT_FALSE(read_view_file(kVersion1.substr(0, size))) << size;
  EXPECT_FALSE(read_view_file(kVersion1 + "x"));
}

TEST(ViewFile, ThatIsDamagedSaysWhatWasExpected) {
  EXPECT_EQ(error_of_file("{other, 1}"), "expected {supervisorring_views, ...}, got {other,1}");
  EXPECT_TRUE(error_of_file("{supervisorring_views, 1, -5, 0, {0,0,[],[]}}")
                  .starts_with("expected a view number, got "));
}

TEST(ViewFile, OfANewerVersionSaysSoWhateverItsShape) {
  for (const char* text : {"{supervisorring_views, 3, 19, 4, {0,0,[],[]}}",
                           "{supervisorring_views, 3, 19, 4, {0,0,[],[]}, more}"})
    EXPECT_TRUE(
        error_of_file(text).starts_with("expected version 1 or 2, got {supervisorring_views,3,"))
        << error_of_file(text);
}

}  // namespace
}  // namespace supervisorring::view_test
