// ringsim: lives of whole clusters from seeds (scenario.h).
//
//   ringsim [--seed N] [--seeds COUNT]   lives with these seeds; --fresh adds one of a new seed
//     [--nodes M|M-N] [--legacy L] [--beams B] [--steps K]
//     [--class calm|killed|wild|stateful|parted|servers|deploys|mixed|bank|bank-without-receipts
//              |durable|lasting|disasters]
//                                        else these follow from the seed
//     [--policy keep-all|quorum|unset]   what members do in a partition
//     [--split]                          great clusters are split in two as well
//     [--cpp-beside-beams]               BEAM members run their servers on demand as classes
//     [--twice] [--trace] [--jobs J]     compare two runs; show all; so many lives at once
//   ringsim --membership [--kills K] [--cut C] [--loss L]
//                                        membership cores alone (sim_membership.h)
//   ringsim --serverring                 GenServerrings (sim_serverring.h)
//   ringsim --recoveries DEPTH [--samples N]
//                                        all sequences of an operator's steps (recovery_search.h)
//   ringsim --recovery STEPS             one of them
//   ringsim --histories DEPTH            all deploys, stops and crashes of a cluster (history.h)
//   ringsim --history STEPS              one of them
//   ringsim --meetings all|PART          all meetings of two groups (meeting.h), or some
//   ringsim --convergence N,N,... [--plot FILE]
//                                        a table by cluster size (convergence.h)
//
// A life that fails prints its seed, what failed and when, and the command that replays it. Exit
// status 0: nothing failed; 1: something did; 2: usage.
#include <csignal>
#include <cstdio>
#include <cstdlib>
#include <map>
#include <optional>
#include <random>
#include <tuple>
#include <vector>

#include "convergence.h"
#include "forked.h"
#include "history.h"
#include "meeting.h"
#include "recovery_search.h"
#include "scenario.h"
#include "sim_membership.h"
#include "sim_serverring.h"

namespace {

using namespace supervisorring::sim;

struct Options {
  std::uint64_t seed = 1, seeds = 1;
  // From `nodes` to `most_nodes`, by the seed.
  int nodes = 0, most_nodes = 0, steps = 40, legacy = -1, beams = -1;
  std::string kind, policy, plot, meetings, history;
  std::vector<std::size_t> convergence;
  std::size_t jobs = 1;
  std::optional<std::uint64_t> kills, cut, loss;  // of --membership
  bool split = false, fresh = false, twice = false, trace = false, membership = false;
  bool serverring = false, cpp_beside_beams = false;
  std::size_t recoveries = 0, samples = 0, histories = 0;
  std::optional<RecoverySteps> recovery;
};

constexpr int kFormedFrom = 150;  // great clusters do not join one by one: it would take too long

// The command that replays this process's life, printed if the program aborts.
std::string replay_line;

extern "C" void tell_abort(int) {
  std::fputs("aborted: ", stdout);
  std::puts(replay_line.c_str());
  std::fflush(stdout);
}

template <class... Values>
std::string text(const char* format, Values... values) {
  char line[300];
  std::snprintf(line, sizeof line, format, values...);
  return line;
}

[[noreturn]] void usage() {
  std::fputs(
      "usage: ringsim [--seed N] [--seeds COUNT] [--nodes M|M-N] [--legacy L] [--beams B] [--steps "
      "K] [--class "
      "calm|killed|wild|stateful|parted|servers|deploys|mixed|bank|bank-without-receipts|durable"
      "|lasting|disasters] "
      "[--policy keep-all|quorum|unset] [--split] "
      "[--cpp-beside-beams] [--fresh] "
      "[--twice] "
      "[--jobs J] [--trace] [--membership [--kills K] [--cut C] [--loss L]] [--serverring] "
      "[--recoveries DEPTH [--samples N]] [--recovery STEPS] [--meetings all|PART] "
      "[--histories DEPTH] [--history STEPS] "
      "[--convergence N,N,... [--plot FILE]]\n",
      stderr);
  std::exit(2);
}

Options read(int count, char** arguments) {
  Options options;
  for (int i = 1; i < count; ++i) {
    const std::string word = arguments[i];
    const auto value = [&]() -> std::string { return ++i < count ? arguments[i] : (usage(), ""); };
    const auto number = [&] { return std::strtoull(value().c_str(), nullptr, 10); };
    if (word == "--seed") options.seed = number();
    else if (word == "--seeds") options.seeds = number();
    else if (word == "--nodes") {
      const std::string range = value();
      options.nodes = std::atoi(range.c_str());
      options.most_nodes = range.find('-') == std::string::npos
                               ? options.nodes
                               : std::atoi(range.c_str() + range.find('-') + 1);
    } else if (word == "--legacy") options.legacy = static_cast<int>(number());
    else if (word == "--beams") options.beams = static_cast<int>(number());
    else if (word == "--steps") options.steps = static_cast<int>(number());
    else if (word == "--class") options.kind = value();
    else if (word == "--policy") options.policy = value();
    else if (word == "--split") options.split = true;
    else if (word == "--fresh") options.fresh = true;
    else if (word == "--cpp-beside-beams") options.cpp_beside_beams = true;
    else if (word == "--twice") options.twice = true;
    else if (word == "--trace") options.trace = true;
    else if (word == "--jobs") options.jobs = number();
    else if (word == "--membership") options.membership = true;
    else if (word == "--serverring") options.serverring = true;
    else if (word == "--recoveries") options.recoveries = number();
    else if (word == "--histories") options.histories = number();
    else if (word == "--history") options.history = value();
    else if (word == "--meetings") options.meetings = value();
    else if (word == "--samples") options.samples = number();
    else if (word == "--recovery") {
      options.recovery = read_recovery_steps(value());
      if (!options.recovery) usage();
    } else if (word == "--kills") options.kills = number();
    else if (word == "--cut") options.cut = number();
    else if (word == "--loss") options.loss = number();
    else if (word == "--convergence") {
      const std::string sizes = value();
      for (std::size_t at = 0;; at = sizes.find(',', at) + 1) {
        options.convergence.push_back(std::strtoull(sizes.c_str() + at, nullptr, 10));
        if (options.convergence.back() < 3) usage();
        if (sizes.find(',', at) == std::string::npos) break;
      }
    } else if (word == "--plot") options.plot = value();
    else usage();
  }
  if (options.jobs == 0 || (options.jobs > 1 && options.trace)) usage();
  if (options.nodes < 0 || options.nodes == 1 || options.most_nodes < options.nodes ||
      (!options.kind.empty() && options.kind != "calm" && options.kind != "wild" &&
       options.kind != "killed" && options.kind != "stateful" && options.kind != "parted" &&
       options.kind != "servers" && options.kind != "deploys" && options.kind != "mixed" &&
       options.kind != "durable" && options.kind != "lasting" && options.kind != "bank" &&
       options.kind != "bank-without-receipts" && options.kind != "disasters"))
    usage();
  return options;
}

const char* checkpoints_of(const ScenarioOptions& scenario) {
  if (scenario.sync) return ", synced checkpoints";
  if (scenario.states_on_disk) return ", checkpoints on disk";
  return scenario.saves ? ", checkpoints" : "";
}

const char* kind_of(const ScenarioOptions& scenario) {
  if (scenario.disasters) return "disasters";
  if (scenario.disk_faults) return scenario.lasting ? "lasting" : "durable";
  if (scenario.bank != Bank::none)
    return scenario.bank == Bank::sound ? "bank" : "bank-without-receipts";
  if (scenario.mixed) return "mixed";
  if (scenario.servers) return scenario.deploys ? "deploys" : "servers";
  if (scenario.stateful) return "stateful";
  return scenario.killed ? "killed" : scenario.calm ? "calm" : scenario.parted ? "parted" : "wild";
}

// Chooses the kinds of members and children, and the policy where `options` names none.
void vary(ScenarioOptions& scenario, const Options& options) {
  if (scenario.legacy > 0 || scenario.formed) return;
  scenario.beams_have_classes = options.cpp_beside_beams;
  Random random(scenario.seed);
  const auto some = 1 + static_cast<int>(random.below(static_cast<std::uint64_t>(scenario.nodes)));
  const bool mixed = random.percent(50), quorum = random.percent(scenario.stateful ? 50 : 25);
  scenario.beams = options.beams >= 0 ? std::min(options.beams, scenario.nodes) : mixed ? some : 0;
  if (options.policy.empty() && (scenario.calm || scenario.stateful)) scenario.quorum = quorum;
  scenario.saves = random.percent(scenario.stateful ? 75
                                  : scenario.calm   ? 30
                                                    : 0) ||
                   scenario.killed;
  scenario.registered = random.percent(50) && scenario.beams == 0;
  // A BEAM child needs checkpoints to keep its state without migrate/3.
  scenario.stop_first = random.percent(20) && (scenario.saves || scenario.beams == 0);
  // A child that has not saved yet loses its state when it is stopped in C++ and started on a BEAM.
  if (scenario.calm && scenario.beams > 0 && scenario.beams < scenario.nodes)
    scenario.stop_first = false;
  scenario.migrates = random.percent(50) || !scenario.saves;
  scenario.states_on_disk = scenario.saves && random.percent(75);
  scenario.sync = scenario.states_on_disk && scenario.stateful && random.percent(40);
  // There are too few children to queue a handoff otherwise.
  if (random.percent(30)) scenario.max_paused = 1 + random.below(2);
}

void vary_servers(ScenarioOptions& scenario, const Options& options) {
  Random random(scenario.seed);
  const int nodes = random.one_of(std::vector{3, 3, 3, 4, 5});
  if (options.nodes == 0) scenario.nodes = nodes;
  const auto beams = static_cast<int>(random.below(static_cast<std::uint64_t>(scenario.nodes) + 1));
  scenario.beams = options.beams >= 0 ? std::min(options.beams, scenario.nodes) : beams;
  if (options.policy.empty()) scenario.quorum = scenario.seed % 8 != 0;
  scenario.quorum = scenario.quorum || scenario.deploys || scenario.disasters;
  scenario.registered = scenario.migrates = false;
  scenario.states_on_disk = true;
  scenario.sync = random.percent(30);
  scenario.passivate_after = std::chrono::milliseconds(random.one_of(std::vector{50, 500, 3'000}));
  // With the smaller size, C nodes lose their votes and get them back.
  scenario.cluster_size = random.percent(50) ? std::min(scenario.nodes, 3) : scenario.nodes;
  if (scenario.disk_faults) {
    scenario.quorum = true;
    scenario.sync = scenario.seed % 2 == 0;
    scenario.clock_faults = scenario.seed % 4 >= 2 && !scenario.lasting;
  }
  // Recoveries and the votes of C nodes are drawn with a size.
  scenario.is_unset = options.policy == "unset" && !scenario.disasters && !scenario.mixed;
  if (scenario.is_unset) {
    scenario.quorum = scenario.sync = true;
    scenario.cluster_size = 3;
  }
  // Such a life costs as much as many others. The simulated BEAM saves no splices.
  scenario.busy = scenario.lasting && scenario.seed % 25 == 0;
  if (scenario.busy) {
    scenario.beams = 0;
    scenario.passivate_after = std::chrono::seconds(3);
  }
  if (!scenario.mixed) return;
  scenario.quorum = true;
  scenario.beams = random.one_of(std::vector{1, 2, 3, 3, 4});
  scenario.nodes = scenario.beams + random.one_of(std::vector{1, 2, 3, 4});
  scenario.cluster_size =
      random.percent(70) ? scenario.beams : std::min(2 * scenario.beams - 1, scenario.nodes);
}

ScenarioOptions scenario_of(std::uint64_t seed, const Options& options) {
  ScenarioOptions scenario;
  scenario.seed = seed;
  const int least = options.nodes ? options.nodes : 3,
            most = options.nodes ? options.most_nodes : 7;
  scenario.nodes = least + static_cast<int>((most == 7 ? seed : seed * 2654435761u % 65521) %
                                            static_cast<std::uint64_t>(most - least + 1));
  scenario.steps = options.steps;
  const std::string kind = !options.kind.empty() ? options.kind
                           : seed % 4 == 0       ? "calm"
                           : seed % 4 == 2       ? "stateful"
                           : seed % 8 == 5       ? "parted"
                                                 : "wild";
  scenario.killed = kind == "killed";
  scenario.calm = kind == "calm" || scenario.killed;
  scenario.stateful = kind == "stateful";
  scenario.parted = kind == "parted";
  if (kind == "wild")
    scenario.strategy = seed % 3 == 0   ? "one_for_one"
                        : seed % 3 == 1 ? "one_for_all"
                                        : "rest_for_one";
  scenario.quorum =
      options.policy.empty() ? scenario.parted && seed % 16 == 5 : options.policy == "quorum";
  scenario.formed = kind == "wild" && scenario.nodes >= kFormedFrom;
  scenario.split = options.split || !scenario.formed;
  scenario.legacy = options.legacy >= 0                 ? options.legacy
                    : kind != "wild" || scenario.formed ? 0
                                                        : static_cast<int>(seed / 4 % 3);
  if (kind.starts_with("bank"))
    scenario.bank = kind == "bank" ? Bank::sound : Bank::without_receipts;
  scenario.deploys = kind == "deploys" || (scenario.bank != Bank::none && seed % 3 == 0);
  scenario.lasting = kind == "lasting";
  scenario.disk_faults = kind == "durable" || scenario.lasting;
  if (scenario.disk_faults) scenario.bank = Bank::sound;
  scenario.has_rows = kind == "bank" || (kind == "durable" && seed % 2 == 0);
  scenario.mixed = kind == "mixed";
  scenario.clock_faults = scenario.bank == Bank::sound && seed % 2 == 1;
  scenario.disasters = kind == "disasters";
  scenario.servers = kind == "servers" || scenario.disasters || scenario.mixed ||
                     scenario.deploys || scenario.bank != Bank::none;
  if (scenario.servers) vary_servers(scenario, options);
  else vary(scenario, options);
  if (options.trace) scenario.trace = [](const std::string& line) { std::puts(line.c_str()); };
  return scenario;
}

double in_seconds(supervisorring::Duration time) {
  return std::chrono::duration<double>(time).count();
}
unsigned long long number(std::uint64_t value) { return value; }

// A life, its name in the output, and the command that replays it.
struct Life {
  std::uint64_t seed;
  std::string head, replay;
  ScenarioOptions scenario;
};

Life life_of(std::uint64_t seed, const Options& options) {
  const ScenarioOptions scenario = scenario_of(seed, options);
  const char* const kind = kind_of(scenario);
  return {seed,
          text("seed %llu: %d nodes, %d on a BEAM, %d legacy, %s%s%s%s%s%s: ", number(seed),
               scenario.nodes, scenario.beams, scenario.legacy, kind,
               scenario.quorum ? ", quorum" : "", checkpoints_of(scenario),
               scenario.registered ? "" : ", unnamed", scenario.stop_first ? ", stop_first" : "",
               scenario.beams > 0 && !scenario.migrates ? ", no migrate" : ""),
          text("ringsim --seed %llu --nodes %d --legacy %d --beams %d --steps %d --class %s "
               "--policy %s%s",
               number(seed), scenario.nodes, scenario.legacy, scenario.beams, scenario.steps, kind,
               scenario.is_unset ? "unset"
               : scenario.quorum ? "quorum"
                                 : "keep-all",
               scenario.formed && scenario.split ? " --split" : "") +
              (options.cpp_beside_beams ? " --cpp-beside-beams" : ""),
          scenario};
}

Forked::Told told(const Life& life, const ScenarioResult& result) {
  if (result.failure)
    return {"FAILED at " + *result.failure + "\n  replay: " + life.replay + " --trace\n", false};
  return {text("converged after %.2f s, %llu writes, trace %016llx of %.0f s\n",
               in_seconds(*result.converged), number(result.writes), number(result.hash),
               in_seconds(result.lived)),
          true};
}

Forked::Told told_again(const Life& life, Forked::Told first, const ScenarioResult& result,
                        std::uint64_t again) {
  if (result.failure || again == result.hash) return first;
  return {first.text +
              text("FAILED: lived again, the trace is %016llx\n  replay: ", number(again)) +
              life.replay + " --twice\n",
          false};
}

Forked::Told live(const Life& life, const Options& options) {
  const ScenarioResult result = Scenario(life.scenario).run();
  if (!options.twice || result.failure) return told(life, result);
  return told_again(life, told(life, result), result, Scenario(life.scenario).run().hash);
}

// In a child process, with the ring that its parent has formed. With --twice, another child lives
// the life first.
Forked::Told live_formed(Scenario& formed, const Life& life, const Options& options) {
  std::optional<std::uint64_t> again;
  if (options.twice) again = ask_child([&] { return formed.live(life.seed).hash; });
  const ScenarioResult result = formed.live(life.seed);
  return options.twice ? told_again(life, told(life, result), result, again.value_or(0))
                       : told(life, result);
}

MembershipOptions membership_of(std::uint64_t seed, const Options& options) {
  MembershipOptions membership;
  membership.seed = seed;
  if (options.nodes) membership.nodes = static_cast<std::size_t>(options.nodes);
  membership.kills = options.kills.value_or(membership.kills);
  membership.cut = options.cut.value_or(membership.nodes / 5);
  membership.loss = options.loss.value_or(membership.loss);
  if (options.trace) membership.trace = [](const std::string& line) { std::puts(line.c_str()); };
  return membership;
}

Life membership_life_of(std::uint64_t seed, const Options& options) {
  const MembershipOptions membership = membership_of(seed, options);
  return {seed,
          text("seed %llu: membership of %zu: ", number(seed), membership.nodes),
          text("ringsim --membership --seed %llu --nodes %zu --kills %zu --cut %zu --loss %llu",
               number(seed), membership.nodes, membership.kills, membership.cut,
               number(membership.loss)),
          {}};
}

Forked::Told live_membership(const Life& life, const Options& options) {
  const MembershipResult result = SimMembership(membership_of(life.seed, options)).live();
  if (result.failure)
    return {"FAILED at " + *result.failure + "\n  replay: " + life.replay + " --trace\n", false};
  return {text("converged after %.2f s, %llu messages; in all %.0f s, %llu messages\n",
               in_seconds(result.converged), number(result.messages), in_seconds(result.lived),
               number(result.messages_in_all)),
          true};
}

ServerringOptions serverring_of(std::uint64_t seed, const Options& options) {
  ServerringOptions serverring;
  serverring.seed = seed;
  serverring.nodes = options.nodes ? static_cast<std::size_t>(options.nodes) : 3 + seed % 5;
  serverring.legacy =
      options.legacy >= 0 ? static_cast<std::size_t>(options.legacy) : seed % 4 / 3 * 2;
  if (options.trace) serverring.trace = [](const std::string& line) { std::puts(line.c_str()); };
  return serverring;
}

Life serverring_life_of(std::uint64_t seed, const Options& options) {
  const ServerringOptions serverring = serverring_of(seed, options);
  return {seed,
          text("seed %llu: GenServerring of %zu, %zu legacy: ", number(seed), serverring.nodes,
               serverring.legacy),
          text("ringsim --serverring --seed %llu --nodes %zu --legacy %zu", number(seed),
               serverring.nodes, serverring.legacy),
          {}};
}

Forked::Told live_serverring(const Life& life, const Options& options) {
  const ServerringResult result = SimServerring(serverring_of(life.seed, options)).live();
  if (result.failure)
    return {"FAILED at " + *result.failure + "\n  replay: " + life.replay + " --trace\n", false};
  return {text("alike after %.2f s; in all %.0f s, %llu messages, %llu writes\n",
               in_seconds(result.converged), in_seconds(result.lived), number(result.messages),
               number(result.writes)),
          true};
}

using HowToLive = supervisorring::SharedFunction<Forked::Told(const Life&)>;

std::uint64_t live_here(const std::vector<Life>& lives, const Options& options,
                        const HowToLive& how) {
  std::uint64_t failed = 0;
  for (const Life& life : lives) {
    replay_line = life.replay;
    std::fputs((life.head + (options.trace ? "\n" : "")).c_str(), stdout);
    std::fflush(stdout);
    const Forked::Told told = how(life);
    std::fputs(told.text.c_str(), stdout);
    failed += told.good ? 0 : 1;
  }
  return failed;
}

std::uint64_t live_forked(const std::vector<Life>& lives, const Options& options,
                          const HowToLive& how) {
  Forked children(options.jobs);
  for (const Life& life : lives) {
    children.run(
        life.head + "FAILED\n  replay: " + life.replay + " --trace\n  ended by the signal: ", [&] {
          const Forked::Told told = how(life);
          return Forked::Told{life.head + told.text, told.good};
        });
  }
  return children.finish();
}

// The ring is formed in a child process too. Its memory is then free before another ring is formed.
std::uint64_t live_formed(const std::vector<Life>& lives, const Options& options) {
  const auto failed = ask_child([&] {
    auto* const formed = new Scenario(lives.front().scenario);
    formed->form();
    return live_forked(lives, options,
                       [&](const Life& life) { return live_formed(*formed, life, options); });
  });
  if (failed) return *failed;
  std::printf("FAILED: the ring of these lives did not form\n  replay: %s --trace\n",
              lives.front().replay.c_str());
  return lives.size();
}

std::uint64_t live_all(const std::vector<std::uint64_t>& seeds, const Options& options) {
  std::vector<Life> small;
  // Lives that can share a formed ring have the same key.
  std::map<std::tuple<int, int, bool, std::string>, std::vector<Life>> great;
  for (const std::uint64_t seed : seeds) {
    Life life = options.membership   ? membership_life_of(seed, options)
                : options.serverring ? serverring_life_of(seed, options)
                                     : life_of(seed, options);
    const ScenarioOptions& scenario = life.scenario;
    auto& among = scenario.formed
                      ? great[{scenario.nodes, scenario.legacy, scenario.quorum, scenario.strategy}]
                      : small;
    among.push_back(std::move(life));
  }
  const HowToLive how = [&](const Life& life) {
    return options.membership   ? live_membership(life, options)
           : options.serverring ? live_serverring(life, options)
                                : live(life, options);
  };
  std::uint64_t failed =
      options.jobs > 1 ? live_forked(small, options, how) : live_here(small, options, how);
  for (const auto& [ring, lives] : great) failed += live_formed(lives, options);
  return failed;
}

int print_convergence(const Options& options) {
  std::vector<Convergence> rows;
  for (const std::size_t members : options.convergence) {
    rows.push_back(measure_convergence(members, options.seed));
    std::fputs(table_of({rows.back()}).c_str() + (rows.size() > 1 ? table_of({}).size() : 0),
               stdout);
    std::fflush(stdout);
  }
  if (options.plot.empty()) return 0;
  std::FILE* const file = std::fopen(options.plot.c_str(), "w");
  if (file == nullptr) return 1;
  std::fputs(plot_of(rows).c_str(), file);
  return std::fclose(file) == 0 ? 0 : 1;
}

int print_verdict(const std::optional<std::string>& failure) {
  std::puts(failure ? ("FAILED: " + *failure).c_str() : "passed");
  return failure ? 1 : 0;
}

int judge_recoveries(const Options& options) {
  const std::uint64_t seed = options.fresh ? std::random_device()() : options.seed;
  if (!options.recovery)
    return search_recoveries({options.recoveries, options.samples, seed, options.jobs}) ? 0 : 1;

  Recovery::Trace trace;
  if (options.trace) trace = [](const std::string& line) { std::puts(line.c_str()); };
  return print_verdict(replay_recovery(*options.recovery, trace));
}

}  // namespace

int main(int count, char** arguments) {
  const Options options = read(count, arguments);
  if (!options.convergence.empty()) return print_convergence(options);
  if (const std::string& part = options.meetings; !part.empty())
    return search_meetings(part == "all" ? "" : part, options.jobs) ? 0 : 1;
  if (options.histories > 0) return search_histories(options.histories) ? 0 : 1;
  if (!options.history.empty()) return print_verdict(judge_history(options.history));
  if (options.recoveries > 0 || options.recovery) return judge_recoveries(options);
  std::signal(SIGABRT, tell_abort);
  std::vector<std::uint64_t> seeds;
  for (std::uint64_t i = 0; i < options.seeds; ++i) seeds.push_back(options.seed + i);
  if (options.fresh) seeds.push_back(std::random_device()());
  const std::uint64_t failed = live_all(seeds, options);
  std::printf("%llu lives, %llu failed\n", number(seeds.size()), number(failed));
  return failed == 0 ? 0 : 1;
}
