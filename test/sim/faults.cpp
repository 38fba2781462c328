// The faults of a Scenario.
#include <algorithm>

#include "cluster/gossip/ring_file.h"
#include "cluster/gossip/ring_message.h"
#include "describe.h"
#include "scenario.h"

namespace supervisorring::sim {

using std::chrono::microseconds;
using std::chrono::milliseconds;
using std::chrono::seconds;

namespace {

std::string in_ms(Duration time) { return std::to_string(time / milliseconds(1)) + " ms"; }

}  // namespace

std::vector<std::string> Scenario::able() const {
  std::vector<std::string> names = cluster_.running();
  std::erase_if(names, [&](const std::string& name) {
    const SimNetwork& network = cluster_.network();
    return leaving_.contains(name) || network.stalled(name) || !network.exists(name);
  });
  return names;
}

std::vector<std::string> Scenario::all_but(const std::string& name) const {
  std::vector<std::string> others = names_;
  std::erase(others, name);
  return others;
}

// Names members as an operator would: all, if they are few.
std::vector<std::string> Scenario::whom_to_join(const std::string& name) {
  std::vector<std::string> others = all_but(name);
  constexpr std::size_t kFew = 100;
  while (others.size() > kFew)
    others = {names_.front(), random_.one_of(others), random_.one_of(others),
              random_.one_of(others)};
  return others;
}

void Scenario::wild_step() {
  const std::uint64_t what = random_.below(options_.legacy > 0 ? 100 : 120);
  if (what < 12) return cut_pair(true);
  if (what < 20) return cut_pair(false);
  if (what < 30) return options_.split ? partition() : crash_one();
  if (what < 38) return close_pair();
  if (what < 44) return refuse_pair();
  if (what < 58) return crash_one();
  if (what < 64) return leave_one(false);
  if (what < 67) return leave_one(true);
  if (what < 76) return stall_one();
  if (what < 82) return jump_clock();
  if (what < 86) return slow_one();
  if (what < 90) return crash_children();
  if (what < 95) return change_delays();
  if (what < 100) return start_new();
  if (what >= 116) return kill_program();
  if (what >= 112) return stall_all();
  if (what >= 110) return cut_power();
  order_one();
}

void Scenario::calm_step() {
  if (options_.killed && next_kill_ <= cluster_.network().time().now) return kill_one();
  const std::uint64_t what = random_.below(100);
  if (what < 45) return leave_one(random_.percent(20));
  if (what < 70) return start_new();
  if (what < 88) return order_one();
  if (what < 94) return fail_starts();
  pause_everything();
}

// Without checkpoints, nothing is ended that has the only copy of a state.
void Scenario::stateful_step() {
  if (random_.percent(15)) random_.percent(30) ? stall_all() : stall_one();
  const std::uint64_t what = random_.below(options_.saves ? 100 : 80);
  if (what < 6) return cut_pair(true);
  if (what < 10) return cut_pair(false);
  if (what < 18) return partition();
  if (what < 24) return close_pair();
  if (what < 27) return refuse_pair();
  if (what < 31) return slow_one();
  if (what < 35) return change_delays();
  if (what < 42) return start_new();
  if (what < 50) return order_one();
  if (what < 56) return kill_program();
  if (what < 62 && options_.sync) return cut_power();
  if (what < 80) return;
  if (what < 88) return crash_one();
  if (what < 94) return leave_one(random_.percent(25));
  crash_children();
}

// ---- the network ----------------------------------------------------------------------------

// Cuts one way. Several faults may hold the same way cut.
void Scenario::cut(const std::string& from, const std::string& to, Duration time) {
  cut_way(from, to);
  at(time, [this, from, to] {
    note("the cut of " + short_name(from) + " to " + short_name(to) + " is over");
    heal_way(from, to);
  });
}

void Scenario::cut_way(const std::string& from, const std::string& to) {
  const std::pair way{host_of(from), host_of(to)};
  if (++cuts_[way] == 1) cluster_.network().cut_hosts(way.first, way.second);
}

void Scenario::heal_way(const std::string& from, const std::string& to) {
  const std::pair way{host_of(from), host_of(to)};
  if (--cuts_[way] > 0) return;
  cuts_.erase(way);
  cluster_.network().heal_hosts(way.first, way.second);
}

void Scenario::cut_pair(bool both_ways) {
  const std::string a = random_.one_of(names_), b = random_.one_of(all_but(a));
  const Duration time = random_.between(milliseconds(300), seconds(12));
  note("cut " + short_name(a) + (both_ways ? " and " : " to ") + short_name(b) + " for " +
       in_ms(time));
  cut(a, b, time);
  if (both_ways) cut(b, a, time);
}

void Scenario::partition() {
  std::vector<std::string> one, other;
  for (const std::string& name : names_) (random_.percent(50) ? one : other).push_back(name);
  const Duration time = random_.between(milliseconds(500), seconds(15));
  std::string text = "partition for " + in_ms(time) + ":";
  for (const std::string& name : one) text += " " + short_name(name);
  note(text + " against the others");
  for (const std::string& a : one) {
    for (const std::string& b : other) {
      cut_way(a, b);
      cut_way(b, a);
    }
  }
  at(time, [this, one, other] {
    note("the partition is over");
    for (const std::string& a : one) {
      for (const std::string& b : other) {
        heal_way(a, b);
        heal_way(b, a);
      }
    }
  });
}

void Scenario::close_pair() {
  const std::string a = random_.one_of(names_), b = random_.one_of(all_but(a));
  note("close connections of " + short_name(a) + " and " + short_name(b));
  cluster_.network().close_connections(a, b);
}

void Scenario::refuse_pair() {
  const std::string a = random_.one_of(names_), b = random_.one_of(all_but(a));
  const Duration time = random_.between(milliseconds(500), seconds(10));
  note(short_name(b) + " refuses connections of " + short_name(a) + " for " + in_ms(time));
  cluster_.network().refuse(a, b);
  if (random_.percent(60)) cluster_.network().close_connections(a, b);
  at(time, [this, a, b] { cluster_.network().refuse(a, b, false); });
}

// In a fifth of the lives, one member is up to 80 ms away. It draws nothing, so that the other
// seeds keep their lives.
void Scenario::place_one_far() {
  if (options_.seed % 5 != 2) return;

  const std::uint64_t choice = options_.seed / 5;
  const std::string far = names_[choice % names_.size()];
  const Duration delay = milliseconds(10 + 5 * (choice % 7));
  note("delay of " + short_name(far) + " and all others is " + in_ms(delay));
  for (const std::string& other : all_but(far)) cluster_.network().set_delay(far, other, delay);
}

void Scenario::change_delays() {
  const std::string a = random_.one_of(names_), b = random_.one_of(all_but(a));
  const Duration delay =
      random_.between(microseconds(50), milliseconds(random_.percent(20) ? 600 : 60));
  const Duration jitter = random_.between(microseconds(1), milliseconds(40));
  note("delay of " + short_name(a) + " and " + short_name(b) + " is " + in_ms(delay) + ", jitter " +
       in_ms(jitter));
  cluster_.network().set_delay(a, b, delay);
  cluster_.network().set_jitter(jitter);
}

// ---- members --------------------------------------------------------------------------------

void Scenario::start(const std::string& name, Files files) {
  down_.erase(name);
  if (cluster_.runs(name)) return;
  ended_.erase(name);
  orders_.over(name);
  ever_.insert(name);
  memory_lost_[name] = cluster_.network().time().now;
  if (is_legacy(name)) {
    note("start " + short_name(name) + ", a legacy member");
    return cluster_.start_legacy(name);
  }
  auto& kept = cluster_.network().files(name);
  if (files == Files::lost) {
    kept.clear();
    lose([&] { cluster_.lose_list(name); });
  }
  if (files == Files::torn && kept.contains(kRingFileName)) {
    Bytes& ring = kept[kRingFileName];
    ring.resize(random_.below(ring.size()));
  }
  const bool first_ever = name == names_.front();
  // A member that was away may know nobody who is still there. A calm life may lose nothing, so
  // there it is told whom to join.
  const bool joins = options_.calm || options_.servers
                         ? ever_.size() > 1
                         : !first_ever && (files != Files::kept || !kept.contains(kRingFileName) ||
                                           random_.percent(30));
  started_[name] = cluster_.network().time().now;
  note("start " + short_name(name) + (joins ? " to join the others" : "") +
       (files == Files::lost   ? ", its files lost"
        : files == Files::torn ? ", its ring file torn"
                               : ""));
  const std::vector<std::string> join = joins ? whom_to_join(name) : std::vector<std::string>();
  if (is_beam(name)) cluster_.start_beam(name, join);
  else cluster_.start(name, join);
  burst_of_increments();
}

void Scenario::start_new() {
  for (const std::string& name : names_) {
    if (!ever_.contains(name)) return start(name, Files::kept);
  }
}

void Scenario::restart_later(const std::string& name, Files files, Duration least, Duration most) {
  down_[name] = files;
  at(random_.between(least, most), [this, name] {
    const auto found = down_.find(name);
    if (found != down_.end()) start(name, found->second);
  });
}

// The next one only when the others have taken over what it had. Nor one that is alone with what
// children have saved: those that have just joined may lack it.
void Scenario::kill_one() {
  const Instant now = cluster_.network().time().now;
  const std::vector<std::string> running = cluster_.running();
  if (running.empty()) return;
  const std::string name = random_.one_of(running);
  const auto has_all = [&](const std::string& other) {
    return other != name && cluster_.view(other).settled && now - started_.at(other) > seconds(2);
  };
  if (std::ranges::none_of(running, has_all)) return;
  note("kill " + short_name(name));
  leaving_.erase(name);
  lose([&] { cluster_.crash(name); });
  ended_[name] = cluster_.network().time().now;
  restart_later(name, Files::kept, milliseconds(50), seconds(10));
  next_kill_ = cluster_.network().time().now + random_.between(seconds(5), seconds(15));
}

void Scenario::crash_one() {
  const std::vector<std::string> running = cluster_.running();
  if (running.empty()) return;
  const std::string name = random_.one_of(running);
  const bool first_ever = name == names_.front();
  note("crash " + short_name(name));
  leaving_.erase(name);
  lose([&] { cluster_.crash(name); });
  ended_[name] = cluster_.network().time().now;
  memory_lost(name);
  if (options_.sync) return restart_later(name, Files::kept, milliseconds(50), seconds(10));
  // Some never come back. Legacy members do: one may be all that two others know. So do voters.
  if (!first_ever && !is_legacy(name) && !options_.quorum && random_.percent(20))
    return lose([&] { cluster_.lose_list(name); });
  const std::uint64_t kind = first_ever || is_legacy(name) ? 100 : random_.below(100);
  restart_later(name,
                kind < 20   ? Files::lost
                : kind < 40 ? Files::torn
                            : Files::kept,
                milliseconds(50), seconds(10));
}

void Scenario::kill_program() {
  std::vector<std::string> beams = able();
  std::erase_if(beams, [this](const std::string& name) {
    return !cluster_.is_beam(name) || !cluster_.view(name).settled;
  });
  if (beams.empty()) return;
  const std::string name = random_.one_of(beams);
  const Duration down = random_.between(milliseconds(5), milliseconds(300));
  note("kill the port program of " + short_name(name) + " for " + in_ms(down));
  lose([&] { cluster_.kill_program(name, down); });
  memory_lost(name);
}

void Scenario::fail_starts() {
  const std::vector<std::string> running = able();
  if (running.empty()) return;
  const std::string name = random_.one_of(running);
  const Duration time = random_.between(milliseconds(100), seconds(6));
  note("starts fail on " + short_name(name) + " for " + in_ms(time));
  cluster_.fail_starts(name, true);
  at(time, [this, name] {
    if (cluster_.runs(name)) cluster_.fail_starts(name, false);
  });
}

// Of the whole cluster, at once.
void Scenario::cut_power() {
  const std::vector<std::string> running = cluster_.running();
  note("the power of all members is cut");
  leaving_.clear();
  lose([&] {
    for (const std::string& name : running) cluster_.crash(name);
  });
  for (const std::string& name : running) {
    ended_[name] = cluster_.network().time().now;
    restart_later(name, Files::kept, milliseconds(50), seconds(10));
  }
}

void Scenario::leave_one(bool forget) {
  std::vector<std::string> running = able();
  std::erase_if(running, [this](const std::string& name) { return is_legacy(name); });
  if (running.size() < 3) return;
  // In a calm life, those that stay are a quorum. One that is still joining does not count.
  const auto joined = static_cast<std::size_t>(std::ranges::count_if(
      running, [this](const std::string& name) { return cluster_.view(name).settled; }));
  if (options_.calm && options_.quorum && 2 * joined <= ever_.size() + 2) return;
  const std::string name = random_.one_of(running);
  if (name == names_.front()) forget = false;
  note(short_name(name) + (forget ? " leaves for good" : " leaves"));
  leaving_.insert(name);
  cluster_.leave(name, forget);
  burst_of_increments();
}

// A drain is refused if no other member could own children. That changes nothing.
void Scenario::order_one() {
  const std::vector<std::string> running = able();
  if (running.empty()) return;
  const std::string name = random_.one_of(running);
  if (random_.percent(50)) tell(name, "drain", {Term::nil()});
  else
    tell(name, "drain",
         {Term::list(
             {tuple(atom("rate"), integer(static_cast<std::int64_t>(1 + random_.below(5))))})});
  if (random_.percent(30)) return;  // drained for as long as it lives
  at(random_.between(milliseconds(500), seconds(12)), [this, name] {
    const std::vector<std::string> still = able();
    if (std::find(still.begin(), still.end(), name) != still.end()) tell(name, "undrain", {});
  });
}

void Scenario::tell(const std::string& name, const std::string& function,
                    std::vector<Term> arguments) {
  note(short_name(name) + " is told: " + function +
       (arguments.empty() || arguments[0].is_nil() ? "" : " " + to_text(arguments[0])));
  burst_of_increments();
  cluster_.order(name, function, std::move(arguments),
                 [this, name, function](ProcessContext&, const Term& answer) {
                   heard(name, function, answer);
                 });
}

void Scenario::heard(const std::string& name, const std::string& function, const Term& answer) {
  note(short_name(name) + " answers to " + function + ": " + to_text(answer));
  if (!answer.is_atom("ok")) return;
  if (function == "undrain") return orders_.over(name);
  if (function == "drain") return orders_.drained(name);
}

void Scenario::heard_itself(const std::string& name, const LogLine& line) {
  if (!line.text.starts_with("not drained any more")) return;
  orders_.over(name);
  if (options_.calm) fail("orders", short_name(name) + " is " + line.text);
}

void Scenario::stall_one() {
  const std::vector<std::string> running = able();
  if (running.empty()) return;
  const std::string name = random_.one_of(running);
  const Duration time = random_.between(
      milliseconds(300), random_.percent(50) ? Duration(seconds(3)) : Duration(seconds(15)));
  note("stall " + short_name(name) + " for " + in_ms(time));
  cluster_.network().stall(name);
  at(time, [this, name] { resume(name); });
}

// Other faults go on meanwhile, and the members do not wake at quite the same time.
void Scenario::stall_all() {
  const Duration time = random_.between(seconds(1), seconds(8));
  note("stall all members for " + in_ms(time));
  for (const std::string& name : able()) {
    cluster_.network().stall(name);
    at(time + random_.between(microseconds(1), milliseconds(200)), [this, name] { resume(name); });
  }
}

// As when the machine under all members is suspended: nobody else acts meanwhile.
void Scenario::pause_everything() {
  // A member that is just joining has only its timeout to go by.
  if (random_.percent(50)) start_new(), cluster_.advance(microseconds(400));
  const Duration time = random_.between(seconds(1), seconds(8));
  note("all members pause for " + in_ms(time));
  std::vector<std::string> paused = cluster_.running();
  std::erase_if(paused,
                [this](const std::string& name) { return !cluster_.network().exists(name); });
  for (const std::string& name : paused) cluster_.network().stall(name);
  cluster_.advance(time);
  for (const std::string& name : paused) resume(name);
  next_kill_ += time;
}

void Scenario::resume(const std::string& name) {
  if (!cluster_.network().stalled(name)) return;
  note(short_name(name) + " goes on");
  cluster_.network().resume(
      name, random_.percent(50) ? SimNetwork::First::timers : SimNetwork::First::inputs);
}

// A member says that another came or went at a time that no clock shows.
void Scenario::tell_impossible_time() {
  const std::vector<std::string> running = able();
  if (running.size() < 2) return;
  const std::string by = random_.one_of(running), to = random_.one_of(running),
                    about = random_.one_of(names_);
  if (is_legacy(to)) return;  // the legacy library believes any time
  const bool adds = random_.percent(50);
  const Term at = parse_term(random_.one_of(std::vector<std::string>{
                                 "{9000000,0,0}", "{1267650600228229401496703205376,0,0}", "soon"}))
                      .value();
  note(short_name(by) + " tells " + short_name(to) + " that " + short_name(about) +
       (adds ? " came at " : " went at ") + to_text(at));
  LwwStruct set;
  (adds ? set.adds : set.removes).push_back({atom(about), at});
  const Term ring = ring_term(set.to_term(), set.to_term());
  cluster_.network().run(by, [to, ring](ProcessContext& context) {
    context.send(nano_ring_at(atom(to)),
                 reconcile_message(ring, context.self(), context.make_ref()));
  });
}

void Scenario::jump_clock() {
  if (random_.percent(30)) return tell_impossible_time();
  const std::string name = random_.one_of(names_);
  Duration by =
      random_.between(milliseconds(1), random_.percent(50) ? Duration(seconds(20))
                                                           : Duration(std::chrono::hours(48)));
  if (random_.percent(50)) by = -by;
  note("the wall clock of " + short_name(name) + " is " + in_ms(by) + " off");
  cluster_.network().skew_wall_clock(name, std::chrono::duration_cast<microseconds>(by));
}

// The intensity allows ten restarts within five seconds. Under another strategy than one_for_one a
// crash counts once for all.
void Scenario::crash_children() {
  const std::vector<std::string> running = able();
  if (running.empty()) return;
  const std::string name = random_.one_of(running);
  const Instant now = cluster_.network().time().now;
  const auto last = crashed_children_.find(name);
  if (is_legacy(name) || cluster_.copies(name).empty() ||
      (last != crashed_children_.end() && now - last->second < seconds(12)))
    return;
  crashed_children_[name] = now;
  const std::vector<std::string> here(cluster_.copies(name).begin(), cluster_.copies(name).end());
  const std::uint64_t crashes = 1 + random_.below(3);
  std::string text = "children of " + short_name(name) + " crash:";
  for (std::uint64_t i = 0; i < crashes; ++i) {
    const std::string id = random_.one_of(here);
    text += " " + id;
    cluster_.network().run(name, [this, id](ProcessContext& context) {
      if (options_.registered) context.cast(atom(id), atom("crash"));
      else SimCluster::call_by_id(context, id, atom("crash"), [](auto&, const auto&) {});
    });
  }
  note(text);
}

void Scenario::slow_disk() {
  const std::string name = random_.one_of(names_);
  const Duration by = random_.between(milliseconds(100), seconds(3));
  const Duration time = random_.between(seconds(1), seconds(10));
  note("writes of " + short_name(name) + " take " + in_ms(by) + " longer for " + in_ms(time));
  cluster_.slow_disk(name, by);
  at(time, [this, name] { cluster_.slow_disk(name, {}); });
}

void Scenario::slow_one() {
  const std::vector<std::string> running = cluster_.running();
  if (running.empty()) return;
  const std::string name = random_.one_of(running);
  const Duration time = random_.between(milliseconds(50), seconds(5));
  note("children of " + short_name(name) + " are slow for " + in_ms(time));
  cluster_.slow_children(name, cluster_.network().time().now + time);
}

}  // namespace supervisorring::sim
