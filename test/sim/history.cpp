#include "history.h"

#include <algorithm>
#include <cstdio>
#include <functional>
#include <ranges>
#include <unordered_set>
#include <vector>

#include "api/health/health.h"
#include "cluster/views/autopilot.h"
#include "forked.h"
#include "sim_cluster.h"

namespace supervisorring::sim {
namespace {

constexpr std::size_t kMostRunning = 4;
// A lost member is noticed, and a name without a vote is forgotten, within this time.
constexpr std::chrono::seconds kHistorySettles{8};
// These are no fingerprints.
constexpr std::uint64_t kNotPossible = 0, kHistoryFailed = 1;

class History {
 public:
  explicit History(const std::string& history);

  // Returns false if the step is not possible now.
  bool take(const std::string& step);
  void check_trace();
  const std::optional<std::string>& failure() const { return failure_; }
  std::uint64_t fingerprint();

 private:
  std::string new_name() {
    const std::string number = std::to_string(--names_);
    return "n" + number + "@h" + number;
  }
  bool join(const std::string& name);
  void end(std::string_view how, std::size_t member);
  bool remove();
  bool serves();
  bool is_healthy(const std::string& name);
  Voters voters();
  void fail(const std::string& rule, const std::string& why) {
    if (!failure_) failure_ = rule + ": " + why;
  }

  SimCluster cluster_{{.children = 0,
                       .registered = false,
                       .passivate_after = std::chrono::milliseconds(500),
                       .longest_write = std::chrono::milliseconds(10),
                       .bootstraps = false}};
  int names_ = 100;
  std::vector<std::string> running_;  // the oldest first
  std::string gone_, removed_;        // the last of each
  bool has_gone_crashed_ = false;
  std::size_t crashed_ = 0;  // These members have no successor.
  bool serves_ = true;
  std::optional<std::string> failure_;
};

History::History(const std::string& history) {
  const auto steps = std::ranges::to<std::vector<std::string>>(std::views::split(history, ','));
  running_.resize(std::stoul(steps.front()));
  for (std::string& name : running_) name = new_name();
  for (const std::string& name : running_) cluster_.start(name, running_);
  cluster_.advance(kHistorySettles);
  cluster_.rpc(running_.front(), "cluster", {atom("bootstrap")});
  cluster_.advance(kHistorySettles);
  if (!serves()) fail("serves", "the new cluster does not");

  for (const std::string& step : steps | std::views::drop(1))
    if (!take(step)) fail("steps", step + " is not possible");
}

bool History::take(const std::string& step) {
  if (const char last = step.back(); last >= '0' && last <= '9') {
    const auto member = static_cast<std::size_t>(last - '0');
    if (!serves_ || member >= running_.size() || running_.size() == 1) return false;
    end(std::string_view(step).substr(0, step.size() - 1), member);
    return true;
  }
  if (step == "remove") return remove();
  if (step == "wait") {
    cluster_.advance(kVoterMarksLast + kHistorySettles);
    return serves_;
  }
  if (running_.size() == kMostRunning) return false;
  if (step == "join") return serves_ && join(new_name());

  if (step == "visit") {
    cluster_.set_cluster_size(7);
    const std::size_t crashed = crashed_;
    if (!serves_ || !join(new_name())) return false;
    crashed_ = crashed;
    end("stop", running_.size() - 1);
    cluster_.set_cluster_size(0);
    return true;
  }

  if (gone_.empty() || (step == "reuse" && removed_.empty())) return false;
  const std::string disk = std::exchange(gone_, {});
  const std::string name = step == "reuse" ? std::exchange(removed_, {}) : disk;
  if (name != disk) cluster_.copy_directory(disk, name, SimCluster::Volume::moved);
  // A member that has stopped gracefully comes back in its own place.
  if (!has_gone_crashed_) ++crashed_;
  return join(name);
}

// A member that returns has no `join`, as with a discovery that only connects the nodes.
bool History::join(const std::string& name) {
  const bool is_new = cluster_.network().files(name).empty();
  cluster_.start(name, is_new ? running_ : std::vector<std::string>());
  if (!is_new)
    for (const std::string& other : running_)
      cluster_.network().run(name, [other](ProcessContext& in) { in.connect(atom(other)); });
  cluster_.advance(kHistorySettles);
  if (!cluster_.runs(name)) {
    fail("joins", name + " has ended");
    return true;
  }

  running_.push_back(name);
  crashed_ -= std::min<std::size_t>(crashed_, 1);
  const Health health = assess_health(cluster_.rpc(name, "status", {}));
  if (serves_ && health.verdict() == HealthLevel::not_serving)
    fail("joins", name + ": " + health.problems.front().detail);
  serves_ = serves();
  return true;
}

void History::end(std::string_view how, std::size_t member) {
  const std::size_t votes = voters().current.size();
  gone_ = running_[member];
  std::erase(running_, gone_);
  if (how != "kill") {
    cluster_.leave(gone_, how == "stop" ? LeaveCause::stop : LeaveCause::fault);
    cluster_.run_until([this] { return !cluster_.runs(gone_); }, std::chrono::minutes(1));
  }
  cluster_.crash(gone_);
  cluster_.advance(kHistorySettles);

  serves_ = serves();
  has_gone_crashed_ = how != "stop";
  if (has_gone_crashed_) ++crashed_;
  if (!has_gone_crashed_ && !serves_ && running_.size() > crashed_)
    fail("serves", "the stop of " + gone_ + " has stopped the cluster");
  if (has_gone_crashed_ && serves_ && votes >= 3 && running_.size() == 1)
    fail("one disk", running_.front() + " saves by itself");
}

bool History::remove() {
  if (gone_.empty() || !serves_) return false;
  if (!std::ranges::contains(cluster_.view(running_.front()).new_nodes, atom(gone_))) return false;

  removed_ = std::exchange(gone_, {});
  cluster_.network().run(running_.front(), [this](ProcessContext& context) {
    context.send(atom(kNanoRingName), del_node_message(atom(removed_)));
  });
  cluster_.advance(kHistorySettles);
  if (has_gone_crashed_) crashed_ -= std::min<std::size_t>(crashed_, 1);
  return true;
}

void History::check_trace() {
  if (failure_ || !serves_) return;
  cluster_.advance(kVoterMarksLast + kHistorySettles);
  if (!std::ranges::all_of(running_, std::bind_front(&History::is_healthy, this))) {
    if (crashed_ == 0) fail("trace", "the cluster is not healthy, although nothing is missing");
    return;
  }

  const std::size_t size = running_.size(), wanted = size < 3 ? size - 1 : size;
  if (voters().current.size() != size || voters().cluster_size != 0)
    return fail("trace", std::to_string(size) + " members have " + to_text(to_term(voters())));

  std::uint64_t survived = 0;
  for (std::size_t member = 0; size > 1 && member < size; ++member)
    survived += ask_child([&] {
                  end("kill", member);
                  return std::uint64_t{serves_};
                }).value_or(0);
  if (survived != wanted) fail("trace", "it survives " + std::to_string(survived) + " crashes");
}

bool History::serves() {
  const Term answer = cluster_.rpc(
      running_.front(), "call", {atom(kSupervisor), atom("id"), atom("increment"), integer(2'000)});
  return answer.is_int64();
}

bool History::is_healthy(const std::string& name) {
  return assess_health(cluster_.rpc(name, "status", {})).problems.empty();
}

Voters History::voters() {
  return read_view_file(cluster_.network().files(running_.front()).at(kViewFileName))->voters;
}

// It is the same for states that differ only in names and times.
std::uint64_t History::fingerprint() {
  const Voters now = voters();
  std::string text;
  const auto put = [&](auto... values) { ((text += static_cast<char>('0' + values)), ...); };
  const auto put_node = [&](const std::string& name) {
    const Term node = atom(name);
    put(name.empty(), now.current.contains(node), now.marks.stopped.contains(node),
        now.marks.newcomers.contains(node), tie_holder(now.current, now.tie_breaker) == node,
        name == std::ranges::min(running_));
  };

  put(now.current.size(), now.marks.stopped.size(), now.marks.newcomers.size(), now.cluster_size,
      crashed_, serves_, has_gone_crashed_ && !gone_.empty());
  std::ranges::for_each(running_, put_node);
  put_node(gone_);
  put_node(removed_);
  return std::hash<std::string>()(text);
}

std::vector<std::string> all_history_steps() {
  std::vector<std::string> steps{"join", "visit", "return", "reuse", "remove", "wait"};
  for (const std::string how : {"stop", "fault", "kill"})
    for (std::size_t member = 0; member < kMostRunning; ++member)
      steps.push_back(how + std::to_string(member));
  return steps;
}

// The step runs in a child process, which also judges the trace of a state that is new.
std::uint64_t try_step(History& state, const std::string& history, const std::string& step,
                       const std::unordered_set<std::uint64_t>& known) {
  const auto work = [&] {
    if (!state.take(step)) return kNotPossible;
    const std::uint64_t fingerprint = state.fingerprint();
    if (!known.contains(fingerprint)) state.check_trace();
    if (!state.failure()) return fingerprint;

    std::printf("FAILED: %s\n  replay: ringsim --history %s,%s\n", state.failure()->c_str(),
                history.c_str(), step.c_str());
    return kHistoryFailed;
  };
  return ask_child(work).value_or(kHistoryFailed);
}

}  // namespace

std::optional<std::string> judge_history(const std::string& history) {
  History state(history);
  state.check_trace();
  return state.failure();
}

bool search_histories(std::size_t depth) {
  std::unordered_set<std::uint64_t> known{kNotPossible, kHistoryFailed};
  std::vector<std::string> histories{"1", "2", "3"};
  bool is_good = true;

  for (std::size_t steps = 1; steps <= depth && is_good; ++steps) {
    std::size_t sequences = 0;
    for (const std::string& history : std::exchange(histories, {})) {
      History state(history);
      for (const std::string& step : all_history_steps()) {
        const std::uint64_t found = try_step(state, history, step, known);
        sequences += found != kNotPossible ? 1 : 0;
        is_good = is_good && found != kHistoryFailed;
        if (known.insert(found).second) histories.push_back(history + "," + step);
      }
    }
    std::printf("depth %zu: %zu sequences, %zu new states\n", steps, sequences, histories.size());
  }
  return is_good;
}

}  // namespace supervisorring::sim
