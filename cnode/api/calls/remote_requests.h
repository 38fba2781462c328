// Requests to a supervisor that this node does not run, from a client or from a member.
//
// Each is a process that finds a host, and turns to another one when that fails. A failure is an
// exit with {Reason, _}. If no host has ever been found, the reason is `noproc`, or `no_member` if
// no node has answered at all.
#pragma once

#include <memory>

#include "api/calls/remote_supervisors.h"
#include "api/calls/server_request.h"
#include "otp/node/node.h"

namespace supervisorring {

struct RemoteRequest {
  RemoteSupervisors& remote;
  Term supervisor, id, message;
  CallSettings settings;
  // A client may start together with its cluster, so it waits for a supervisor that nobody runs.
  bool awaits_supervisor;
  RpcDone done;
  std::optional<RemoteSupervisors::Host> own_host = {};  // This node runs the supervisor after all.
};

std::unique_ptr<Process> make_remote_call(RemoteRequest);
std::unique_ptr<Process> make_remote_cast(RemoteRequest);
std::unique_ptr<Process> make_remote_removal(RemoteRequest);
std::unique_ptr<Process> make_remote_listing(RemoteRequest);
// `message` is a cursor of StateScan. The result is {[{Id, State, Version}], NextCursor | done}.
std::unique_ptr<Process> make_remote_states_page(RemoteRequest);
// Applies the function of `supervisorring` that `message` names to the supervisor and the id, at
// most once.
std::unique_ptr<Process> make_remote_apply(RemoteRequest);

}  // namespace supervisorring
