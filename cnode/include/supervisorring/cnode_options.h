// CNodeOptions: the settings of a member, with their defaults. cnode.h includes this header.
//
//     const CNodeOptions kOptions{.name = "cpp1@10.0.0.6", .join = {"app@10.0.0.4"},
//                                 .data_dir = "/var/lib/my_node"};
//
// The fields are the flags of `ringnode run`, with the same defaults. CNode::run() logs a wrong
// value, and returns ExitStatus::usage.
#pragma once

#include <chrono>
#include <cstddef>
#include <cstdint>
#include <string>
#include <vector>

namespace supervisorring {

// Add a new field at the end, because designated initializers depend on the order.
// NOLINTNEXTLINE(clang-analyzer-optin.performance.Padding)
struct CNodeOptions {
  // The node's name, as name@host. It is required.
  std::string name;
  // The file with the cookie. By default, the node takes RELEASE_COOKIE from the environment, and
  // then ~/.erlang.cookie.
  std::string cookie_file = {};
  // The members to join, which are tried until one answers. "dns:NAME" stands for the nodes with
  // this node's name at all addresses of NAME. Without any, the node joins the members in its ring
  // file, or founds a ring of one.
  std::vector<std::string> join = {};
  // The directory for the node's files, by default data/NAME@HOST below the working directory.
  std::string data_dir = {};
  // Where the node listens for other nodes, as ADDRESS[:PORT]. The default is the host of its name
  // if that is an address, loopback for localhost, and otherwise all addresses.
  std::string listen = {};
  // Which nodes on other hosts may connect, by default all. An entry is NAME@HOST, HOST, NAME@, an
  // address, or a network such as 10.1.0.0/16.
  std::vector<std::string> allow = {};
  // Which of those nodes may request leave, drain, undrain and remove, in the form of `allow`.
  std::vector<std::string> operators = {};
  // Enables TLS between nodes. It names a file like the -ssl_dist_optfile of a BEAM that runs with
  // -proto_dist inet_tls.
  std::string tls = {};
  // Where the node serves health checks, metrics and its status, as ADDRESS:PORT. By default, it
  // serves no HTTP.
  std::string http = {};
  // How many threads run workers. With 0, there is one for each core that the affinity mask and the
  // CPU quota allow.
  unsigned threads = 0;
  // The OTP release whose hash of atoms is used for placement. It changed between 25 and 26. With
  // 0, the node learns it from the cluster.
  int otp = 0;
  // Joins even if this node cannot run every supervisor of the cluster.
  bool force = false;
  // How long the node waits for a member of its ring file that does not answer.
  std::chrono::milliseconds join_timeout{5000};
  // What happens in a network partition. With "keep-all", each side runs all children. With
  // "quorum", a side without a majority of the voters runs none. By default, both sides go on until
  // the ring is founded, which saving a state needs, and then only a majority does.
  std::string partitions = {};
  // How long a node may be silent before its connection is closed. It is Erlang's net_ticktime, and
  // must be the same on all nodes.
  std::chrono::seconds tick_time{60};
  // How long a handoff waits for a worker's open calls, and again for its state. A worker whose
  // save_state() takes longer stays here, and the handoff is retried later.
  std::chrono::milliseconds migrate_timeout{10000};
  // How long a graceful stop may take for its handoffs. Workers that have not moved by then
  // terminate with the node. The default leaves time for a slow migrate and a second attempt.
  std::chrono::milliseconds leave_timeout{30000};
  // The node's share of the children, from 1 to 16. A node of weight 2 owns twice as many as one of
  // weight 1.
  unsigned weight = 1;
  // How many members must store a new child's spec before start_child returns. If fewer are up, all
  // of them must. With two, the loss of any one member loses no spec.
  unsigned list_copies = 2;
  // How long the ring remembers the unused name of a former member. With 0, it never forgets one.
  std::chrono::seconds forget_names_after{30 * 24 * 3600};
  // How many children of one supervisor may be starting at once. The others wait, so that a
  // failover does not flood the worker threads.
  unsigned max_concurrent_starts = 256;
  // A supervisor that terminates is restarted. If that happens more than `top_restarts` times
  // within `top_period`, the node leaves and run() returns ExitStatus::top_intensity. With a
  // negative number, a supervisor is not restarted until other members run it again.
  int top_restarts = 3;
  std::chrono::seconds top_period{5};
  // Shows the node in nodes(). Otherwise it is a hidden node.
  bool published = false;
  // The port of epmd. With 0, the node takes ERL_EPMD_PORT from the environment, and then 4369.
  std::uint16_t epmd_port = 0;
  // The port of all nodes in a cluster without epmd, like a BEAM's -erl_epmd_port. This node
  // listens on it too, unless `listen` has a port. With 0, the node uses epmd.
  std::uint16_t node_port = 0;
  // The lowest level that is logged: "debug", "info", "notice", "warning" or "error". The log goes
  // to standard error, or to CNode::on_log().
  std::string log_level = "info";
  // Stops the node gracefully on SIGTERM or SIGINT, and at once on a second signal. It also ignores
  // SIGPIPE. At most one node of a program may set this.
  bool handle_signals = true;
  // Where checkpoints are kept: "embedded" for the disk of every member, "memory", or the URL of a
  // PostgreSQL database, such as "postgres://user:password@host/database".
  std::string store = "embedded";
  // Children and checkpoints wait for the disks of `list_copies` members, even where a majority of
  // the voters is less than that, or there are none.
  bool sync = false;
  // The schema of this cluster's tables in PostgreSQL.
  std::string store_schema = "supervisorring";
  // Reports a fatal signal in a worker's callback before the previous signal handler gets it, so
  // that the worker can be quarantined. Start a runtime that recovers from SIGSEGV, such as a JVM,
  // after you have made the node, or switch this off.
  bool handle_faults = true;
  // The largest message from another node in bytes, which is at least 64 MiB. It also limits the
  // memory for all incomplete messages together.
  std::size_t max_message = std::size_t{1} << 30;
  // The least number of voters. A majority of this number can found a cluster. With 0, the node
  // takes the value of the other members, or the voters follow graceful stops down to one.
  unsigned cluster_size = 0;
  // With "auto", empty nodes found a cluster by themselves. With "manual", they wait for `ringnode
  // bootstrap`. By default, only a node with a loopback name founds one by itself.
  std::string bootstrap = {};
  // With PostgreSQL, the node is refused while a cluster with another name uses its schema.
  std::string cluster_name = {};
  // Acknowledges children and checkpoints from memory, so a crash of all members can lose the last
  // 100 ms.
  bool no_sync = false;
};

}  // namespace supervisorring
