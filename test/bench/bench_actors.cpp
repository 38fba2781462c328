// The C nodes and the C++ client of bench_actors.erl.
//
//   bench_actors COOKIE_FILE node NAME MEMBER...
//   bench_actors COOKIE_FILE read|update MEMBER SERVERS BYTES CALLERS MS    prints calls a second
#include <atomic>
#include <filesystem>
#include <iostream>
#include <latch>
#include <random>
#include <thread>

#include "supervisorring/actor.h"
#include "supervisorring/client.h"
#include "supervisorring/cnode.h"

using namespace supervisorring;

namespace {

struct Blob {
  std::int64_t updates = 0;
  std::string bytes;
};
SR_STATE(Blob, 1, updates, bytes);

struct Keeper : Actor<Keeper, Blob> {
  void resize(std::size_t bytes) { state.bytes.assign(bytes - sizeof(state.updates), 'x'); }
  std::int64_t read() const { return state.updates; }
  std::int64_t update() { return ++state.updates; }
};
SR_HANDLERS(Keeper, resize, read, update);

int run_node(const std::vector<std::string>& words) {
  CNode node({.name = words[2],
              .cookie_file = words[0],
              .join = {words.begin() + 3, words.end()},
              .data_dir = std::filesystem::path(words[0]).parent_path() / words[2],
              .partitions = "quorum",
              .log_level = "error",
              .cluster_size = 3,
              .no_sync = true});
  node.workers().add<Keeper>("keeper");
  node.define_supervisor(atom("keepers"), {.on_demand = "keeper", .passivate_after = {}});
  return node.run();
}

using Clock = std::chrono::steady_clock;

// Each caller has one open call, to a random server. A failed call ends the program.
struct Load {
  void call(std::minstd_rand random) {
    if (Clock::now() >= until) return running.count_down();
    const auto& server = servers[random() % servers.size()];
    server.call<std::int64_t>(request).then([this, random](const auto& response) {
      response.get();
      ++calls;
      call(random);
    });
  }

  const std::vector<ServerRef<Keeper>>& servers;
  Term request;
  Clock::time_point until;
  std::latch running;
  std::atomic<std::int64_t> calls = 0;
};

int run_client(const std::vector<std::string>& words) {
  const Client client({.members = {words[2]}, .cookie_file = words[0]});
  std::vector<ServerRef<Keeper>> servers;
  for (int id = 0; id < std::stoi(words[3]); ++id) {
    servers.push_back(
        client.server<Keeper>("keepers", id).with({.timeout = std::chrono::minutes(1)}));
    servers.back().call<&Keeper::resize>(std::stoi(words[4])).get();
  }
  // The members write those states to their disks meanwhile.
  std::this_thread::sleep_for(std::chrono::milliseconds(500));
  const int callers = std::stoi(words[5]);
  const auto began = Clock::now();
  Load load{servers, atom(words[1]), began + std::chrono::milliseconds(std::stoi(words[6])),
            std::latch(callers)};
  std::random_device seeds;
  for (int i = 0; i < callers; ++i) load.call(std::minstd_rand(seeds()));
  load.running.wait();
  std::cout << load.calls.load() * std::chrono::seconds(1) / (Clock::now() - began);
  return 0;
}

}  // namespace

int main(int argc, char** argv) {
  const std::vector<std::string> words(argv + 1, argv + argc);
  if (words.size() >= 3 && words[1] == "node") return run_node(words);
  if (words.size() == 7) return run_client(words);
  std::cerr << "bench_actors: see the first lines of bench_actors.cpp for the arguments\n";
  return 1;
}
