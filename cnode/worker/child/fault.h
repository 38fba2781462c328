// CodeFault: who is to blame for a fatal signal in a callback, and who has to hear of it.
//
// A C node and a worker process both describe their fault in this way before they end.
#pragma once

#include <cstdint>
#include <optional>
#include <string>

#include "otp/node/process.h"
#include "worker/child/native_process.h"

namespace supervisorring {

class ChildStrand;

// The callback of a thread that runs a function of offload().
inline constexpr const char* kOffloadCallback = "offload";

struct CodeFault {
  enum class Cause : std::uint8_t {
    request,   // A call or a cast fails, and nobody repeats it.
    delivery,  // The dispatcher finds the saved timer or message (supervision/timers/suspects.h).
    first_start,
    other,  // It counts towards a quarantine.
  };

  Term pid;
  SupervisedChild child;
  bool is_server = false;
  Cause cause = Cause::other;
  std::string text;   // It names the signal, the callback and the node.
  Term call = {};     // the '$gen_call' message, if the request is one
  Term waiting = {};  // each {Supervisor, Id} of the servers whose handlers wait for that call

  // REQUIRES: the thread that runs the callback stands still.
  static CodeFault in(const ChildStrand&, const std::string& signal, const char* callback);

  // This form has no call, since that is failed where it has arrived.
  Term term() const;
  static CodeFault from(const Term&);
};

// Makes a call to `pid` exit with that reason, even if its caller has no alias.
void fail_any_call(ProcessContext&, const Term& from, const Term& pid, const Term& reason);
// Makes the call exit with {cpp_fault, Text}, in such a way that its caller does not repeat it.
void fail_faulting_call(ProcessContext&, const CodeFault&);

// Returns the tag of the request that the child handles, which names the handler of an Actor.
// REQUIRES: as for CodeFault::in()
std::optional<std::string> handler_of(const ChildStrand&);

}  // namespace supervisorring
