// Whatever a member could say to the processes of another one: about the ring, supervisors, moves,
// the list of added children, what they have saved. Whole members, on the simulated network.
//
// An input is a row of external terms {Name, Message}: Name is a registered process. Beyond not
// crashing and not spinning: a log line is a line, and a member that runs answers.
//
// The seeds are recorded: what three members say while one joins and leaves, and children are
// added, called, moved and deleted.
#include <map>
#include <string>
#include <vector>

#include "control_messages.h"
#include "driver.h"
#include "otp/dist/frame.h"
#include "sim_cluster.h"
#include "supervisorring/external_format.h"

using namespace supervisorring;
using fuzz::hold;

static const std::string kAsked = "a@h1", kTold = "b@h2", kThird = "c@h3";

static sim::SimClusterOptions options() {
  return {.children = 3, .keeps_list = true, .saves = true};
}

static void add_child(sim::SimCluster& cluster, const std::string& id) {
  cluster.order(kAsked, "start_child", {atom("counters"), sim::SimCluster::spec_of(id)},
                [](ProcessContext&, const Term&) {});
  cluster.advance(std::chrono::milliseconds(100));
}

extern "C" int LLVMFuzzerTestOneInput(const std::uint8_t* data, std::size_t size) {
  sim::SimCluster cluster(options());
  cluster.start(kTold);
  cluster.start(kAsked, kTold);
  cluster.advance(std::chrono::milliseconds(200));
  BytesView input(reinterpret_cast<const char*>(data), size);
  while (const auto step = decode(input)) {
    input.remove_prefix(step->bytes_used);
    if (!step->term.is_tuple(2) || !step->term[0].is_atom() || !cluster.runs(kTold)) continue;
    cluster.network().run(kAsked, [&](ProcessContext& context) {
      context.send(tuple(step->term[0], atom(kTold)), step->term[1]);
    });
    cluster.advance(std::chrono::milliseconds(1));
  }
  cluster.advance(std::chrono::seconds(2));
  for (const auto& line : cluster.network().logs())
    hold(line.text.find('\n') == std::string::npos, "a log line is a line");
  for (const std::string& name : cluster.running()) {
    bool answered = false;
    cluster.order(name, "status", {}, [&](ProcessContext&, const Term&) { answered = true; });
    cluster.advance(std::chrono::milliseconds(100));
    hold(answered || !cluster.runs(name), "a member that runs answers");
  }
  return 0;
}

// One message of each kind: a kind is a receiver and how the message begins.
static void record(const Bytes& sent, std::map<std::string, std::string>& kinds) {
  FrameReader reader(1 << 20);
  reader.feed(sent);
  for (BytesView frame; reader.next(frame) == FrameStatus::frame;) {
    const auto control = decode_control(frame);
    const auto* message = control ? std::get_if<RegSend>(&*control) : nullptr;
    if (message == nullptr) continue;
    const Term step = tuple(message->to_name, message->message);
    kinds.emplace(to_text(step).substr(0, 60), external_form(step));
  }
}

std::vector<std::string> fuzz_seeds() {
  std::map<std::string, std::string> kinds;
  sim::SimCluster cluster(options());
  cluster.network().on_effect([&](const std::string&, const Effect& effect) {
    if (const auto* sent = std::get_if<SendBytes>(&effect)) record(sent->bytes, kinds);
  });
  cluster.start(kTold);
  cluster.start(kAsked, kTold);
  cluster.advance(std::chrono::seconds(1));
  for (const char* id : {"x1", "x2", "x3", "x4"})
    add_child(cluster, id), cluster.increment(kAsked, id);
  cluster.start(kThird, kTold);
  cluster.advance(std::chrono::seconds(2));
  for (const char* function :
       {"terminate_child", "restart_child", "terminate_child", "delete_child"}) {
    cluster.order(kAsked, function, {atom("counters"), atom("x1")},
                  [](ProcessContext&, const Term&) {});
    cluster.advance(std::chrono::milliseconds(100));
  }
  cluster.order(kAsked, "drain", {Term()}, [](ProcessContext&, const Term&) {});
  cluster.advance(std::chrono::seconds(2));
  cluster.leave(kThird, true);
  cluster.advance(std::chrono::seconds(2));
  std::vector<std::string> seeds;
  for (const auto& [kind, step] : kinds) seeds.push_back(step);
  hold(seeds.size() > 20, "members have told each other something");
  return seeds;
}

SUPERVISORRING_FUZZ_MAIN
