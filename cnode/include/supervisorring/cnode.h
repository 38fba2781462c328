// CNode: an Erlang node in C++, a member of a supervisorring cluster, inside a program of yours.
//
//     int main() {
//       supervisorring::CNode node({.name = "cpp1@127.0.0.1", .join = {"dev1@127.0.0.1"}});
//       node.workers().add<Counter>("Elixir.Counter");
//       return node.run();
//     }
//
// Set everything up first, then call run(), which blocks until the node has ended. What may be
// called meanwhile, from any thread, stands below it. A program may hold several nodes, each with a
// thread for its run().
#pragma once

#include <chrono>
#include <cstdint>
#include <functional>
#include <future>
#include <memory>
#include <string>
#include <vector>

#include "supervisorring/exit_status.h"
#include "supervisorring/result.h"
#include "supervisorring/specs.h"
#include "supervisorring/term.h"
#include "supervisorring/worker.h"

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
  // That run workers; 0: one less than the machine has processors, at least one
  unsigned threads = 0;
  // How placement hashes atoms: as OTP 25 and below, or as 26 and above; 0: learnt from the cluster
  int otp = 0;
  // Join although this node cannot run what the cluster runs
  bool force = false;
  // How long a silent member of the ring file is waited for
  std::chrono::milliseconds join_timeout{5000};
  // What a partition does. keep-all: every side runs everything; quorum: a side without a
  // quorum of the voters runs nothing
  std::string partitions = "keep-all";
  // A node from which nothing comes for so long is given up; the same on every node (net_ticktime)
  std::chrono::seconds tick_time{60};
  // For a worker's save_state(); one that takes longer stays, and is tried again later
  std::chrono::milliseconds migrate_timeout{10000};
  // For handing workers over when this node leaves; what is left then ends with it
  std::chrono::milliseconds leave_timeout{30000};
  // 1 to 16: a node of weight 2 owns twice as many children as one of weight 1
  unsigned weight = 1;
  // So many members know an added child when start_child answers, or all that are up
  unsigned list_copies = 2;
  // They have it on their disks: it outlives a power cut of the whole cluster
  bool list_sync = false;
  // Names that are no members and were not used for so long are forgotten; 0: never
  std::chrono::seconds forget_names_after{30 * 24 * 3600};
  // Of one supervisor: children that start at once; the others wait their turn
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

class CNode {
 public:
  // Members as text, in the order of their names.
  struct RingChange {
    std::vector<std::string> old_up, new_up;
    std::vector<std::string> members;  // up or not
    bool settled = false;              // false: no child is started yet
  };

  explicit CNode(CNodeOptions options);
  ~CNode();
  CNode(const CNode&) = delete;
  CNode& operator=(const CNode&) = delete;

  // ---- before run() -------------------------------------------------------------------------
  // Which classes can be started as children here.
  WorkerRegistry& workers();
  // Adds those of a shared object (SUPERVISORRING_WORKERS); its path, or why not.
  Result<std::string> load_workers(const std::string& path);
  // A supervisor of the cluster. Every member defines it with the same children. Throws
  // std::invalid_argument, with OTP's own term for what is malformed.
  void define_supervisor(const Term& name, const SupervisorSpec& spec);
  // One that an Elixir or Erlang module defines: Module:init(Argument) at `node`, asked until it
  // answers. Where `node` is [], the members that run it tell how it is defined.
  void supervisor_from(const Term& name, const Term& module, const Term& node,
                       const Term& argument = {});
  // Hooks run on the node's thread: do little there.
  void on_ring_change(std::function<void(const RingChange&)>);
  // This member was removed from the ring (del_node). Without a hook the node leaves and run()
  // returns.
  void on_removed(std::function<void()>);
  // The node is registered with epmd and serves.
  void on_started(std::function<void()>);

  // Returns an ExitStatus; what is wrong is one line on standard error.
  int run();

  // ---- while it runs, any thread ------------------------------------------------------------
  // Hands the workers over, tells the others, ends. `forget`: leaves the ring for good and deletes
  // the ring file.
  void leave(bool forget = false);
  // Ends at once, as if killed, with exit status 0: the others find out by themselves.
  void stop();
  // Runs on the node's thread.
  void post(std::function<void()> work);

  // `to` is a pid, a registered name (an atom) or {Name, Node}.
  void send(const Term& to, const Term& message);
  void cast(const Term& to, const Term& request);
  // What answers: node.call(pid, atom("get")).get(). Every future becomes ready, also when the node
  // ends. Do not wait for one on the node's thread.
  std::future<Answer> call(const Term& to, const Term& request,
                           std::chrono::milliseconds timeout = std::chrono::seconds(5));

  // Children of any supervisor of the cluster, as :supervisorring has them. `value` is what the
  // function returns there: of find() the member that owns the child, of the others {ok, Pid}, ok
  // or {error, Reason}.
  std::future<Answer> find(const Term& supervisor, const Term& id);
  // As call() of its pid, wherever it runs: one that moves or starts is waited for.
  std::future<Answer> call_child(const Term& supervisor, const Term& id, const Term& request,
                                 std::chrono::milliseconds timeout = std::chrono::seconds(5));
  // `spec`: a WorkerSpec or any child spec as a term
  std::future<Answer> start_child(const Term& supervisor, const Term& spec);
  std::future<Answer> terminate_child(const Term& supervisor, const Term& id);
  std::future<Answer> restart_child(const Term& supervisor, const Term& id);
  std::future<Answer> delete_child(const Term& supervisor, const Term& id);

 protected:
  // For deprecated/cnode.h.
  void define_supervisor_by_terms(const Term& name, const Term& flags, std::vector<Term> specs);
  void call_and_continue(const Term& to, const Term& request, std::chrono::milliseconds timeout,
                         std::function<void(bool ok, const Term& value)> then);

 private:
  struct Impl;
  std::unique_ptr<Impl> impl_;
};

}  // namespace supervisorring

#include "supervisorring/deprecated/cnode.h"
