// Each state of a ClusterIdentity against each input, and how two clusters stand to each other.
#include <gmock/gmock.h>

#include <array>
#include <functional>

#include "cluster/views/cluster_relations.h"
#include "cluster/views/remedies.h"

namespace supervisorring::identity_test {
namespace {

using Identity = ClusterIdentity;
using State = Identity::State;
using enum Identity::State;
using Stage = ClusterClaim::Stage;
using testing::HasSubstr;

constexpr std::int64_t kRing = std::int64_t{1} << 62;
constexpr ClusterId kOlder{kRing}, kOwn{kRing + 1}, kYounger{kRing + 2};
constexpr ReplicaId kReplica{7};

View view_with_voter(const char* name) {
  View view{.number = ViewNumber{5}};
  view.voters = {.ring = kRing + 1, .stamp = view.number, .current = {atom(name)}};
  view.voters.replicas.emplace(atom(name), kReplica);
  return view;
}

Lineage successor() {
  return {.cluster = kYounger,
          .parent = kOwn,
          .first_view = ViewNumber{9},
          .ancestors = {{kOwn, {.view = ViewNumber{5}, .voters = {kReplica}}}}};
}

Identity started(ViewRecord record, FoundingGround ground = {.is_development = false}) {
  record.replica = kReplica;
  Identity identity({.self = atom("a@h"), .ground = ground, .founds_itself = ground.is_development},
                    PartitionPolicy::quorum, std::move(record));
  identity.start({.fresh_replica = ReplicaId{8}});
  return identity;
}

ViewRecord record_of(const char* voter) {
  return {.installed = ViewNumber{5}, .voters = view_with_voter(voter).voters, .cluster = kOwn};
}

Identity in_state(State state) {
  ViewRecord record = state >= copied ? record_of(state == copied ? "b@h" : "a@h") : ViewRecord{};
  if (state == copied) record.directory = DirectoryId{1};
  Identity identity = started(record);

  if (state == founding) identity.order_founding(Identity::KnowsVoter::no).value();
  if (state == undecided) identity.set_undecided(true);
  if (state == learner) identity.meet(ClusterClaim{kOwn, Stage::serves});
  if (state == yielding) identity.set_yielding(true);
  if (state == superseded) identity.meet(successor(), {});
  return identity;
}

struct Row {
  const char* input;
  std::function<void(Identity&)> give;
  std::array<State, 8> next;
};

TEST(ClusterIdentityTable, EachStateTakesEachInput) {
  constexpr std::array kAll{open,   founding, undecided, learner,
                            copied, founded,  yielding,  superseded};
  const std::vector<Row> rows{
      {"nothing", [](Identity&) {}, kAll},
      {"a wish to save", [](Identity& it) { it.want_to_save(); }, kAll},
      {"a legacy member",
       [](Identity& it) { it.observe(Identity::Situation{.is_beside_legacy = true}); }, kAll},
      {"a bootstrap beside a voter",
       [](Identity& it) { it.order_founding(Identity::KnowsVoter::yes).value(); }, kAll},
      {"a bootstrap",
       [](Identity& it) { it.order_founding(Identity::KnowsVoter::no).value(); },
       {founding, founding, undecided, founding, copied, founded, yielding, superseded}},
      {"the claim of a cluster",
       [](Identity& it) {
         it.meet(ClusterClaim{kOlder, Stage::serves});
       },
       {learner, learner, undecided, learner, copied, founded, yielding, superseded}},
      {"the lineage of a successor",
       [](Identity& it) { it.meet(successor(), {.voters = it.voters()}); },
       {open, founding, undecided, superseded, superseded, superseded, superseded, superseded}},
      {"an active view",
       [](Identity& it) {
         it.record_view(view_with_voter("a@h"));
         it.view_is_active();
       },
       {founded, founded, undecided, founded, founded, founded, yielding, superseded}},
      {"the end of a merge",
       [](Identity& it) {
         it.become_learner_of(kYounger);
         it.set_yielding(false);
       },
       {learner, learner, learner, learner, learner, learner, learner, learner}},
      {"a chosen keep_all",
       [](Identity& it) { it.set_policy({PartitionPolicy::keep_all}); },
       {open, open, undecided, open, open, open, yielding, yielding}},
  };

  for (const Row& row : rows)
    for (std::size_t column = 0; column < kAll.size(); ++column) {
      SCOPED_TRACE(std::string(row.input) + " in state " + std::to_string(column));
      Identity identity = in_state(kAll.at(column));
      row.give(identity);
      EXPECT_EQ(identity.state(), row.next.at(column));
      // An undecided member takes part in no view, so that input is one that its driver never
      // gives.
      if (identity.state() != undecided || !identity.voters().exist()) {
        EXPECT_EQ(identity.check_invariants(), std::nullopt);
      }
    }
}

TEST(ClusterIdentityRules, ABootstrapOfALoneNodeKeepsItsClusterApart) {
  Identity identity({.self = atom("a@h")}, PartitionPolicy::keep_all, {});
  identity.start({.fresh_replica = kReplica});
  identity.observe(Identity::Outlook{.saves_without_voters = false});
  EXPECT_TRUE(identity.order_founding(Identity::KnowsVoter::no).value());

  identity.set_policy({PartitionPolicy::quorum});
  identity.record_view(view_with_voter("a@h"));
  identity.view_is_active();
  EXPECT_FALSE(may_merge(identity, {kOlder, Stage::serves}));
}

TEST(ClusterIdentityRules, OnlyAMemberThatMayFoundItselfMerges) {
  const ClusterClaim older{kOlder, Stage::serves};
  EXPECT_TRUE(has_to_join(started(record_of("a@h"), {}), older, SiblingHasData::no));
  EXPECT_FALSE(has_to_join(started(record_of("a@h")), older, SiblingHasData::no));
}

TEST(ClusterIdentityRules, AnEmptyClusterJoinsOneWithDataWhateverTheirAges) {
  const auto joins = [](Identity::Situation own, ClusterClaim other, SiblingHasData sibling) {
    Identity identity = started(record_of("a@h"), {});
    identity.observe(own);
    identity.observe(ViewProgress{.has_been_active = true});
    return has_to_join(identity, other, sibling);
  };
  using enum SiblingHasData;
  EXPECT_TRUE(joins({.is_empty = true}, {kYounger, Stage::serves}, no));
  EXPECT_FALSE(joins({.is_empty = true}, {kYounger, Stage::serves}, yes));
  EXPECT_FALSE(joins({.is_empty = true, .is_restoring = true}, {kYounger, Stage::serves}, no));
  EXPECT_FALSE(joins({}, {.cluster = kOlder, .stage = Stage::serves, .is_empty = true}, no));
}

TEST(ClusterIdentityRules, BesideALegacyMemberOnlyAChosenKeepAllSaves) {
  Identity identity = in_state(founded);
  identity.observe(Identity::Situation{.is_beside_legacy = true});
  EXPECT_FALSE(identity.may_save());
  EXPECT_THAT(why_waits(identity), HasSubstr("Stop the legacy nodes"));
  EXPECT_THAT(why_waits(identity), HasSubstr("set --partitions keep-all"));

  identity.set_policy({PartitionPolicy::keep_all});
  identity.observe(Identity::Outlook{.saves_without_voters = true});
  EXPECT_TRUE(identity.may_save());
}

TEST(ClusterIdentityRules, WithoutADataDirectoryOnlyStoredStatesFoundACluster) {
  Identity identity(
      {.self = atom("a@h"), .ground = {.is_development = false, .lacks_data_dir = true}},
      PartitionPolicy::quorum, {});
  identity.start({.fresh_replica = kReplica});
  EXPECT_EQ(identity.founding(), Founding::manual);
  EXPECT_THAT(why_waits(identity), HasSubstr("set data_dir"));
  EXPECT_THAT(identity.order_founding(Identity::KnowsVoter::no).error(), HasSubstr("set data_dir"));

  identity.observe(Identity::Situation{.has_states = true});
  EXPECT_EQ(identity.founding(), Founding::resumed);
}

TEST(ClusterIdentityRules, ARemedyIsInTheLanguageOfTheNode) {
  const auto why = [](NodeLanguage language, bool is_unnamed) {
    return why_waits(
        started({}, {.is_development = false, .is_unnamed = is_unnamed, .language = language}));
  };
  using enum NodeLanguage;
  EXPECT_TRUE(why(cpp, false).ends_with("run ringnode bootstrap --name a@h"));
  EXPECT_TRUE(why(erlang, false).ends_with("a@h or supervisorring:bootstrap()"));
  EXPECT_TRUE(why(elixir, false).ends_with("a@h or Supervisorring.bootstrap()"));
  EXPECT_TRUE(why(erlang, true).ends_with("set {bootstrap, auto}"));
  EXPECT_TRUE(why(elixir, true).ends_with("set bootstrap: :auto"));
  EXPECT_LT(why(cpp, false).find("join"), why(cpp, false).find("bootstrap"));
}

TEST(ClusterIdentityRules, AVoterWithoutItsStatesNamesTheFile) {
  Identity identity({.self = atom("a@h"), .founds_itself = false}, PartitionPolicy::quorum,
                    record_of("a@h"));
  identity.start({.fresh_replica = kReplica, .states = Identity::Findings::States::missing});
  EXPECT_THAT(why_waits(identity), HasSubstr("states.db is missing"));
}

}  // namespace
}  // namespace supervisorring::identity_test
