// Which of the concurrent versions of a saved state counts.
#include "storage/checkpoints/versions.h"

#include "storage/checkpoints/map_entries.h"
#include "supervisorring/external_format.h"
#include "term_test_kit.h"

namespace supervisorring::versions_test {
namespace {

using store::Version;
using store::Versions;
using test::T;

constexpr Consistency kAll[] = {Consistency::fenced, Consistency::branching, Consistency::older};

Version by(std::int64_t writer, const char* value) {
  return compat::from_map(replica::Version{{writer, 1}, T(value)});
}
Term restored(const Versions& versions, const Basis& basis, Consistency consistency) {
  const Version* const version = to_restore(versions, basis, consistency);
  if (version == nullptr) return atom("none");
  return version->value ? tuple(decode_whole(*version->value->bytes).value()) : Term();
}

TEST(SavedVersions, OfAChildThatNeverSavedAreNone) {
  EXPECT_EQ(highest_epoch({}), Epoch::none);
  for (const Consistency consistency : kAll) {
    EXPECT_EQ(restored({}, {}, consistency), atom("none"));
    EXPECT_TRUE(basis_of_new({}, {}, consistency).empty());
    EXPECT_EQ(standing_of({}, {}, consistency), Standing::unsaved);
  }
}

TEST(SavedVersions, ThatAreMalformedHaveNoEpochAndAreDamaged) {
  for (const char* value : {"junk", "{1, 2}", "{0, 1, {s}}", "{-4, 1, {s}}", "{x, 1, {s}}",
                            "{288230376151711744, 1, {s}}", "{1, 9223372036854775807, {s}}"}) {
    EXPECT_EQ(by(1, value).epoch, Epoch::none) << value;
    EXPECT_TRUE(by(1, value).damaged) << value;
    for (const Consistency consistency : kAll)
      EXPECT_EQ(restored({by(9, value), by(1, "{1, 1, {good}}")}, {}, consistency), T("{good}"));
  }
}

TEST(SavedVersions, AreNumberedAboveAllBeforeThemAndAsOlderMembersExpect) {
  EXPECT_EQ(next_number({}, Epoch{3}), (std::int64_t{3} << 32) + 1);
  EXPECT_EQ(next_number({by(1, "{9, 99999999999, {s}}")}, Epoch{3}), 100'000'000'000);
  EXPECT_EQ(next_number({}, first_epoch(ViewNumber{kMaxViewNumber})), (std::int64_t{1} << 62) + 1);
}

TEST(SavedVersions, AnAncestorYieldsToItsDescendant) {
  const Version ancestor = by(1, "{1024, 5, {old}}"), descendant = by(2, "{2048, 6, {new}}");
  for (const Consistency consistency : kAll) {
    EXPECT_EQ(standing_of({descendant}, {ancestor.dot}, consistency), Standing::stale);
    EXPECT_EQ(standing_of({descendant}, {descendant.dot}, consistency), Standing::latest);
    EXPECT_EQ(restored({descendant}, {ancestor.dot}, consistency), T("{new}"));
  }
}

TEST(SavedVersions, AFencedWriterNeverWinsHoweverOftenItHasWritten) {
  const Version fenced = by(9, "{1024, 900, {fenced}}"), holder = by(1, "{2048, 6, {held}}");
  for (const Versions& both : {Versions{fenced, holder}, Versions{holder, fenced}}) {
    EXPECT_EQ(restored(both, {fenced.dot}, Consistency::fenced), T("{held}"));
    EXPECT_EQ(standing_of(both, {fenced.dot}, Consistency::fenced), Standing::stale);
    EXPECT_EQ(standing_of(both, {holder.dot}, Consistency::fenced), Standing::latest);
    EXPECT_EQ(basis_of_new(both, {}, Consistency::fenced).size(), 2u) << "a write replaces both";
    EXPECT_EQ(highest_epoch(both), Epoch{2048});
  }
  EXPECT_EQ(restored({fenced, by(1, "{2048, 0, []}")}, {}, Consistency::fenced), Term());
}

TEST(SavedVersions, ThatDivergedBothStayUntilOneInstanceHasMergedThem) {
  const Version left = by(1, "{1024, 6, {left}}"), right = by(2, "{2048, 9, {right}}");
  const Versions both{left, right};
  constexpr Consistency kBranching = Consistency::branching;
  EXPECT_EQ(standing_of(both, {left.dot}, kBranching), Standing::diverged);
  EXPECT_EQ(standing_of(both, {right.dot}, kBranching), Standing::diverged);
  EXPECT_EQ(diverged_from(both, {left.dot})->dot, right.dot);
  EXPECT_EQ(restored(both, {left.dot}, kBranching), T("{left}")) << "a restart keeps its branch";
  EXPECT_EQ(basis_of_new(both, {left.dot}, kBranching), Basis{left.dot});
  EXPECT_EQ(basis_of_new(both, {}, kBranching), Basis{right.dot});
  EXPECT_EQ(standing_of(both, {left.dot, right.dot}, kBranching), Standing::latest);
  EXPECT_EQ(diverged_from(both, {left.dot, right.dot}), nullptr);
}

TEST(SavedVersions, AMergeKeepsTheSideRowsOfTheInstanceThatGoesOn) {
  const Version own = by(1, "{1024, 6, {own}}"), longer = by(2, "{1024, 9, {longer}}");
  const Versions both{own, longer};
  EXPECT_EQ(to_continue(both, {own.dot, longer.dot}, Consistency::branching)->dot, own.dot);
  EXPECT_EQ(to_continue(both, {longer.dot, own.dot}, Consistency::branching)->dot, longer.dot);
  EXPECT_EQ(to_continue(both, {own.dot, longer.dot}, Consistency::fenced)->dot, longer.dot);
  for (const Consistency how : kAll) EXPECT_EQ(to_continue(both, {}, how), nullptr);
}

TEST(SavedVersions, AClaimWithoutAStateDivergesFromNothing) {
  const Version claim = by(1, "{2048, 0, []}"), saved = by(2, "{1024, 3, {s}}");
  const Versions both{claim, saved};
  EXPECT_EQ(standing_of(both, {saved.dot}, Consistency::branching), Standing::latest);
  EXPECT_EQ(standing_of(both, {claim.dot}, Consistency::branching), Standing::stale);
  EXPECT_EQ(restored(both, {claim.dot}, Consistency::branching), T("{s}"));
  EXPECT_EQ(standing_of({claim}, {claim.dot}, Consistency::branching), Standing::unsaved);
}

TEST(SavedVersions, TwoCopiesOfOneStateAreOneBasis) {
  const Versions copies{by(1, "{1024, 3, {s}}"), by(2, "{2048, 3, {s}}")};
  const Basis basis = basis_of_new(copies, {}, Consistency::branching);
  EXPECT_EQ(standing_of(copies, basis, Consistency::branching), Standing::latest);
}

TEST(SavedVersions, BesideOlderMembersTheHighestNumberHasTheStateAndTheHighestEpochWrites) {
  const Version writer = by(1, "{1, 9, {newer}}"), claimer = by(2, "{2, 5, {older}}");
  EXPECT_EQ(restored({writer, claimer}, {claimer.dot}, Consistency::older), T("{newer}"));
  EXPECT_EQ(standing_of({writer, claimer}, {writer.dot}, Consistency::older), Standing::stale);
}

// At the change to `quorum`, an idle server got the history with the higher epoch.
TEST(DivergedHistories, TheLongerOneGoesOnUnderQuorum) {
  const auto written = [](std::int64_t writer, std::int64_t view, std::int64_t number) {
    return store::Version{{store::Writer{writer}, 1},
                          epoch_of_writes(ViewNumber{view}),
                          number,
                          store::Value::of("state")};
  };
  // The record may have been under `quorum` before.
  for (const std::int64_t before : {std::int64_t{0}, next_number({}, first_epoch(ViewNumber{2}))}) {
    const store::Version longer = written(1, 5, before + 22), shorter = written(2, 9, before + 3);
    store::Versions versions{longer, shorter};
    EXPECT_EQ(to_restore(versions, {}, Consistency::fenced)->dot, longer.dot);
    EXPECT_EQ(standing_of(versions, {longer.dot}, Consistency::fenced), Standing::latest);
    EXPECT_EQ(standing_of(versions, {shorter.dot}, Consistency::fenced), Standing::stale);

    // A claim still fences a late write.
    versions.back().epoch = epoch_of_claims(ViewNumber{9});
    EXPECT_EQ(to_restore(versions, {}, Consistency::fenced)->dot, shorter.dot);
  }
}

}  // namespace
}  // namespace supervisorring::versions_test
