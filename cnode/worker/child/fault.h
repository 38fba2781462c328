// CodeFault: who is to blame for a fatal signal in a callback, and who has to hear of it.
//
// A C node and a worker process both describe their fault in this way before they end.
#pragma once

#include <cstdint>
#include <functional>
#include <string>
#include <string_view>

#include "otp/node/effect.h"
#include "otp/node/process.h"
#include "worker/child/native_process.h"

namespace supervisorring {

class ChildStrand;

// The callback of a thread that runs a function of offload().
inline constexpr const char* kOffloadCallback = "offload";

struct CodeFault {
  enum class Cause : std::uint8_t {
    call,      // It fails, and nobody repeats it.
    message,   // It is a cast or a plain message, for which nobody waits.
    delivery,  // The dispatcher finds the saved timer or message (supervision/timers/suspects.h).
    first_start,
    other,  // It counts towards a quarantine.
  };

  // The views are of literals and type information, or of `record`.
  std::string_view signal, callback = {}, mangled_class = {};
  Term pid = {};  // It is [] for a fault outside of any callback, which has only a signal.
  Term name = {}, module = {};
  SupervisedChild child = {};
  bool is_server = false;
  Cause cause = Cause::other;
  Term handler = {};                    // the tag of the request, or []
  Term from = {};                       // of the call
  bool is_repeated_after_exit = false;  // by its caller
  Term waiting = {};  // each {Supervisor, Id} of the servers whose handlers wait for that call
  Term record = {};

  // It neither allocates nor locks. REQUIRES: the thread that runs the callback stands still.
  static CodeFault in(const ChildStrand&, const char* signal, const char* callback);

  // Names the signal, the callback and the node.
  std::string text() const;
  // Returns the line for the log.
  std::string line(const std::string& what_ends, const std::string& stack) const;
};

// Visits what the child has logged in the turn of its fault. The rules are those of in().
void visit_last_lines(const ChildStrand&, const char* callback,
                      const std::function<void(LogLevel, const std::string&)>&);

// Makes a call to `pid` exit with that reason, even if its caller has no alias.
void fail_any_call(ProcessContext&, const Term& from, const Term& pid, const Term& reason);
// Makes the call exit with {cpp_fault, Text}, in such a way that its caller does not repeat it.
void fail_faulting_call(ProcessContext&, const CodeFault&);

}  // namespace supervisorring
