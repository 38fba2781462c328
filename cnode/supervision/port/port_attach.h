// PortAttach: what the BEAM tells the program first. The grammar is in docs/internals/protocol.md.
//
// {attach, Version, Map} is the first input in every life of the program. A supervisor that starts
// later comes as {supervisor, Supervisor}.
//
// The application and its program are of one version, since nothing else keeps their messages
// alike: another one is refused in one line.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "supervisorring/result.h"
#include "supervisorring/term.h"

namespace supervisorring {

// A child that a keeper on the BEAM holds. It starts, runs, or has ended without being noticed.
struct PortChild {
  Term id;
  Term spec;
  Term pid;                            // [] while it starts, or when its start failed
  std::optional<std::uint64_t> token;  // of a start under way, or that failed
  std::uint64_t place = 0;             // in the supervisor's table, as it was ordered
  // Tag of the request that asked for the start; [] for none.
  Term request;
  std::optional<Term> exited;  // the reason
  std::optional<Term> failed;  // the start's reason, or the atom ignore
};

struct PortSupervisor {
  Term name, module, args;
  Term flags, specs;  // as init/1 returned them: not checked here
  // Pids of <Sup>.GlobalSup and of the relays <Sup> and <Sup>.ChildManager.
  Term global, local, manager;
  std::vector<PortChild> children;  // oldest first
};

// Mix and a release say what a node is for. Otherwise its name does.
enum class BeamEnvironment : std::uint8_t { unknown, development, production };

struct PortAttach {
  Term node;
  int otp = 25;                     // 25 stands for older releases too, 26 for newer ones
  std::uint64_t generation = 1;     // of this program beside this BEAM
  Term nano_ring, super_sup, peer;  // pids of the relays
  std::vector<Term> connected;
  std::vector<std::pair<Term, Term>> kept;  // the estate (beam.h)
  std::vector<PortSupervisor> supervisors;
  std::vector<Term> join;
  std::optional<std::string> data_dir;
  BeamEnvironment environment = BeamEnvironment::unknown;
  bool has_default_data_dir = false;
  std::string held_directory;  // as in cluster/views/founding_ground.h
  int os_pid = 0;              // of the BEAM
  bool elixir = true;          // has 'Elixir.Supervisor', which legacy members call
  bool is_booting = false;  // as in VmResources. A probe may come before the first report of that.
};

Result<PortAttach> parse_port_attach(const Term& input);
Result<PortSupervisor> parse_port_supervisor(const Term& supervisor);

}  // namespace supervisorring
