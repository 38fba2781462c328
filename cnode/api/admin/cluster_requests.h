// supervisorring:cluster/1, by which operators' commands found a cluster and sort out a merge.
//
//   bootstrap                                   ok | already_founded
//   {has_departed, Node}                        whether that name has just been forgotten
//   {displaced, list | swap | drop, all | {Sup, Id}, Cursor}      see
//   storage/checkpoints/foreign_states.h
#pragma once

#include "otp/node/node.h"

namespace supervisorring {

class ForeignStates;
class NanoRing;
class ViewDriver;

// The references outlive the node's processes.
void define_cluster_requests(Node&, ViewDriver&, const NanoRing&, ForeignStates&);

}  // namespace supervisorring
