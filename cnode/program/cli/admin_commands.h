// The commands of ringnode that ask a running node, through EiClient: status, ready, explain, plan,
// drain, undrain, leave and remove.
#pragma once

#include <chrono>
#include <iosfwd>
#include <string>
#include <vector>

#include "supervisorring/exit_status.h"

namespace supervisorring {

struct AdminOptions {
  std::string name;         // of the node
  std::string cookie_file;  // as `run` takes it
  std::string tls;          // so, too
  std::uint16_t epmd_port = 0;
  std::uint16_t node_port = 0;
  std::chrono::milliseconds timeout{5000};
};

enum class StatusForm : std::uint8_t { text, term, json };
ExitStatus print_status(const AdminOptions&, StatusForm, std::ostream& out, std::ostream& errors);
// Says whether load may be sent to the node.
ExitStatus ready(const AdminOptions&, std::ostream& out, std::ostream& errors);
// `supervisor` and `id` are Erlang terms as text.
ExitStatus explain(const AdminOptions&, const std::string& supervisor, const std::string& id,
                   bool as_term, std::ostream& out, std::ostream& errors);
// What would move if the members `without` left the ring and the members `with` joined it.
ExitStatus plan(const AdminOptions&, const std::vector<std::string>& without,
                const std::vector<std::string>& with, bool as_term, std::ostream& out,
                std::ostream& errors);
struct LeaveOptions {
  bool forget = false;
  // True: `timeout` counts; false: the time that the node was started with.
  bool limited = false;
  std::chrono::milliseconds timeout{30'000};  // for handing children over
  std::chrono::milliseconds wait{60'000};
};
// Waits until the node has ended, `wait` at most. Prints now and then how many children are left.
ExitStatus leave(const AdminOptions&, const LeaveOptions&, std::ostream& out, std::ostream& errors);
enum class Force : bool { no, yes };  // yes: also without a quorum
// Takes `member`, which is down and will not come back, out of the node's ring.
ExitStatus remove(const AdminOptions&, const std::string& member, Force, std::ostream& out,
                  std::ostream& errors);

struct DrainOptions {
  int rate = 0;                       // moves a second; 0: no limit
  std::chrono::milliseconds wait{0};  // until its last child is gone
};
ExitStatus drain(const AdminOptions&, const DrainOptions&, std::ostream& out, std::ostream& errors);
ExitStatus cordon(const AdminOptions&, std::ostream& out, std::ostream& errors);
// `command`: undrain or uncordon, which do the same.
ExitStatus undrain(const AdminOptions&, const std::string& command, std::ostream& out,
                   std::ostream& errors);

}  // namespace supervisorring
