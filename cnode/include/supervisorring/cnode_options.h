// CNodeOptions: the settings of a member, with their defaults. cnode.h includes this header.
#pragma once

#include <chrono>
#include <cstddef>
#include <cstdint>
#include <string>
#include <vector>

namespace supervisorring {

// As the flags of `ringnode run`, with the same defaults. Designated initializers fix their order.
// NOLINTNEXTLINE(clang-analyzer-optin.performance.Padding)
struct CNodeOptions {
  std::string name;  // name@host
  // Empty: the environment's RELEASE_COOKIE, else ~/.erlang.cookie
  std::string cookie_file = {};
  // Members of the cluster, tried until one answers; none: a ring of one, or the ring file's.
  // dns:NAME: all that are called as this one at the addresses of NAME
  std::vector<std::string> join = {};
  std::string data_dir = {};  // empty: data/<name> below the working directory
  // address[:port]; empty: the name's host where it is an address, loopback for localhost, else any
  std::string listen = {};
  // Of the nodes on other hosts only these may connect; none: all. NAME@HOST, HOST, NAME@, or an
  // address or network: 10.1.0.0/16
  std::vector<std::string> allow = {};
  // The same for those that may have this node leave, drain, undrain or remove members
  std::vector<std::string> operators = {};
  // The file of a BEAM's -ssl_dist_optfile, to speak TLS with other nodes (-proto_dist inet_tls);
  // empty: none
  std::string tls = {};
  // ADDRESS:PORT for health probes, metrics and status over HTTP; empty: none
  std::string http = {};
  // That run workers; 0: one for each core that the affinity mask and the CPU quota allow
  unsigned threads = 0;
  // How placement hashes atoms: as OTP 25 and below, or as 26 and above; 0: learnt from the cluster
  int otp = 0;
  // Join although this node cannot run what the cluster runs
  bool force = false;
  // How long a silent member of the ring file is waited for
  std::chrono::milliseconds join_timeout{5000};
  // What a partition does. keep-all: every side runs everything; quorum: a side without a
  // quorum of the voters runs nothing. Empty: as the ring has it, and keep-all in a new ring
  std::string partitions = {};
  // A node from which nothing comes for so long is given up; the same on every node (net_ticktime)
  std::chrono::seconds tick_time{60};
  // For a worker's save_state(); one that takes longer stays, and is tried again later
  std::chrono::milliseconds migrate_timeout{10000};
  // For handing workers over when this node leaves; what is left then ends with it. The default
  // leaves time for a slow migrate and a second attempt
  std::chrono::milliseconds leave_timeout{30000};
  // 1 to 16: a node of weight 2 owns twice as many children as one of weight 1
  unsigned weight = 1;
  // So many members know an added child when start_child answers, or all that are up. With two, the
  // loss of any one loses nothing
  unsigned list_copies = 2;
  // They have it on their disks: it outlives a power cut of the whole cluster
  bool list_sync = false;
  // Names that are no members and were not used for so long are forgotten; 0: never
  std::chrono::seconds forget_names_after{30 * 24 * 3600};
  // Of one supervisor: children that start at once; the others wait their turn, so that a failover
  // does not flood the worker threads
  unsigned max_concurrent_starts = 256;
  // A supervisor that has ended is started again. When it ends more than `top_restarts` times
  // within `top_period`, the node leaves and run() returns ExitStatus::top_intensity. Negative:
  // none is started again until other members run it again
  int top_restarts = 3;
  std::chrono::seconds top_period{5};
  // Appear in nodes(); otherwise the node is hidden
  bool published = false;
  std::uint16_t epmd_port = 0;  // 0: the environment's ERL_EPMD_PORT, else 4369
  // Where nodes listen that no epmd knows, as a BEAM's -erl_epmd_port says it. Then this one does
  // so, too, unless `listen` has a port, and needs no epmd; 0: none
  std::uint16_t node_port = 0;
  // debug, info, notice, warning or error; lines go to standard error
  std::string log_level = "info";
  // SIGTERM and SIGINT leave; a second one ends at once. SIGPIPE is ignored. For one node at most
  bool handle_signals = true;
  // Where checkpoints are kept: "embedded", on the disk of every member, "memory", or the URL of a
  // PostgreSQL database, "postgres://user:password@host/database"
  std::string store = "embedded";
  // Children and checkpoints are on disk when they are acknowledged. Under "quorum", checkpoints
  // are by default; see `no_sync`
  bool sync = false;
  // The schema of this cluster's tables in PostgreSQL
  std::string store_schema = "supervisorring";
  // A fatal signal in a worker's callback is reported, so that the worker can be quarantined,
  // before the previous handler gets it. Switch it off for a runtime that recovers from SIGSEGV, as
  // a JVM
  bool handle_faults = true;
  // The largest message from another node, in bytes, and the memory for all that are incomplete.
  // At least 64 MiB
  std::size_t max_message = std::size_t{1} << 30;
  // Under "quorum", the least number of voters. More than half of it found a cluster. 0: as the
  // other members say
  unsigned cluster_size = 0;
  // "manual": an empty node founds no cluster until `ringnode bootstrap` tells it to
  std::string bootstrap = "auto";
  // With PostgreSQL, the node is refused while a cluster with another name uses its schema
  std::string cluster_name = {};
  // Checkpoints are acknowledged from memory under "quorum" too, so a power cut can lose 100 ms
  bool no_sync = false;
};

}  // namespace supervisorring
