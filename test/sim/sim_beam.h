// A BEAM member: the real port program, and a model of the Erlang shim around it.
//
// A plain simulated node stands for the BEAM. One of its processes owns the program, and exchanges
// orders and inputs with it as docs/internals/protocol.md says. Others are the relays, the gate and
// the counters. A stall of the node therefore stops both. The model has no location cache, no casts
// by id, and no restart of a supervisor. C++ servers run in the port program itself, and not in a
// worker process.
#pragma once

#include "api/rpc/composition.h"
#include "counter_state.h"
#include "otp/util/shared_function.h"
#include "sim_disk.h"

namespace supervisorring::sim {

struct BeamConfig {
  Term supervisor, module;
  Term flags, specs;     // as init/1 returns them
  bool migrates = true;  // the module has migrate/3. It has conflict/3 unless on demand
  std::shared_ptr<const CounterHome> counters;
  // Reads the member's files, at each start of its program.
  SharedFunction<CompositionConfig()> configure;
  // Called when the program halts with Composition::has_left_its_data().
  SharedFunction<void()> on_data_left;
  // Called when it halts because its cluster is superseded. The next program starts at once.
  SharedFunction<void()> on_superseded;
  // If it is given, it registers the class of the servers on demand.
  SharedFunction<void(WorkerRegistry&)> add_class = {};

  bool is_on_demand() const { return flags.is_map() && flags.find("on_demand") != nullptr; }
};

// REQUIRES: the node has not been started.
void make_beam(Node& node, BeamConfig config);

// These run in any process of the member's node.
void beam_leave(ProcessContext&, LeaveCause);
// `result` is the number of the write, the content of `views`, or the atom `failed`.
void beam_written(ProcessContext&, StoredMap, const Term& result);
// The same for any composition, on its own node.
void tell_written(Composition&, ProcessContext&, StoredMap, const Term& result);
// Ends the program as SIGKILL does. Its successor starts after that time.
void beam_kill_program(ProcessContext&, Duration down);

}  // namespace supervisorring::sim
