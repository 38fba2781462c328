// The epoch that a candidate asks the embedded store for, around the moment of its adoption.
#include "sup_cluster.h"

namespace supervisorring {
namespace {

using CandidateEpochs = SupCluster;

TEST_F(CandidateEpochs, OneThatIsGrantedAfterTheAdoptionBelongsToTheHolder) {
  for (const char* name : {"a@h", "b@h"}) add_with(name, counters(10));
  ring({"a@h", "b@h"});
  wait(std::chrono::seconds(1));
  const auto state = members.at("a@h")->supervision->state();
  ChildKey child{atom("Elixir.S"), Term()};
  for (const ChildSpec& spec : counters(10))
    if (owner("a@h", spec.id) == "a@h") child.id = spec.id;
  std::vector<Term> epochs;
  const auto claim = [&](ProcessContext& context) {
    state->stores.checkpoints.claim_epoch(
        context, child, Role::candidate,
        [&](ProcessContext&, const StoreResult& answer) { epochs.push_back(answer.to_term()); });
  };
  // The store is unavailable from the installation of a view until all members have confirmed it.
  net.run("a@h", [&](ProcessContext& context) { state->views.renew(context); });
  ASSERT_TRUE(net.run_until([&] { return !state->views.is_active(); }, std::chrono::seconds(1)));
  net.run("a@h", [&](ProcessContext& context) {
    claim(context);
    state->stores.checkpoints.adopt(context, child, Term(), Term());
  });
  wait(std::chrono::seconds(1));
  const auto saved = state->stores.checkpoints.states_of(child.supervisor);
  ASSERT_EQ(epochs.size(), 1u);
  EXPECT_FALSE(saved->is_outranked(child.id));

  net.run("a@h", claim);
  EXPECT_TRUE(saved->is_outranked(child.id));
}

}  // namespace
}  // namespace supervisorring
