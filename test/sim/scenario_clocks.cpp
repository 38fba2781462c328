// Wrong clocks under the bank.
//
// Among the other faults, the clocks of one, some or all members are off by seconds or days for a
// while, and the bank's checkers see whether everything counts once. When the other faults are
// over, the checker `clocks` demands that the ring goes on while clocks stay wrong.
#include "api/http/site.h"
#include "describe.h"
#include "scenario.h"

namespace supervisorring::sim {
namespace {

constexpr const char* kPulse = "pulse";
constexpr Duration kClocksAreNoticed = std::chrono::seconds(8);

Term pulse_timer(const char* name, std::int64_t after_ms, std::int64_t every_ms) {
  return tuple(atom("schedule"), atom(name), tuple(atom(name)), integer(after_ms),
               integer(every_ms));
}

}  // namespace

void Scenario::set_clocks(const std::vector<std::string>& names, Duration off) {
  for (const std::string& name : names) {
    note("the wall clock of " + short_name(name) + " is " +
         std::to_string(off / std::chrono::milliseconds(1)) + " ms off");
    cluster_.network().skew_wall_clock(name, std::chrono::floor<std::chrono::microseconds>(off));
  }
}

void Scenario::disturb_clocks() {
  using std::chrono::seconds;
  const Duration lasts = random_.between(seconds(1), seconds(random_.percent(70) ? 10 : 45));
  at(lasts + random_.between(seconds(1), seconds(15)), [this] { disturb_clocks(); });
  if (disturbances_paused_) return;
  const auto draw_offset = [this] {
    const Duration size =
        random_.between(seconds(1), seconds(random_.percent(40) ? 90 : 3 * 86'400));
    return random_.percent(50) ? size : -size;
  };
  const Duration common = draw_offset();
  const std::uint64_t how = random_.below(4);
  if (how == 0) set_clocks({random_.one_of(names_)}, common);
  if (how == 1) set_clocks(names_, common);
  for (const std::string& name : names_)
    if (how > 1 && random_.percent(60)) set_clocks({name}, how == 2 ? common : draw_offset());
  at(lasts, [this] { set_clocks(names_, {}); });
}

// Every member's calls are served, the period and the messages go on, and the long timer waits.
void Scenario::expect_service(const std::string& when) {
  const auto count = [this](const char* name) {
    const Term journal = cluster_.ask(names_.front(), kPulse, atom("get_state")).value_or(Term());
    return std::ranges::count(journal.elements(), tuple(atom(name)));
  };
  pass(kClocksAreNoticed);
  if (result_.failure) return;
  const auto beats = count("beat"), letters = count("letter");
  const Term tell = tuple(atom("tell"), atom(kSupervisor), atom(kPulse), tuple(atom("letter")));
  for (const std::string& name : names_)
    cluster_.network().run(name, [=](ProcessContext& in) {
      SimCluster::call_by_id(in, "p" + short_name(name), tell,
                             [](ProcessContext&, const CallResult&) {});
    });
  pass(std::chrono::seconds(5));
  if (count("late") > 0) return fail("clocks", "a timer has fired hours early " + when);
  if (count("beat") < beats + 3) return fail("clocks", "a periodic timer has stopped " + when);
  if (count("letter") != letters + std::ssize(names_))
    fail("clocks", "calls or messages have stopped " + when);
}

void Scenario::check_wrong_clocks() {
  using std::chrono::hours;
  // The clocks of members that have left count for a while.
  pass(std::chrono::seconds(25));
  cluster_.ask(names_.front(), kPulse, pulse_timer("beat", 1'000, 1'000));
  cluster_.ask(names_.front(), kPulse, pulse_timer("late", 4 * 3'600'000, 0));
  const Duration off = random_.between(hours(5), hours(72)) * (random_.percent(50) ? 1 : -1);
  const std::string odd = random_.one_of(names_);
  set_clocks({odd}, off);
  expect_service("while one clock is wrong");
  for (const auto& [name, status] : statuses())
    if (why_not_ready(status).empty() == (name == odd) && !result_.failure)
      fail("clocks", "only " + short_name(odd) + " should be unready: " + short_name(name));
  set_clocks(names_, off);
  expect_service("while all clocks are wrong");
  set_clocks(names_, {});
  expect_service("after the clocks were corrected");
  cluster_.ask(names_.front(), kPulse, pulse_timer("beat", 0, 0));
}

}  // namespace supervisorring::sim
