// supervisorring:cluster/1, by which operators' commands found a cluster and sort out a merge.
//
//   bootstrap                                   ok | already_founded | {error, Text}
//   {has_departed, Node}                        whether that name has just been forgotten
//   {displaced, list | swap | drop, all | {Sup, Id}, Cursor}      see
//   storage/checkpoints/foreign_states.h
//
// A client stays with the cluster that it has used, by supervisorring:stay_in_cluster(Token). The
// token is `none`, or what it has got last. The answer is {ok, Token} or `other_cluster`. A token
// has one entry for each application, which it tells by the names of the ring's supervisors.
#pragma once

#include "otp/node/node.h"

namespace supervisorring {

class ForeignStates;
class NanoRing;
class ViewDriver;
struct Peers;
struct Supervisors;

// The references outlive the node's processes.
void define_cluster_requests(Node&, ViewDriver&, const Peers&, const Supervisors&, const NanoRing&,
                             ForeignStates&);

}  // namespace supervisorring
