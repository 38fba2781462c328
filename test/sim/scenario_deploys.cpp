// The operations of a Scenario of the class `deploys`, which is otherwise one of `servers`.
//
// A platform replaces members, and every new one has a new name. It uses only signals and the
// readiness check.
#include <algorithm>

#include "describe.h"
#include "scenario.h"

namespace supervisorring::sim {

using std::chrono::milliseconds;
using std::chrono::seconds;

void Scenario::deploy() {
  const std::string name = random_.one_of(names_);
  const std::uint64_t what = random_.below(100);
  burst_of_increments();
  pass(random_.between(milliseconds(1), milliseconds(80)));
  if (what < 18) {
    scale_up(1);
    return stop_members({names_.front()});
  }
  if (what < 30) {
    const std::vector<std::string> blue = names_;
    scale_up(static_cast<std::size_t>(options_.nodes));
    return stop_members(blue);
  }
  if (what < 42) return move_volumes({name});
  if (what < 50) return move_volumes(names_);
  if (what < 64) {
    kill_member(name);
    replaced_.push_back(name);
    return scale_up(1);
  }
  if (what < 70) {
    scale_up(1);
    return stop_members({names_.back()});
  }
  if (what < 76) {
    scale_up(2);
    return scale_down();
  }
  if (what < 82) {
    start_copy_of(name);
    return scale_down();
  }
  // Clusters that an operator has founded never merge.
  if (what < 88 && !options_.is_unset) {
    meet_younger_cluster();
    return scale_down();
  }
  if (replaced_.empty()) return restart_member(name, Files::kept);
  names_.push_back(random_.one_of(replaced_));
  std::erase(replaced_, names_.back());
  start(names_.back(), Files::kept);
  scale_down();
}

void Scenario::scale_up(std::size_t count) {
  for (; count > 0; --count) add_empty_member();
}

void Scenario::scale_down() {
  while (std::ssize(names_) > options_.nodes && !result_.failure)
    stop_members({random_.one_of(names_)});
}

void Scenario::kill_member(const std::string& name) {
  note("kill " + short_name(name));
  cluster_.crash(name);
  std::erase(names_, name);
}

// Members that are cut off cannot give up their votes. If they take a quorum with them, they start
// again. In a run without disturbances that must not happen.
void Scenario::stop_members(const std::vector<std::string>& names) {
  const bool were_paused = disturbances_paused_;
  for (int attempt = 0; !result_.failure; ++attempt) {
    await_ready();
    stop_gracefully(names, false);
    NodeSet staying;
    for (const std::string& name : cluster_.running()) staying.insert(atom(name));
    const auto goes_on = [&](const std::string& name) {
      const Bytes& file = cluster_.network().files(name).at(kViewFileName);
      return read_view_file(file)->voters.has_quorum(staying);
    };
    if (result_.failure || !is_disturbed_ || attempt == 3 || std::ranges::all_of(names_, goes_on))
      break;
    disturbances_paused_ = true;
    for (const std::string& name : names) start(name, Files::kept);
  }
  disturbances_paused_ = were_paused;
  for (const std::string& name : names) {
    std::erase(names_, name);
    replaced_.push_back(name);
  }
}

void Scenario::move_volumes(std::vector<std::string> names) {
  if ((names.size() == 1 || options_.sync) && random_.percent(50))
    for (const std::string& name : names) kill_member(name);
  else stop_gracefully(names, false);
  if (result_.failure) return;
  for (std::string& name : names) {
    const std::string old = std::exchange(name, new_name());
    note("the volume of " + short_name(old) + " goes to " + short_name(name));
    cluster_.copy_directory(old, name, SimCluster::Volume::moved);
    std::erase(names_, old);
    names_.push_back(name);
  }
  for (const std::string& name : names)
    restart_later(name, Files::kept, milliseconds(1), seconds(3));
}

void Scenario::start_copy_of(const std::string& name) {
  const std::string copy = new_name();
  note("the directory of " + short_name(name) + " is copied for " + short_name(copy));
  cluster_.copy_directory(name, copy, SimCluster::Volume::copied);
  pass(random_.between(milliseconds(1), seconds(3)));
  names_.push_back(copy);
  start(copy, Files::kept);
}

// The younger cluster has other states for ids of this one, and ids of its own.
void Scenario::meet_younger_cluster() {
  const std::vector<std::string> called = std::exchange(called_ids_, {});
  std::vector<std::string> younger;
  while (2 * std::ssize(younger) <= options_.nodes) younger.push_back(new_name());
  for (const std::string& name : younger) {
    note("start " + short_name(name) + " in another cluster");
    if (is_beam(name)) cluster_.start_beam(name, younger);
    else cluster_.start(name, younger);
  }
  std::vector<Term> records;
  for (int i = 0; i < 20; ++i) {
    const std::string id = (i % 2 == 0 ? "s" : short_name(younger[0]) + "_") + std::to_string(i);
    ledger_->imported.emplace(id, binary(id + " of the younger cluster"));
    records.push_back(tuple(atom("state"), tuple(atom("counters"), atom(id)),
                            server_record(list({binary(id + " of the younger cluster")}))));
  }
  const auto imported = std::make_shared<bool>();
  await("import", [&]() -> std::optional<std::string> {
    if (*imported) return std::nullopt;
    cluster_.order(younger[0], "store", {tuple(atom("import"), Term::list(records), atom("false"))},
                   [imported](ProcessContext&, const Term& result) {
                     *imported = *imported || result.is_tagged("ok", 2);
                   });
    return "the younger cluster takes no states";
  });
  pass(seconds(6));  // for imports that are under way
  note("the clusters meet");
  names_.insert(names_.end(), younger.begin(), younger.end());
  await("merge", [&]() -> std::optional<std::string> {
    const auto all = statuses();
    if (!all.contains(names_[0])) return "no answer";
    for (const std::string& name : younger) {
      cluster_.add_to_ring(name, names_[0]);
      if (!all.contains(name) || all.at(name).at("cluster") != all.at(names_[0]).at("cluster") ||
          !all.at(name).at("displaced").is_atom("true"))
        return short_name(name) + " has not joined the older cluster, or reports no conflict";
    }
    return std::nullopt;
  });
  called_ids_ = called;
}

std::optional<std::string> Scenario::find_departed_names() {
  for (const auto& [name, status] : statuses())
    if (status.at("members") != status.at("up"))
      return short_name(name) + " has the members " + to_text(status.at("members"));
  return std::nullopt;
}

}  // namespace supervisorring::sim
