// What users and operators see of the children that cannot start.
//
// Such a child is in backoff in the supervisor's table (otp/supervisor/crash_loops.h), is being
// tried again by the child manager, or is quarantined (child_faults.h). Only its owner knows of the
// first two.
//
// By default, calls wait for a child that the child manager tries again. terminate_child stops the
// attempts until the membership changes.
//
// restart_child, terminate_child and delete_child also work on dynamic and quarantined children
// while no member that can own them is up. delete_child then has to follow a terminate_child on the
// same node.
#pragma once

#include "cluster/member/host.h"
#include "placement/membership/view_driver.h"
#include "placement/owners/child_faults.h"
#include "placement/owners/supervisors.h"

namespace supervisorring {

// Returns `none`, or
//
//   #{id, reason => term(), text => binary(), next_attempt_ms => integer() | none,
//     state => retrying | backoff | quarantined}
//
// A call waits for a child that is `retrying`, and exits at once in the other states.
Term failure_of(const ChildFaults&, const SupervisorState&, const Term& id, Instant now);

struct Failures {
  std::size_t restarting = 0, quarantined = 0;
  std::vector<Term> listed;  // as failure_of() gives them, the quarantined ones first
};
Failures failures_of(const ChildFaults&, const SupervisorState&, std::size_t most_listed,
                     Instant now);

// Returns one line for a result of failure_of().
std::string describe_failure(const Term& failure);

// Tells the host that the child has failed, and is tried again after `delay` unless quarantined.
void report_failure(Host&, const ChildFaults&, const ChildKey&, const Term& reason, Duration delay);

// These add the children whose start the manager tries again to the local supervisor's answers.
Term which_children_here(const SupervisorState&);
// This is supervisor:which_child/2 of OTP 28.
Term which_child_here(const SupervisorState&, const Term& id);
Term count_children_here(const SupervisorState&);

// Carries out terminate_child, restart_child or delete_child for a child that no member can own.
// False: it is another request or another child, and `then` is not called.
bool change_without_owner(ProcessContext&, OwnerResolver&, const ViewDriver&, ChildFaults&, Store&,
                          SupervisorState&, const Term& request, const TermAnswer& then);

// Returns the children that have no owner and are in none of the members' `lists`.
std::vector<Term> children_without_owner(OwnerResolver&, const ViewDriver&, SupervisorState&,
                                         const std::vector<Term>& lists);

}  // namespace supervisorring
