// What a node asks the other members before it joins their ring.
#include "sup_cluster.h"
#include "supervision/supervisor/local_sup.h"

namespace supervisorring {
namespace {

using sup_test::kB;

class JoinGuardOverErpc : public SupCluster {
 protected:
  // It executes the verbs of a handoff by saying that they are done.
  struct Beam : Host, HostFactory {
    struct Children : ChildHost {
      Children(Beam& of, SupervisorState& state) : beam(of), sup(&state) {}
      void instruct(const handoff::Ticket& ticket, const Term& verb) override {
        if (!verb.is_tuple()) return;
        const Term result = atom(verb[0].is_atom("adopt") ? "adopted" : "retired");
        beam.answers.push_back([sup = sup, ticket, result](ProcessContext& context) {
          sup->local_box.put(context, [=](ProcessContext& own) {
            sup->local_process->handoffs().gate_done(own, ticket, result);
          });
        });
      }
      Beam& beam;
      SupervisorState* const sup;
    };
    MemberKind kind() const override { return says; }
    std::unique_ptr<ChildHost> children_of(LocalSup&, SupervisorState& sup) override {
      return std::make_unique<Children>(*this, sup);
    }
    MemberKind says = MemberKind::beam;
    std::vector<ProcessWork> answers;
  } beam;
  class Silent : public Process {
    void handle_message(ProcessContext&, const Term&) override {}
  };
  void add_legacy(const std::string& state) {
    add_plain("legacy@h", [this, state](Node& node) {
      node.at_start([](ProcessContext& context) {
        context.spawn(std::make_unique<Silent>(),
                      SpawnOptions{atom("Elixir.S.ChildManager"), TrapExit::no, Term()});
      });
      node.define_function(
          "sys", "get_state", 1,
          [this, state](ProcessContext&, std::vector<Term>, RpcDone done) { done(T(state)); });
      node.define_function(
          "my_handler", "get_all", 0, [this](ProcessContext&, std::vector<Term>, RpcDone done) {
            done(list(
                {T("{d,{gen_server,start_link,[nobody_here,[],[]]},permanent,5000,worker,[m]}")}));
          });
    });
  }
  Result<bool> may_join(const std::string& name, std::vector<Term> members_asked) {
    std::optional<Result<bool>> answer;
    net.run(name, [&](ProcessContext& context) {
      members.at(name)->supervision->may_join(context, members_asked,
                                              [&](ProcessContext&, Result<bool> r) { answer = r; });
    });
    EXPECT_TRUE(eventually([&] { return answer.has_value(); }));
    return answer.value_or(Error{"no answer"});
  }
  static std::string state(const std::string& specs) {
    return "#{'__struct__' => 'Elixir.Supervisorring.GlobalSup.ChildManager.State', sup_ref => "
           "'Elixir.S', child_specs => [" +
           specs + "], callback => x, ring => y}";
  }
};

TEST_F(JoinGuardOverErpc, AcceptsASupervisorThatIsDefinedHereWithFactoriesForAllItsChildren) {
  add_legacy(state(to_text(to_tuple(spec("c0")))));
  add_with("a@h", {});
  const auto verdict = may_join("a@h", {atom("legacy@h")});
  EXPECT_TRUE(verdict) << verdict.error();
}

// The parents on the BEAMs started it again; here it stayed down, and this node's share of the
// children ran nowhere.
TEST_F(JoinGuardOverErpc, StartsASupervisorAgainThatEndedEverywhereAndRunsElsewhereAgain) {
  add_legacy(state(to_text(to_tuple(spec("c0")))));
  add_with("a@h", counters(3));
  ring({"a@h"});
  ASSERT_TRUE(eventually([&] { return count_of("a@h", "c0") == 0; }));
  net.run("a@h", [](ProcessContext& context) {
    context.cast(atom("Elixir.Supervisorring.App.Sup.SuperSup"),
                 parse_term("{terminate, 'Elixir.S.GlobalSup'}").value());
  });
  drive();
  EXPECT_TRUE(may_join("a@h", {atom("legacy@h")}));
  EXPECT_EQ(local("a@h"), nullptr) << "what the legacy member ran may be about to end there too";
  wait(std::chrono::seconds(3));
  EXPECT_TRUE(may_join("a@h", {atom("legacy@h")}));
  EXPECT_TRUE(eventually([&] { return count_of("a@h", "c0") == 0; }));
  EXPECT_TRUE(net.logged("a@h",
                         "'Elixir.S' ended here (another member ended it everywhere) and runs on "
                         "legacy@h: starting it again"));
}

TEST_F(JoinGuardOverErpc, RefusesASupervisorThatIsNotDefinedHere) {
  add_legacy(state(""));
  add("a@h");
  const auto verdict = may_join("a@h", {atom("legacy@h")});
  ASSERT_FALSE(verdict);
  EXPECT_NE(verdict.error().find("'Elixir.S'"), std::string::npos);
}

TEST_F(JoinGuardOverErpc, RefusesChildrenOfAHandlerThatNoFactoryHereCanStart) {
  add_legacy(state("{dyn_child_handler, my_handler}"));
  add_with("a@h", {});
  const auto verdict = may_join("a@h", {atom("legacy@h")});
  ASSERT_FALSE(verdict);
  EXPECT_NE(verdict.error().find("nobody_here for the child d"), std::string::npos)
      << verdict.error();
}

TEST_F(JoinGuardOverErpc, RefusesASetOfMembersBesideALegacyMemberThatKnowsNone) {
  add_legacy(state(""));
  add("a@h", [](Member& m) {
    SupervisorFlags flags{3, 5};
    flags.members = read_owner_set(atom("native")).value();
    EXPECT_TRUE(m.supervision->define({atom("Elixir.S"), LocalDefinition{flags, {}, nullptr}}));
  });
  const auto verdict = may_join("a@h", {atom("legacy@h")});
  ASSERT_FALSE(verdict);
  EXPECT_EQ(verdict.error(),
            "legacy@h runs the supervisor 'Elixir.S' and places its children by all members; here "
            "it is defined with members => native");
  set_ring("a@h", {"a@h", "legacy@h"});
  wait(std::chrono::seconds(1));
  EXPECT_TRUE(may_join("a@h", {atom("legacy@h")})) << "up already: it has fallen back to all";
}

TEST_F(JoinGuardOverErpc, TakesMembersOfOursByWhatTheyAnnounced) {
  add_with("b@h", counters(1));
  add_with("a@h", counters(1));
  EXPECT_TRUE(may_join("a@h", {atom("b@h")}));
  add("c@h", [](Member& m) {
    m.workers = WorkerRegistry();
    EXPECT_TRUE(m.supervision->define(
        {atom("Elixir.S"), LocalDefinition{SupervisorFlags{3, 5}, counters(1), nullptr}}));
  });
  EXPECT_FALSE(may_join("c@h", {atom("b@h")})) << "it has no class for the child";
  add("d@h");
  EXPECT_TRUE(may_join("d@h", {atom("b@h")})) << "it is not to run the supervisor";
  EXPECT_TRUE(net.logged("d@h", "this node runs no children: it was given no --supervisor"));
}

// One child that somebody adds in Elixir ends this node's part in no supervisor.
TEST_F(JoinGuardOverErpc, KeepsASupervisorOneOfWhoseChildrenHasNoClassHere) {
  std::vector<ChildSpec> children = counters(20), others;
  const auto only_there =
      check_child_spec(T("{d, {nobody_here, start_link, []}, permanent, 5000, worker, [m]}"), {});
  children.push_back(std::get<ChildSpec>(only_there));
  for (int i = 0; i < 20; ++i) others.push_back(spec("r" + std::to_string(i)));
  const auto define = [&](Member& m) {
    for (const auto& [name, specs] : {std::pair("Elixir.S", children), {"Elixir.R", others}})
      EXPECT_TRUE(
          m.supervision->define({atom(name), LocalDefinition{SupervisorFlags{3, 5}, specs, {}}}));
  };
  beam.says = MemberKind::native;  // so that it starts its supervisors by itself
  add("b@h", [&](Member& m) { m.supervision->state()->set_host(beam, beam), define(m); });
  beam.says = MemberKind::beam;
  add("a@h", define);
  ring(kTwo);
  const auto run_here = [&](const char* name) {
    for (const ProcessWork& answer : std::exchange(beam.answers, {})) net.run("b@h", answer);
    return members.at("a@h")->supervision->state()->find(atom(name))->local->active();
  };
  ASSERT_TRUE(eventually([&] { return run_here("Elixir.S") > 0 && run_here("Elixir.R") > 0; }));
  EXPECT_TRUE(may_join("a@h", {kB}));
  EXPECT_FALSE(eventually([&] { return run_here("Elixir.S") == 0; }));
  EXPECT_GT(run_here("Elixir.R"), 0u);
  EXPECT_FALSE(net.logged("a@h", "its children are left to the BEAM nodes"));
}

TEST_F(JoinGuardOverErpc, SaysThatOthersRunTheShareOfAMemberThatDoesNotRunASupervisor) {
  add("b@h").supervision->state()->set_host(beam, beam);
  add_with("a@h", counters(20));
  ring(kTwo);
  wait(std::chrono::seconds(30));
  EXPECT_EQ(running({"a@h"}), 20u);
  EXPECT_TRUE(
      net.logged("a@h", "does not run on b@h: its share of the children runs on the other"));
  const CallResult explained =
      erpc("a@h", "a@h", "supervisorring", "explain", {atom("Elixir.S"), atom("c1")});
  EXPECT_EQ(explained.value.at("excluded"), T("[{'b@h', not_started}]"));
}

// Its children that belonged to the BEAM ran nowhere, and no line said so.
TEST_F(JoinGuardOverErpc, SaysThatAnOlderMemberDoesNotRunASupervisorWhoseChildrenItOwns) {
  add_beam_without_supervisors("b@h");
  add_with("a@h", counters(20));
  set_ring("a@h", kTwo);
  wait(std::chrono::seconds(30));
  EXPECT_TRUE(
      net.logged("a@h",
                 "supervisor 'Elixir.S' does not run on b@h: the children that belong there "
                 "run nowhere"));
}

}  // namespace
}  // namespace supervisorring
