// What a supervisor is told, as C++ types: its workers and how it restarts them.
//
//     SupervisorSpec rooms{.children = {WorkerSpec{atom("r1"), "Elixir.Room"}}};
//
// Both mean what they mean in OTP's supervisor(3). Wherever a child spec is asked for as a Term, a
// WorkerSpec will do.
#pragma once

#include <chrono>
#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include "supervisorring/term.h"

namespace supervisorring {

enum class RestartType : std::uint8_t { permanent, transient, temporary };
enum class Strategy : std::uint8_t { one_for_one, one_for_all, rest_for_one };

// A child that is a GenServer in C++.
struct WorkerSpec {
  Term id;             // where it is an atom, also the name that is registered on its owner
  std::string module;  // the name of its class in the WorkerRegistry
  Term argument = {};  // for init()
  RestartType restart = RestartType::permanent;
  std::chrono::milliseconds shutdown{5000};  // for terminate()

  operator Term() const;  // {Id, {gen_server, start_link, …}, Restart, Shutdown, worker, [Module]}
};

struct SupervisorSpec {
  std::vector<Term> children = {};
  Strategy strategy = Strategy::one_for_one;
  // More than `intensity` restarts within `period` end the supervisor
  int intensity = 1;
  std::chrono::seconds period{5};
  // Who may own the children: `all`, `native`, `beam`, or a list of nodes
  Term members = atom("all");
  // So many children are started on one node when it is asked to; a number, or `infinity`
  Term max_children = atom("infinity");
  // `stop_first`: a child that moves is terminated before its new instance starts. By default that
  // holds for a plain child without `migrate` and save_state(), and `start_first` for any other.
  Term handoff = atom("nil");
  // `backoff`: the intensity is counted for each child, and one that exceeds it restarts with
  // exponential backoff instead of ending the supervisor. By default `escalate`, and `backoff` with
  // `on_demand`
  Term on_crash_loop = {};
  // The registered name of a class whose objects are servers on demand, in place of `children`
  std::string on_demand = {};
  // A server stops when it has been idle for so long. With nullopt it stays
  std::optional<std::chrono::milliseconds> passivate_after = std::chrono::minutes(5);
  // So many servers are active on one member; a number, or `infinity`
  Term max_active = atom("infinity");
};

}  // namespace supervisorring
