#include "api/health/health.h"

#include <algorithm>
#include <array>
#include <cstdlib>
#include <ranges>
#include <string_view>
#include <utility>

#include "api/health/phrases.h"
#include "cluster/member/resources.h"
#include "otp/term/failure_summary.h"
#include "otp/util/streak.h"

namespace supervisorring {
namespace {

constexpr std::int64_t kMiB = 1 << 20;

// A part of a status. Whatever is missing reads as empty, 0 or false.
struct StatusPart {
  Term term;

  StatusPart operator[](std::string_view key) const {
    const Term* const value = term.is_map() ? term.find(key) : nullptr;
    return {value == nullptr ? Term() : *value};
  }
  bool is(const char* name = "true") const { return term.is_atom(name); }
  std::int64_t number() const { return term.as_int64().value_or(0); }
  std::string text() const {
    if (term.is_atom()) return std::string(term.atom_name());
    if (term.is_binary()) return std::string(term.bytes());
    return term.is_nil() ? "" : to_text(term, 300);
  }
  // Returns a supervisor's name as people type it.
  std::string name() const {
    constexpr std::string_view kPrefix = "Elixir.";
    return text().substr(text().starts_with(kPrefix) ? kPrefix.size() : 0);
  }
  std::vector<StatusPart> items() const {
    std::vector<StatusPart> all;
    if (term.is_list())
      for (const Term& element : term.elements()) all.push_back({element});
    return all;
  }
  std::vector<std::string> texts() const {
    return std::ranges::to<std::vector>(items() | std::views::transform(&StatusPart::text));
  }
  // It takes #{used, limit}.
  bool is_low() const {
    const auto amount = [this](const char* key) {
      return static_cast<std::uint64_t>((*this)[key].number());
    };
    return ResourceUsage{amount("used"), amount("limit")}.share() >= kLowResourceShare;
  }
  bool has(const Term& element) const {
    return term.is_list() && std::ranges::count(term.elements(), element) > 0;
  }
};

class HealthAssessment {
 public:
  explicit HealthAssessment(const Term& status) : status_{status}, node_(status_["node"].text()) {}

  Health run() {
    check_maintenance();
    check_disk();
    check_admission();
    check_disk_space();
    check_memory();
    check_tables();
    check_clock();
    check_members();
    check_data();
    for (const StatusPart& supervisor : status_["supervisors"].items()) {
      check_children(supervisor);
      check_limits(supervisor);
      check_failures(supervisor);
      check_servers(supervisor);
      check_messages(supervisor);
      check_deliveries(supervisor);
    }
    check_workers();
    check_callbacks();
    if (const std::string error = status_["http_error"].text(); !error.empty())
      degraded("no_http", node_ + " cannot open its HTTP port", error + "; it keeps trying");
    std::ranges::stable_sort(problems_, {}, [](const HealthProblem& problem) {
      return std::pair(problem.level != HealthLevel::not_serving, symptom_rank(problem.cause));
    });
    return {std::move(problems_)};
  }

 private:
  void not_serving(const char* cause, const std::string& predicate, const std::string& detail) {
    problems_.push_back({HealthLevel::not_serving, cause, node_ + " " + predicate + ".", detail});
  }
  void routine(const char* cause, const std::string& predicate, const std::string& detail) {
    not_serving(cause, predicate, detail);
    problems_.back().is_routine = true;
  }
  void degraded(const char* cause, const std::string& headline, const std::string& detail) {
    problems_.push_back({HealthLevel::degraded, cause, headline + ".", detail});
  }
  // Gives the last problem its command.
  void suggest(const char* verb, std::vector<std::string> arguments = {}) {
    arguments.insert(arguments.begin(), {verb, "--name", node_});
    problems_.back().command = phrase::command(arguments);
  }

  void check_maintenance();
  void check_disk();
  void check_admission();
  void check_disk_space();
  void check_memory();
  void check_tables();
  void check_clock();
  void check_members();
  void check_data();
  void check_children(const StatusPart& supervisor);
  void check_limits(const StatusPart& supervisor);
  void check_failures(const StatusPart& supervisor);
  void check_servers(const StatusPart& supervisor);
  bool is_stuck_in_worker_process(const std::string& server) const;
  void check_messages(const StatusPart& supervisor);
  void check_deliveries(const StatusPart& supervisor);
  void check_workers();
  void check_callbacks();

  const StatusPart status_;
  const std::string node_;
  std::vector<HealthProblem> problems_;
  std::vector<std::string> stuck_servers_;  // as "ID of SUPERVISOR"
  std::vector<std::string> pools_;          // the supervisors with servers on demand
};

void HealthAssessment::check_maintenance() {
  if (status_["leaving"].is()) routine("leaving", "leaves the ring", "the node leaves the ring");
  if (!status_["drain"]["self"].is()) return;
  routine("drained", "is drained", "the node is drained");
  suggest("undrain");
}

void HealthAssessment::check_disk() {
  const StatusPart disk = status_["disk"];
  if (disk["hangs"].is()) not_serving("slow_disk", "has a disk that hangs", disk["note"].text());
  else if (disk["slow"].is())
    degraded("slow_disk", node_ + " has a slow disk", disk["note"].text());
  if (disk["slow"].is()) suggest("drain");
  for (const StatusPart& file : status_["unwritten"].items())
    degraded(
        "not_written",
        node_ + " cannot write " +
            (file["file"].text() == "PostgreSQL" ? "to PostgreSQL" : "its files"),
        file["why"].text() + " (retried for " + std::to_string(file["seconds"].number()) + " s)");
}

// A tenth of a large disk is still plenty, and two gigabytes may be all of a small one.
void HealthAssessment::check_disk_space() {
  constexpr std::int64_t kAmpleBytes = 2'048 * kMiB;
  const StatusPart disk = status_["resources"]["disk_bytes"];
  const std::int64_t size = disk["limit"].number(), left = size - disk["used"].number();
  if (left >= std::min(size / 10, kAmpleBytes)) return;
  // An idle member has no failed write that would show this.
  if (left == 0)
    return degraded("low_disk_space", "The disk of " + node_ + " takes no writes",
                    "the file system of the data directory is full, out of inodes or read-only");
  degraded("low_disk_space", node_ + " is running out of disk space",
           "the file system of the data directory has " + std::to_string(left / kMiB) + " of " +
               std::to_string(size / kMiB) + " MiB left; free some space or enlarge it");
}

// The usage is that of the cgroup or the machine, without the page cache.
void HealthAssessment::check_memory() {
  const StatusPart memory = status_["resources"]["memory_bytes"];
  const std::int64_t used = memory["used"].number() / kMiB, limit = memory["limit"].number() / kMiB;
  if (!memory.is_low()) return;
  degraded("low_memory", node_ + " is running out of memory",
           "its container or machine uses " + std::to_string(used) + " of " +
               std::to_string(limit) +
               " MiB, so idle servers are passivated early; add members or memory");
}

void HealthAssessment::check_tables() {
  const auto check = [this](const std::string& resource, const char* cause, const char* remedy) {
    const StatusPart usage = status_["resources"][resource];
    const std::int64_t used = usage["used"].number(), limit = usage["limit"].number();
    if (!usage.is_low()) return;
    degraded(cause, node_ + " is running out of " + resource,
             std::to_string(used) + " of " + std::to_string(limit) + " " + resource +
                 " are in use; " + remedy);
  };
  check("processes", "low_processes", "lower passivate_after, add members, or raise +P of a BEAM");
  check("atoms", "low_atoms", "the VM ends at the limit, so restart it and find what creates them");
  check("ports", "low_ports", "look for leaked sockets, or raise +Q");
  check("descriptors", "low_descriptors", "look for leaked files and sockets, or raise ulimit -n");
}

// These causes follow from each other, so only the first is named.
void HealthAssessment::check_admission() {
  const std::string why = status_["unavailable"].text(), cannot_run = status_["cannot_run"].text();
  const bool is_settled = status_["settled"].is();
  // Until then its copy does not count, so the ring cannot do without another voter.
  const bool awaits_vote = status_["awaits_vote"].is() || (status_["partitions"].is("quorum") &&
                                                           status_["guarantees"].is("pending"));
  if (status_["minority"].is())
    not_serving(
        "no_call_is_served", "is in a minority",
        "the node is in a minority, and runs no children" + (why.empty() ? "" : ": " + why));
  else if (!is_settled && !cannot_run.empty())
    not_serving("standing_aside", "cannot run every supervisor",
                "the node stands aside: " + cannot_run);
  else if (!is_settled && why.empty())
    routine("joining", "does not know the ring yet", "the node does not know the ring yet");
  else if (is_settled && status_["catching_up"].term.is_map())
    routine("catching_up", "is catching up",
            "the node is catching up: " + status_["catching_up"]["note"].text());
  else if (!why.empty()) not_serving("no_call_is_served", "serves no calls", why);
  else if (awaits_vote)
    routine("joining", "waits for the voters", "the voters have not admitted the node yet");
  else if (status_["booting"].is() && status_["supervisors"].items().empty())
    routine("joining", "is booting", "the release has not started its supervisors yet");
  if (is_settled && !cannot_run.empty())
    degraded("cannot_run", node_ + " cannot run every supervisor", cannot_run);
}

// The offset is 0 while the clock agrees with the ring's.
void HealthAssessment::check_clock() {
  const std::int64_t offset_ms = status_["clock_offset_ms"].number();
  if (const std::string far = status_["wrong_clock"].text(); !far.empty())
    not_serving("wrong_clock", "has a wrong clock", far);
  else if (offset_ms != 0)
    degraded("wrong_clock", node_ + " has a wrong clock",
             "the node's clock is " + std::to_string((std::abs(offset_ms) + 500) / 1'000) +
                 (offset_ms > 0 ? " s ahead of" : " s behind") +
                 " the ring's time; check that the members' clocks are synchronized");
  if (offset_ms != 0) problems_.back().command = "timedatectl";
}

void HealthAssessment::check_members() {
  const std::string links = status_["broken_links"].text();
  if (!links.empty()) degraded("broken_link", "Some members cannot reach each other", links);
  std::vector<std::string> down;
  for (const StatusPart& member : status_["members"].items())
    if (!status_["up"].has(member.term) && !status_["left"].has(member.term) &&
        member.text() != node_ && (links.empty() || !status_["cut_off"].has(member.term)))
      down.push_back(member.text());
  if (!down.empty()) {
    degraded(
        "member_down",
        down.size() == 1 ? down[0] + " is down" : std::to_string(down.size()) + " members are down",
        "restart or reconnect " + phrase::names(down) +
            "; remove a member only if it is gone for good");
    if (!status_["minority"].is()) suggest("remove", {down[0]});
  }
  for (const std::string& member : status_["other_format"].texts())
    degraded("mixed", "Members disagree on where children belong",
             member + " places children as another OTP does, so they run twice or nowhere");
  if (const std::string setting = status_["partitions_setting"].text();
      !setting.empty() && setting != status_["partitions"].text())
    degraded("other_policy", node_ + " does not run under its partition policy",
             "it is set to " + setting + ", and runs under " + status_["partitions"].text() +
                 " like its ring; give all members the same setting");
  if (const StatusPart other = status_["unrelated_cluster"]; other.term.is_map())
    degraded("other_cluster", "Nodes of another cluster are connected",
             std::string("this node is in the ") + (other["is_older"].is() ? "newer" : "older") +
                 " of two clusters. It began at " + phrase::utc(other["own_birth_ms"].number()) +
                 ", and shares no data with " + phrase::names(other["members"].texts()) +
                 ", whose cluster began at " + phrase::utc(other["birth_ms"].number()) +
                 ". Stop all nodes of the unwanted one, and start them with another cookie, or on "
                 "empty data directories to make them members");
  else if (const auto others = status_["other_cluster"].texts(); !others.empty())
    degraded(
        "other_cluster", "Nodes of another cluster are connected",
        "this cluster does not serve the states of " + phrase::names(others) + "; see the log");
  for (const std::string& stranger : status_["database"]["strangers"].texts())
    degraded("shared_schema", "Another ring uses the same schema",
             stranger + " uses the same states, and is in another ring");
}

void HealthAssessment::check_data() {
  if (status_["paused"].is()) {
    degraded(
        "paused", "Timers and messages are paused",
        status_["restoring"].is()
            ? "a restore is running or was interrupted, so no timer fires and no saved message is "
              "delivered; run it again, or resume them to go on with what it has restored"
            : "no timer fires and no saved message is delivered until you resume them");
    suggest("resume");
  }
  if (const std::string loss = status_["lost_writes"].text(); !loss.empty())
    degraded("lost_writes", "Acknowledged writes may be lost", loss);
  if (const std::string folder = status_["superseded"].text(); !folder.empty()) {
    degraded("superseded_data", node_ + " has set data aside after a recovery",
             folder +
                 " may have acknowledged updates that the cluster lacks. Start a lone node "
                 "there to read them, or delete that folder");
    problems_.back().command =
        phrase::command({"run", "--name", "old@127.0.0.1", "--data-dir", folder});
  }
  if (const std::string damage = status_["saved"]["damage"].text(); !damage.empty()) {
    degraded("damaged", node_ + " has damaged records",
             damage +
                 ". Unless a member with a copy returns, delete those children, or restore "
                 "each from a backup");
    suggest("restore", {"--overwrite", "BACKUP_FILE", "SUPERVISOR", "ID"});
  }
  for (const std::string& sentence : status_["unserved"].texts())
    degraded("unserved_data", node_ + " has stored data that it does not serve", sentence);
  for (const StatusPart& data : status_["unowned"].items()) {
    const std::string name = data["supervisor"].name();
    const std::string amount =
        data["states"].term.is_nil()
            ? "stored data"
            : phrase::count(data["states"].number(), "state", "states") + " and " +
                  phrase::count(data["timers"].number(), "timer or message", "timers or messages");
    degraded("unowned_data", "The data of " + name + " has no supervisor",
             "no member runs " + name + ", which has " + amount +
                 "; start it under that name, or export and delete its data");
    suggest("export", {name});
  }
  if (!status_["displaced"].is()) return;
  degraded("displaced_states", "A merge has displaced states",
           "states of another cluster are kept until you swap or drop them");
  suggest("displaced");
}

void HealthAssessment::check_children(const StatusPart& supervisor) {
  const std::string name = supervisor["name"].name(), why = supervisor["why"].text();
  if (const std::string state = supervisor["state"].text(); !state.empty() && state != "running") {
    not_serving("supervisor_not_running", "does not run " + name,
                "the supervisor " + to_text(supervisor["name"].term) + " is " + state +
                    (why.empty() ? "" : ": " + why));
    problems_.back().is_routine = state == "reading" && why.empty();
  }
  if (const auto modules = supervisor["missing_code"].texts(); !modules.empty())
    not_serving("missing_code", "lacks the code for " + name,
                "the node has no module and no C++ class for " + phrase::names(modules) +
                    "; add that to its release, or leave the node out with the option members");
  else if (supervisor["checks_code"].is())
    routine("joining", "is checking its code for " + name,
            "the node does not know yet whether it has the code for the children of " + name);
  // A start that waits for a wrong host fails only after a probe would have let the deploy go on.
  if (supervisor["tries_first_child"].is() && supervisor["refused"].items().empty())
    routine("joining", "is starting its first child of " + name,
            "the node does not know yet whether the children of " + name + " can start here");
  for (const StatusPart& id : supervisor["refused"].items())
    not_serving("children_refused", "cannot start the children of " + name,
                "child " + to_text(id.term, 300) + " of " + name +
                    " runs on another member, and neither it nor any other has started here; "
                    "this node's log says why");
  if (const StatusPart back = supervisor["servers_sent_back"]; back.term.is_map())
    degraded("children_sent_back", "Servers of " + name + " have gone back to a BEAM",
             "server " + to_text(back["id"].term, 300) + " of " + name + " cannot run on " + node_ +
                 ": " + back["text"].text() + ". Fix its class, and restart that node");
  if (const StatusPart back = supervisor["sent_back"]; back.term.is_map())
    degraded("children_sent_back",
             phrase::count(back["children"].number(), "child has", "children have") +
                 " gone back to a BEAM",
             "child " + to_text(back["id"].term, 300) + " of " + name + " kept crashing on " +
                 back["owner"].text() + ": " + back["text"].text() +
                 ". Fix its class, and restart that node");
  if (const auto failures = supervisor["failures"].items(); !failures.empty()) {
    const StatusPart next = failures[0]["next_attempt_ms"];
    const std::string id = to_text(failures[0]["id"].term, 300);
    const std::string reason = failures[0]["text"].text();
    const auto count = supervisor["restarting"].number() + supervisor["quarantined"].number();
    degraded("children_failing", phrase::count(count, "child", "children") + " cannot start",
             "child " + id + " of " + name +
                 (next.is("none") ? " is quarantined: " + reason + ". Restart or delete it"
                                  : " has failed: " + reason + ". The next attempt is in " +
                                        std::to_string((next.number() + 999) / 1'000) + " s"));
    suggest("restart", {name, id});
  } else if (const std::int64_t count = supervisor["retrying"].number(); count > 0) {
    degraded("children_failing",
             phrase::count(count, "child does", "children do") + " not start or move",
             "starts or handoffs of " + name + " have failed and are retried; the log says why");
  }
}

void HealthAssessment::check_limits(const StatusPart& supervisor) {
  const auto fullest = supervisor["near_limits"].items();
  if (fullest.empty()) return;

  const std::string name = supervisor["name"].name();
  std::string detail = "in " + name + ", ";
  for (const StatusPart& usage : fullest) detail += usage["text"].text() + "; ";
  degraded("near_limit", "Data of " + name + " is close to a limit",
           detail + "requests that would exceed a limit fail");
  suggest("explain", {name, fullest[0]["id"].text()});
}

void HealthAssessment::check_failures(const StatusPart& supervisor) {
  const std::string name = supervisor["name"].name();
  for (const StatusPart& failure : supervisor["servers"]["failures"].items()) {
    if (failure["lasting"].is("false")) continue;
    degraded("servers_failing",
             phrase::count(failure["count"].number(), "server", "servers") + " of " + name +
                 (failure["kind"].is("crash") ? " keep crashing" : " cannot activate"),
             "in " + name + ", " + failure["text"].text());
    if (const auto ids = failure["ids"].texts(); !ids.empty()) suggest("explain", {name, ids[0]});
  }

  for (const StatusPart& failure : supervisor["failing_work"].items()) {
    const std::string detail = "in " + name + ", " + failure["text"].text();
    if (failure["kind"].is("save"))
      degraded("saves_failing", "Saves of " + name + " keep failing", detail);
    else degraded("calls_failing", "Calls to " + name + " keep failing", detail);
    if (const auto ids = failure["ids"].texts(); !ids.empty()) suggest("explain", {name, ids[0]});
  }
}

void HealthAssessment::check_servers(const StatusPart& supervisor) {
  const StatusPart servers = supervisor["servers"];
  const std::string name = supervisor["name"].name();
  if (servers.term.is_map()) pools_.push_back(name);
  std::string named_state;
  for (const StatusPart& load : servers["slowest"].items()) {
    const std::string state = load["state"].text(), server = load["id"].text() + " of " + name;
    if (state == "stuck") stuck_servers_.push_back(server);
    if (state == "slow" || load["harmless"].is() || std::exchange(named_state, state) == state)
      continue;
    const std::string detail = "server " + server + " has " + phrase::load(load.term);
    if (state == "stuck")
      degraded("stuck",
               phrase::count(servers["stuck"].number(), "server is", "servers are") + " stuck",
               detail);
    else
      degraded(
          "backlog",
          phrase::count(servers["backlogged"].number(), "server", "servers") + " cannot keep up",
          detail);
    const bool can_be_ended = state == "stuck" && is_stuck_in_worker_process(server);
    suggest(can_be_ended ? "terminate" : "explain", {name, load["id"].text()});
  }
}

bool HealthAssessment::is_stuck_in_worker_process(const std::string& server) const {
  return !status_["workers"]["os_pids"].items().empty() &&
         std::ranges::any_of(status_["stuck"].items(), [&](const StatusPart& child) {
           return to_text(child["id"].term, 300) + " of " + child["supervisor"].name() == server;
         });
}

void HealthAssessment::check_messages(const StatusPart& supervisor) {
  const std::string name = supervisor["name"].name();
  if (const std::int64_t dead = supervisor["servers"]["dead_letters"].number(); dead > 0) {
    degraded("dead_letters", name + " has " + phrase::count(dead, "dead letter", "dead letters"),
             phrase::count(dead, "message", "messages") + " of " + name +
                 " failed at every attempt; fix the cause, and then retry or drop each");
    suggest("messages", {name});
  }
}

// A message is also late while its slow handler runs, or after `postpone`, and neither is a fault.
void HealthAssessment::check_deliveries(const StatusPart& supervisor) {
  const StatusPart servers = supervisor["servers"];
  if (status_["paused"].is() || servers["pending_messages"].term == integer(0)) return;

  const StatusPart stalled = servers["stalled_messages"], overdue = servers["overdue_messages"];
  const std::string name = supervisor["name"].name(), error = servers["delivery_error"].text();
  if (error.empty() && stalled.number() == 0) return;

  const std::string count = phrase::count(std::max<std::int64_t>(overdue.number(), 1),
                                          "overdue timer or message", "overdue timers or messages");
  degraded("overdue", name + " has " + count,
           name + " has " + count + ", since " +
               (error.empty() ? "a target is busy, postpones or does not run" : error));
  suggest("messages", {name});
}

// Only the first load delays readiness. Otherwise one bad request would take every node out of its
// load balancer.
void HealthAssessment::check_workers() {
  const std::string error = status_["workers"]["error"].text();
  const bool is_loading = status_["workers"]["loading"].is();
  if (is_loading && error.empty())
    routine("loading_workers", "loads its C++ workers", "the node loads its C++ workers");
  else if (is_loading) not_serving("no_workers", "cannot load its C++ workers", error);
  else if (!error.empty()) degraded("no_workers", node_ + " cannot load its C++ workers", error);
}

// There is at most one for each thread of the C++ children.
void HealthAssessment::check_callbacks() {
  for (const StatusPart& child : status_["stuck"].items()) {
    const std::string id = to_text(child["id"].term, 300), name = child["supervisor"].name();
    const std::string callback = child["callback"].text(), registered = child["name"].text();
    // A server is judged by its load, until it has stalled by any measure.
    const bool has_stalled = std::chrono::seconds(child["seconds"].number()) > kStalledAfter;
    const bool is_server = !callback.empty() && std::ranges::count(pools_, name) > 0;
    if (is_server && !has_stalled) continue;
    if (std::ranges::count(stuck_servers_, id + " of " + name) > 0) continue;
    degraded("stuck", "Code of a child does not return",
             child["pid"].text() + " " + child["module"].text() +
                 (registered.empty() ? "" : " " + registered) +
                 (name.empty() ? "" : ", child " + id + " of " + name) + ": " +
                 (callback.empty() ? "its code" : callback) + " has not returned for " +
                 child["seconds"].text() + " s" +
                 (callback.empty() ? " since it ended with " + failure_summary(child["reason"].term)
                                   : ""));

    // The member has not replaced that process itself, since plain children would restart too.
    if (const std::int64_t os_pid = child["os_pid"].number(); os_pid != 0) {
      problems_.back().detail += "; kill its worker process, whose other children then restart";
      problems_.back().command = "kill -KILL " + std::to_string(os_pid);
    } else if (callback.empty()) {
      problems_.back().detail += "; restart this node";
    } else if (!name.empty()) {
      suggest("terminate", {name, id});
    }
  }
}

}  // namespace

const char* name_of(HealthLevel level) {
  if (level == HealthLevel::ok) return "ok";
  return level == HealthLevel::degraded ? "degraded" : "not_serving";
}

int symptom_rank(std::string_view cause) {
  static constexpr std::array kSymptoms{"saves_failing", "children_failing", "servers_failing",
                                        "stuck",         "backlog",          "dead_letters",
                                        "overdue",       "calls_failing"};
  const auto* const found = std::find(kSymptoms.begin(), kSymptoms.end(), cause);
  return found == kSymptoms.end() ? 0 : static_cast<int>(found - kSymptoms.begin()) + 1;
}

Term Health::term() const {
  std::vector<Term> listed;
  for (const HealthProblem& problem : problems)
    listed.push_back(Term::map({{atom("level"), atom(name_of(problem.level))},
                                {atom("cause"), atom(problem.cause)},
                                {atom("headline"), binary(problem.headline)},
                                {atom("detail"), binary(problem.detail)},
                                {atom("command"), binary(problem.command)},
                                {atom("routine"), Term::boolean(problem.is_routine)}}));
  return Term::map({{atom("verdict"), atom(name_of(verdict()))},
                    {atom("problems"), Term::list(std::move(listed))}});
}

Health assess_health(const Term& status) { return HealthAssessment(status).run(); }

}  // namespace supervisorring
