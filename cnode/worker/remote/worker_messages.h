// What a port program and its worker processes tell each other. The BEAM carries each message as
// bytes (otp/node/port_link.h). Both sides are the same program, so nothing is checked.
//
// The port program sends the events of PortLink for a proxy, and these:
//
//     {hello, Control} | {fault_record, Name} | {no_core} | {time, CorrectionUs, DoubtUs}
//     {read_lease, Until} | {turn_back_calls, Until} | RemoteStart
//     {stored, Proxy, Number, Result, AsCandidate}
//
// A worker process sends replies to the port program's calls, its log, and {worker_news, Port,
// News}:
//
//     News  = {child, Proxy, Event} | {cast_dropped, Supervisor, Id} | WorkerFigures
//     Event = {started, Result} | {store, Number, Request} | {supervisor, Message} | heavy
//           | {ended, Reason, CodeStillRuns} | released
//     Request = {checkpoint, Bytes} | {commit, Record, Edits} | {read_rows, Query} | claim_epoch
//
// erl/server/supervisorring_test_workers.erl stands in for the port program in a test. It also
// sends {test_clock, Ms}, and {check_import, Tag, Start, State} for the news {checked, Tag,
// Result}.
#pragma once

#include <vector>

#include "worker/child/native_process.h"

namespace supervisorring {

// The worker process resolves `mfa` itself, since only it has the class.
Term remote_start_term(const NativeStart&);
Result<NativeStart> remote_start_in(const Term&, const WorkerRegistry&);
const Term& proxy_in_remote_start(const Term&);

Term start_result_term(const NativeStartResult&);
NativeStartResult start_result_in(const Term&, const Term& pid);

// The names and options of the classes. The registry that comes back can make no object.
Term classes_term(const WorkerRegistry&);
WorkerRegistry classes_in(const Term&);

struct WorkerFigures {
  std::vector<StuckChild> stuck;  // in a callback, while they live
  Durations calls;
  Instant no_calls_until = {};  // No call to a server is open, and new ones are turned back.

  // The processes of one machine share their steady clock.
  Term term() const;
  static WorkerFigures from(const Term&);
};

}  // namespace supervisorring
