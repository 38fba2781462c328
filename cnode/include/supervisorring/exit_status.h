// Exit statuses of a node's program: HaltNode::status, and what `ringnode` returns.
#pragma once

namespace supervisorring {

enum class ExitStatus : int {
  ok = 0,
  usage = 1,           // wrong flags or configuration, for example a node name without a host
  name_taken = 2,      // epmd knows a living node of that name
  no_epmd = 3,         // no epmd answered at start
  listen_failed = 4,   // the address or port cannot be listened on
  data_dir = 5,        // the data directory cannot be used, or a backup cannot be written
  join_refused = 6,    // this node cannot run the ring's children, or places them otherwise
  removed = 7,         // this member was removed from the ring (del_node)
  workers = 8,         // a shared object with workers cannot be loaded
  no_answer = 9,       // ringnode status, leave: the node does not answer, or refuses the cookie
  bad_input = 10,      // ringnode place: a line is no term; restore: a damaged file, or a conflict
  top_intensity = 11,  // supervisors ended here more often than --top-intensity allows
  // ringnode drain: refused as the ring is, or children still run there when the time is over
  not_drained = 12,
  not_ready = 13,  // ringnode ready: the node answers, and no load is to be sent to it
  handoff_failed =
      14,  // the node has left, and children or checkpoints were not taken over in time
};

constexpr int to_int(ExitStatus status) { return static_cast<int>(status); }

}  // namespace supervisorring
