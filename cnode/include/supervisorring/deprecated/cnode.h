// The names that release 0.1 had for nodes. guides/migrate/older-releases.md lists their
// replacements.
#pragma once

#include "supervisorring/cnode.h"

namespace supervisorring {

namespace deprecated {

struct cnode_options {
  std::string name;
  std::string cookie_file = {};
  std::vector<std::string> join = {};
  std::string data_dir = {};
  std::string listen = {};
  unsigned threads = 0;
  int otp = 0;
  bool force = false;
  std::chrono::milliseconds join_timeout{5000};
  bool quorum = false;
  std::chrono::seconds tick_time{60};
  std::chrono::milliseconds migrate_timeout{10000};
  std::chrono::milliseconds leave_timeout{30000};
  std::chrono::seconds forget_names_after{30 * 24 * 3600};
  unsigned max_concurrent_starts = 256;
  int top_restarts = 3;
  std::chrono::seconds top_period{5};
  bool published = false;
  std::uint16_t epmd_port = 0;
  std::string log_level = "info";
  bool handle_signals = true;
};

class cnode : public CNode {
 public:
  explicit cnode(cnode_options options)
      : CNode({.name = std::move(options.name),
               .cookie_file = std::move(options.cookie_file),
               .join = std::move(options.join),
               .data_dir = std::move(options.data_dir),
               .listen = std::move(options.listen),
               .threads = options.threads,
               .otp = options.otp,
               .force = options.force,
               .join_timeout = options.join_timeout,
               .partitions = options.quorum ? "quorum" : "keep-all",
               .tick_time = options.tick_time,
               .migrate_timeout = options.migrate_timeout,
               .leave_timeout = options.leave_timeout,
               .forget_names_after = options.forget_names_after,
               .max_concurrent_starts = options.max_concurrent_starts,
               .top_restarts = options.top_restarts,
               .top_period = options.top_period,
               .published = options.published,
               .epmd_port = options.epmd_port,
               .log_level = std::move(options.log_level),
               .handle_signals = options.handle_signals}) {}

  // What is malformed makes run() refuse.
  void define_supervisor(const Term& name, const Term& flags, std::vector<Term> specs) {
    define_supervisor_by_terms(name, flags, std::move(specs));
  }
  // `then` runs on the node's thread.
  void call(const Term& to, const Term& request, std::chrono::milliseconds timeout,
            std::function<void(bool ok, const Term& value)> then) {
    call_and_continue(to, request, timeout, std::move(then));
  }
};

}  // namespace deprecated

using cnode [[deprecated("use CNode")]] = deprecated::cnode;
using cnode_options [[deprecated("use CNodeOptions")]] = deprecated::cnode_options;
using ring_change [[deprecated("use CNode::RingChange")]] = CNode::RingChange;

}  // namespace supervisorring
