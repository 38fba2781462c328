// The commands of ringnode that inspect a running node or change its membership: status, ready,
// explain, plan, drain, cordon, undrain, bootstrap, leave and remove.
#pragma once

#include <chrono>
#include <string>
#include <vector>

#include "program/cli/admin_client.h"

namespace supervisorring {

enum class StatusForm : std::uint8_t { text, term, json };
void print_status(const AdminOptions&, StatusForm);
// Says whether load may be sent to the node.
ExitStatus ready(const AdminOptions&);
// `supervisor` and `id` are Erlang terms as text.
void explain(const AdminOptions&, const std::string& supervisor, const std::string& id,
             bool as_term);
// What would move if the members `without` left the ring and the members `with` joined it.
void plan(const AdminOptions&, const std::vector<std::string>& without,
          const std::vector<std::string>& with, bool as_term);
void bootstrap(const AdminOptions&);
struct LeaveOptions {
  AdminOptions node;
  bool forget = false;
  // True: `timeout` counts; false: the time that the node was started with.
  bool limited = false;
  std::chrono::milliseconds timeout{30'000};  // for handing children over
  std::chrono::milliseconds wait{60'000};
};
// Waits until the node has ended, `wait` at most. Prints now and then how many children are left.
void leave(const LeaveOptions&);
enum class Force : bool { no, yes };  // yes: also without a quorum
// Takes `member`, which is down and will not come back, out of the node's ring.
void remove(const AdminOptions&, const std::string& member, Force);

struct DrainOptions {
  AdminOptions node;
  int rate = 0;                       // moves a second; 0: no limit
  std::chrono::milliseconds wait{0};  // until its last child is gone
};
void drain(const DrainOptions&);
void cordon(const AdminOptions&);
// `command`: undrain or uncordon, which do the same.
void undrain(const AdminOptions&, const std::string& command);

}  // namespace supervisorring
