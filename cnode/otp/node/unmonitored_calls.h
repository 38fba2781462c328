// Calls whose caller sets no monitor of its own, which saves two of three packets. Grammar:
// docs/internals/protocol.md.
//
// The caller's node has one monitor for all calls to a process. That cannot tell whether a request
// arrived before the exit. So this node answers `noproc` to one that did not, as it would have
// answered the caller's monitor. It keeps nothing about such calls.
//
// The child gets an ordinary `'$gen_call'`. When the caller's location cache reports its exit, the
// caller sets a monitor after all. If the `noproc` has not come before the answer to that, the
// request arrived in time, and the call exits with the child's reason. Legacy nodes do not answer
// whether they take such calls, so calls to them have their own monitors. So does a call to a node
// that has been quiet for 20 ms.
#pragma once

#include "supervisorring/term.h"

namespace supervisorring {

class Kernel;

// No process has this name, so nodes that lack such calls drop the question.
inline constexpr std::string_view kUnmonitoredCallsName = "supervisorring_unmonitored";

// Returns the '$gen_call' for the process `to` if `message` from `node` is such a call, and
// otherwise the message itself. Fails the call if that process is gone.
Term accept_unmonitored_call(Kernel&, const Term& node, const Term& to, Term&& message);

// Answers the question from `node` whether this node takes such calls, or encoded ones
// (worker/child/encoded_call.h).
void offer_unmonitored_calls(Kernel&, const Term& node, const Term& question);

}  // namespace supervisorring
