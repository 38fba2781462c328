// JoinNames: looks up members of the ring by the name of their hosts (--join dns:NAME), and goes on
// looking.
//
// An address of the host is a member: ring@10.0.0.5. A name server can take a minute to answer. So
// a thread of its own asks, and nobody waits for that thread, not even the end of the program.
#pragma once

#include <chrono>
#include <functional>
#include <memory>
#include <string>
#include <vector>

#include "otp/node/effect.h"
#include "program/net/node_name.h"

namespace supervisorring {

// Between an answer and the next question.
inline constexpr std::chrono::seconds kLookUpPause{2};

bool is_join_name(const std::string& join);
// dns:NAME, or dns:OTHER@NAME for members that are called OTHER before the @. The host in the
// result stands for all of them. Error: the members' addresses cannot be what `self` has behind its
// @.
Result<NodeName> parse_join_name(const std::string& join, const NodeName& self);

class JoinNames {
 public:
  // On that thread, when an answer has changed: a line about it, and the members by all names. A
  // name that cannot be looked up keeps its members.
  using Changed =
      std::function<void(LogLevel, const std::string& line, const std::vector<std::string>&)>;

  // `self`: its address says whether the others' are IPv4 or IPv6.
  JoinNames(std::vector<NodeName> names, const NodeName& self, Changed changed);
  ~JoinNames();  // `changed` is not called any more

 private:
  struct Watch;
  std::shared_ptr<Watch> watch_;
};

}  // namespace supervisorring
