// supervisorring:exec/3,4,5 of a C++ node: has the owner of a child run an Erlang fun.
//
// exec(Sup, Id, Fun [, Timeout = 30000 [, Retries = 3]]) sends {onnode, Id, {Self, Ref}, Fun} to
// the child manager here, which passes it to the owner's. C++ nodes run no fun: for their own
// children they answer {error, {no_beam, Node}}. Each try waits for Timeout, in milliseconds or
// `infinity`. After the last one the caller gets the exit ring_unable_to_exec_fun.
#pragma once

#include "otp/node/node.h"
#include "placement/owners/supervisors.h"

namespace supervisorring {

inline constexpr std::int64_t kExecTimeoutMs = 30'000;
inline constexpr std::int64_t kExecRetries = 3;
inline constexpr std::int64_t kMaxExecTimeoutMs = 4'294'967'295;  // as in OTP's receive

void define_exec(Node&, const Supervisors&);

}  // namespace supervisorring
