// A Scenario of the class `servers`.
//
// Networks and disks are disturbed at any time. Meanwhile an operator ends or replaces members, and
// begins each operation only when all members say that they are ready. No quorum is ever gone, so
// no loss is excused and nobody is removed by force. Under `keep_all` nothing is exactly-once
// across a split brain, so there only disks and children are disturbed.
#include <algorithm>

#include "api/http/site.h"
#include "check_converged.h"
#include "check_servers.h"
#include "cluster/gossip/ring_message.h"
#include "describe.h"
#include "scenario.h"
#include "worker/server/message_table.h"

namespace supervisorring::sim {

using std::chrono::milliseconds;
using std::chrono::seconds;

namespace {

constexpr int kStepsPerOperation = 8;
constexpr int kIncrementsPerVoucher = 16;
// In such a run, timers and messages are paused through all faults, and must count once after that.
constexpr std::uint64_t kSeedsPerPause = 10;
constexpr std::size_t kImportBatch = 50;
constexpr Duration kProbePeriod = milliseconds(200);
// When the operator has waited so long, no new disturbance begins until the wait is over.
constexpr Duration kDisturbedWait = seconds(15);

using Why = std::optional<std::string>;

}  // namespace

void Scenario::live_servers() {
  SimNetwork& network = cluster_.network();
  network.set_delay(random_.between(std::chrono::microseconds(100), milliseconds(3)));
  place_one_far();
  for (const std::string& name : names_) {
    start(name, Files::kept);
    pass(seconds(1));
  }
  bootstrap();
  await_ready();
  import_states();
  // The store has 1 to 3 MB, so a copy takes up to six seconds.
  network.set_bandwidth(500'000 + random_.below(1'500'000));
  std::vector<std::string> ids;
  for (int i = 0; i < kCalledServers; ++i) ids.push_back(payee_of(i));
  increments();
  const bool pauses = options_.bank == Bank::sound && options_.seed % kSeedsPerPause == 0;
  if (pauses) change_pause("pause");
  is_disturbed_ = random_.percent(75);
  if (is_disturbed_) disturb_servers();
  if (options_.clock_faults) disturb_clocks();
  for (int step = 0; step < options_.steps && !result_.failure; step += kStepsPerOperation) {
    called_ids_ = ids;
    pass(random_.between(milliseconds(1), seconds(3)));
    // Without active servers, no handoff makes a leaver wait for its successors.
    if (random_.percent(40)) {
      called_ids_.clear();
      pass(*options_.passivate_after + seconds(2));
    }
    await_ready();
    if (result_.failure) return;
    if (can_lose_c_nodes() && random_.percent(options_.mixed ? 100 : 15)) kill_c_nodes();
    else if (options_.deploys) deploy();
    else operate();
  }
  if (result_.failure) return;
  end_faults();
  if (options_.clock_faults) set_clocks(names_, {});
  called_ids_.clear();
  const Instant healed = network.time().now;
  result_.writes = 0;
  await("converged", [this] { return check_converged(cluster_); });
  await_ready();
  result_.converged = network.time().now - healed;
  if (pauses) {
    for (const auto& [name, status] : statuses())
      if (status.find("paused") == nullptr) fail("pause", short_name(name) + " has lost the pause");
    change_pause("resume");
  }
  if (options_.deploys) await("names", [this] { return find_departed_names(); });
  if (options_.deploys || options_.mixed) await("voters", [this] { return find_wrong_voters(); });
  await("repair", [this]() -> Why {
    for (const auto& [name, status] : statuses())
      if (*status.find("saved")->find("damaged") != integer(0))
        return short_name(name) + " still has a damaged record";
    return std::nullopt;
  });
  const std::uint64_t writes = result_.writes;
  pass(seconds(6));  // for calls that are under way
  if (options_.clock_faults) check_wrong_clocks();
  if (options_.bank != Bank::none) await_empty_tables(ids);
  // A voucher stays active for up to 15 minutes if a wrong clock has stamped one of its replies.
  const auto has_servers = [this](const auto& name) { return !cluster_.copies(name).empty(); };
  for (int minute = 0; options_.clock_faults && minute < 15; ++minute)
    if (std::ranges::any_of(cluster_.running(), has_servers)) pass(seconds(60));
  await("health", [this] { return check_alarms(statuses()); });
  await("passivation", [this]() -> Why {
    for (const std::string& name : cluster_.running())
      if (!cluster_.copies(name).empty())
        return *cluster_.copies(name).begin() + " is still active on " + short_name(name);
    return std::nullopt;
  });
  if (result_.failure) return;
  for (const std::string& id : ids) increment(random_.one_of(names_), id);
  pass(seconds(6));
  for (auto last = std::prev(ledger_->updates.end(), kCalledServers);
       last != ledger_->updates.end(); ++last)
    if (last->second.answer != Update::Answer::acknowledged)
      return fail("serves", last->second.id + " acknowledges no increment after the faults");
  if (const auto wrong = check_servers(cluster_, *ledger_, options_.bank)) fail("servers", *wrong);
  watch();
  result_.writes = writes;
  result_.lived = network.time().now.time_since_epoch();
}

void Scenario::change_pause(const char* change) {
  pass(seconds(2));
  const Term answer =
      cluster_.rpc(names_.front(), "store", {tuple(atom("deliveries"), atom(change))});
  if (!answer.is_atom("ok")) fail("pause", to_text(answer, 200));
  pass(seconds(1));
}

// A voucher is a server that pays the till once, and is then removed from outside.
void Scenario::spend_voucher(const std::string& by, std::int64_t number) {
  if (number % kIncrementsPerVoucher != 0) return;
  const std::string id = "v" + std::to_string(number);
  const auto change = [id](ProcessContext& context, const char* function, CallContinuation then) {
    context.erpc(context.node_name(), atom("supervisorring"), atom(function),
                 {atom("counters"), atom(id)}, seconds(5), std::move(then));
  };
  const auto paid = [this, number, change](ProcessContext& context, const CallResult& result) {
    if (!result.ok || !result.value.is_int64()) return;
    ledger_->vouchers.insert(number);
    if (!is_beam(std::string(context.node_name().atom_name())))
      return change(context, "carry_out_removal", [](ProcessContext&, const CallResult&) {});
    change(context, "terminate_child", [change](ProcessContext& own, const CallResult&) {
      change(own, "delete_child", [](ProcessContext&, const CallResult&) {});
    });
  };
  const Term pay = tuple(atom("tell"), atom("counters"), atom(kTill), tuple(integer(number)));
  cluster_.network().run(by,
                         [=](ProcessContext& in) { SimCluster::call_by_id(in, id, pay, paid); });
}

// The last messages wait for up to half a minute, and their receipts stay for 240 s more.
void Scenario::await_empty_tables(const std::vector<std::string>& ids) {
  pass(seconds(280));
  for (const std::string& id : ids) {
    const Term read =
        cluster_.rpc(names_.front(), "store", {tuple(atom("read"), atom("counters"), atom(id))});
    if (!read.is_tagged("ok", 2) ||
        (!read[1].is_nil() && MessageTable::has_any(read_side_rows(read[1][1]))))
      return fail("bank", id + " still has timers, messages or receipts");
  }
}

void Scenario::import_states() {
  for (std::uint64_t batches = 3 + random_.below(4); batches > 0 && !result_.failure; --batches) {
    std::vector<Term> records;
    while (records.size() < kImportBatch) {
      const std::string id = "s" + std::to_string(ledger_->imported.size());
      const bool is_small = ledger_->imported.size() < kCalledServers || random_.percent(10);
      const Term entry = binary(id + std::string(random_.below(is_small ? 500 : 20'000), '.'));
      ledger_->imported.emplace(id, entry);
      records.push_back(
          tuple(atom("state"), tuple(atom("counters"), atom(id)), server_record(list({entry}))));
    }
    const auto answer = std::make_shared<Term>();
    cluster_.order(random_.one_of(names_), "store",
                   {tuple(atom("import"), Term::list(std::move(records)), atom("false"))},
                   [answer](ProcessContext&, const Term& result) { *answer = result; });
    cluster_.run_until([&] { return !answer->is_nil(); }, seconds(6));
    if (*answer != tuple(atom("ok"), integer(0))) fail("import", to_text(*answer, 200));
  }
}

void Scenario::disturb_servers() {
  at(random_.between(milliseconds(200), seconds(8)), [this] { disturb_servers(); });
  if (disturbances_paused_) return;
  const std::uint64_t what = random_.below(options_.quorum ? 100 : 35);
  if (what < 28) return slow_disk();
  if (what < 35) return slow_one();
  if (what < 60) return cut_pair(false);
  if (what < 67) return cut_pair(true);
  if (what < 74) return partition();
  if (what < 87) return close_pair();
  stall_one();
}

// ---- operations -----------------------------------------------------------------------------

void Scenario::operate() {
  const std::string name = random_.one_of(names_);
  const std::uint64_t what = random_.below(100);
  burst_of_increments();
  pass(random_.between(milliseconds(1), milliseconds(80)));
  if (what < 25) return replace_members(names_.size());
  if (what < 40) return replace_members(1);
  if (what < 50) return replace_dead_member();
  if (what < 70) return restart_member(name, Files::lost);
  if (what < 80 && options_.sync && options_.quorum) return cut_power();
  if (what < 88 && options_.beams > 0) return kill_program();
  restart_member(name, Files::kept);
  note("a bit flips on the disk of " + short_name(name));
  cluster_.flip_bit(name);
}

std::string Scenario::new_name() {
  const std::string number = std::to_string(ever_.size() + 1);
  const bool is_beam =
      std::cmp_less(random_.below(static_cast<std::uint64_t>(options_.nodes)), options_.beams);
  return *ever_.insert((is_beam ? "b" : "n") + number + "@h" + number).first;
}

void Scenario::add_empty_member() {
  names_.push_back(new_name());
  start(names_.back(), Files::kept);
}

// Replaces the oldest members, in a rolling deploy or in a blue-green one.
void Scenario::replace_members(std::size_t count) {
  const std::size_t surge = random_.percent(50) ? count : 1;
  for (std::size_t done = 0; done < count && !result_.failure; done += surge) {
    std::vector<std::string> old = names_;
    old.resize(surge);
    for (std::size_t i = 0; i < surge; ++i) add_empty_member();
    if (random_.percent(20)) {
      pass(random_.between(milliseconds(100), seconds(2)));  // it is likely to be copying then
      restart_member(names_.back(), Files::kept);
    }
    if (random_.percent(50)) retire(old);
    else
      for (const std::string& name : old) retire({name});
  }
}

void Scenario::stop_gracefully(const std::vector<std::string>& names, bool forget) {
  if (result_.failure) return;
  for (const std::string& name : names) {
    resume(name);
    note(short_name(name) + (forget ? " leaves for good" : " stops"));
    leaving_.insert(name);
    cluster_.leave(name, forget);
  }
  burst_of_increments();
  await("leave", [this] {
    return leaving_.empty() ? Why() : short_name(*leaving_.begin()) + " is still leaving";
  });
}

// A member whose leave has not succeeded keeps its files, starts again, and is asked once more.
void Scenario::retire(std::vector<std::string> names) {
  const bool were_paused = disturbances_paused_;
  for (int attempt = 0; !names.empty(); ++attempt) {
    if (attempt == 3) fail("leave", short_name(names.front()) + " cannot leave its data");
    await_ready();
    stop_gracefully(names, true);
    if (result_.failure) return;
    for (const std::string& name : std::exchange(names, {})) {
      if (!cluster_.has_left_its_data(name)) {
        names.push_back(name);
        continue;
      }
      note(short_name(name) + " deletes its files");
      cluster_.lose_list(name);
      std::erase(names_, name);
    }
    for (const std::string& name : names) start(name, Files::kept);
    disturbances_paused_ = true;
  }
  disturbances_paused_ = were_paused;
}

// The dead member is removed as by `ringnode remove`, which needs a quorum.
void Scenario::replace_dead_member() {
  const std::string dead = random_.one_of(names_);
  note(short_name(dead) + " is lost with its disk");
  cluster_.crash(dead);
  cluster_.lose_list(dead);
  std::erase(names_, dead);
  add_empty_member();
  await_ready();
  await("removal", [&]() -> Why {
    const auto all = statuses();
    for (const auto& [name, status] : all) {
      const bool is_member = std::ranges::count(status.find("members")->elements(), atom(dead)) > 0;
      if (is_member && std::ranges::count(able(), name) > 0)
        cluster_.network().run(name, [dead](ProcessContext& context) {
          context.send(atom(kNanoRingName), del_node_message(atom(dead)));
        });
      if (is_member || std::ranges::count(status.find("voters")->elements(), atom(dead)) > 0)
        return short_name(name) + " still counts " + short_name(dead);
    }
    return all.size() == names_.size() ? Why() : "a member does not answer";
  });
}

void Scenario::restart_member(const std::string& name, Files files) {
  note("kill " + short_name(name));
  cluster_.crash(name);
  restart_later(name, files, milliseconds(50), seconds(6));
}

// ---- waiting --------------------------------------------------------------------------------

// Fails if the obstacle outlasts the disturbances.
void Scenario::await(const std::string& checker, const Obstacle& obstacle) {
  const Instant pause_at = cluster_.network().time().now + kDisturbedWait;
  const bool were_paused = disturbances_paused_;
  while (!result_.failure) {
    const Why why = obstacle();
    if (!why) break;
    const Instant now = cluster_.network().time().now;
    if (now > pause_at) disturbances_paused_ = true;
    if (now > pause_at + kConvergenceBound) fail(checker, *why);
    pass(kProbePeriod);
  }
  disturbances_paused_ = were_paused;
}

void Scenario::bootstrap() {
  if (options_.is_unset) cluster_.rpc(random_.one_of(names_), "cluster", {atom("bootstrap")});
}

void Scenario::await_ready() {
  await("ready", [this]() -> Why {
    const auto all = statuses();
    for (const std::string& name : names_) {
      const std::string why = all.contains(name) ? why_not_ready(all.at(name)) : "no answer";
      if (!why.empty()) return short_name(name) + " is not ready: " + why;
    }
    return std::nullopt;
  });
}

// Returns supervisorring:status() of each member that answers promptly.
std::map<std::string, Term> Scenario::statuses() {
  const auto answers = std::make_shared<std::map<std::string, Term>>();
  for (const std::string& name : able())
    cluster_.order(name, "status", {}, [answers, name](ProcessContext&, const Term& status) {
      if (status.is_map()) answers->emplace(name, status);
    });
  pass(milliseconds(5));
  return *answers;
}

}  // namespace supervisorring::sim
