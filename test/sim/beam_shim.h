// Shim: what the processes of a simulated BEAM member share (sim_beam.h). It has the part of
// the tables of erl/base/ and supervisorring_inputs.
#pragma once

#include <map>
#include <memory>

#include "otp/util/shared_function.h"
#include "sim_beam.h"

namespace supervisorring::sim {

inline constexpr const char* kBeamPortName = "supervisorring_port";
inline constexpr const char* kBeamGateName = "supervisorring_gate";

// One instance of a child, from the order to start it until the program has noted its end.
struct ChildRow {
  enum class State { starting, running, failed, exited };
  Term id, spec, token;
  Term role;  // holder, candidate or retired
  Term request = atom("none"), place = integer(0);
  State state = State::starting;
  Term reason = {};
  bool is_proxy = false;
};

struct Shim {
  // Gets {ok, Value} or {Kind, Reason}.
  using Answered = SharedFunction<void(ProcessContext&, const Term& answer)>;

  // Tells the program that runs now, and no successor.
  static void report(ProcessContext& context, const Term& input) {
    context.send(atom(kBeamPortName), tuple(atom("report"), input));
  }
  // Asks the program, and its successor if it dies before it has answered.
  static void request(ProcessContext& context, const char* function, const Term& arguments,
                      Answered then) {
    context.call(atom(kBeamPortName), tuple(atom(function), arguments), {kForever},
                 [then = std::move(then)](ProcessContext& own, const CallResult& result) {
                   then(own, result.ok ? result.value : tuple(atom("exit"), result.value));
                 });
  }

  // Returns the pid of the holder that runs here, or [].
  Term running(const Term& id) const {
    for (const auto& [pid, row] : rows)
      if (row.id == id && row.role.is_atom("holder") && row.state == ChildRow::State::running)
        return pid;
    return {};
  }
  Term kept_value(const Term& key) const {
    const auto found = kept.find(key);
    return found == kept.end() ? Term() : found->second;
  }

  BeamConfig config;
  std::int64_t generation = 0;
  bool acks = true;
  std::map<Term, ChildRow, Precedes> rows = {};  // by pid
  std::map<Term, Term, Precedes> kept = {};
};
using ShimPtr = std::shared_ptr<Shim>;

// beam_counter.cpp and beam_server.cpp. Each is a BeamChild.
std::unique_ptr<Process> new_beam_counter(ShimPtr, const Term& id);
std::unique_ptr<Process> new_beam_server(ShimPtr, const Term& id);

// beam_proxy.cpp. It takes {end_proxy, Reason}.
std::unique_ptr<Process> new_beam_proxy(ShimPtr);

// beam_gate.cpp. Besides what callers send, it takes {execute, Id, Command, Verb},
// {members_gone, Nodes} and program_gone.
std::unique_ptr<Process> new_beam_gate(ShimPtr);

// beam_guard.cpp. It takes {suspend, Command, Ms}, {transfer, Command, Call, Ms}, resume and
// {retire, Old, Successor}.
std::unique_ptr<Process> new_beam_guard(ShimPtr, const Term& pid);
// Runs migrate/3 or conflict/3 of the supervisor's module.
void run_beam_callback(ProcessContext&, const Term& function, const Term& from, const Term& to,
                       CallContinuation then);

// beam_api.cpp
void define_beam_api(Node&, const ShimPtr&);

}  // namespace supervisorring::sim
