// Node: one Erlang node without its sockets, clock, files and threads.
//
// Define functions and what runs at_start(), then call start(). From then on it is fed inputs with
// the time, and answers with take_effects() (effect.h) and next_timeout(). The driver (io/) and the
// simulator (test/sim) run it in this way, on one thread at a time.
#pragma once

#include <cstdint>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "otp/dist/limits.h"
#include "otp/node/effect.h"
#include "otp/node/kept_files.h"
#include "otp/node/node_list.h"
#include "otp/node/process.h"
#include "otp/node/recent_log.h"
#include "otp/util/shared_function.h"
#include "supervisorring/result.h"
#include "supervisorring/time.h"

namespace supervisorring {

class WorkerPool;  // worker_pool.h: where native children run

struct NodeConfig {
  std::string name;  // "cpp1@127.0.0.1": name and host
  std::string cookie;
  std::uint16_t listen_port = 0;  // what the driver listens on
  std::string epmd_host = "127.0.0.1";
  std::uint16_t epmd_port = 4369;                        // 0: no epmd
  std::map<std::string, std::uint16_t> static_ports;     // by node name; looked at before any epmd
  NodeList allow;                                        // may connect; empty: all
  NodeList operators;                                    // see Callers; empty: all
  std::uint16_t node_port = 0;                           // of nodes that no epmd knows; 0: none
  bool published = false;                                // true: appears in nodes(); false: hidden
  std::uint32_t creation = 1;                            // used until epmd gives one
  Duration tick_time = std::chrono::seconds(60);         // net_ticktime: of a silent peer
  Duration handshake_timeout = std::chrono::seconds(7);  // net_setuptime
  std::size_t handshake_header = 2;                      // bytes; see Handshake
  std::size_t max_message = kDefaultMaxMessage;          // bytes; see MessageBudget
  std::uint64_t seed = 1;                                // of every random choice but these:
  // Challenges, which nobody may foresee: whoever could would ask another node for the answer
  // first. Empty: as the others, for tests.
  SharedFunction<std::uint64_t()> secret_random = {};
  // Set: it lives beside a BEAM that is connected to these nodes, and uses no cookie, port or epmd.
  std::optional<std::vector<Term>> beam_connected;
  LogLevel port_log_level = LogLevel::info;  // beside a BEAM: lines below it are not sent
  // It is set in a worker process. The other pids and references of this name are the port
  // program's.
  std::optional<std::uint32_t> beam_creation;
};

// A function that other nodes can call. It calls `done` once, at any time while the node lives.
struct RpcError {
  Term kind;
  Term reason;
};  // kind: error | exit | throw
using RpcDone = SharedFunction<void(std::variant<Term, RpcError>)>;
using RpcFunction =
    SharedFunction<void(ProcessContext&, std::vector<Term> arguments, RpcDone done)>;
// Who may call it. Everybody else is answered {error, Why}, with a text.
enum class Callers : bool { all, operators };

// With another node, in bytes since it is connected.
struct Traffic {
  Term node;
  std::uint64_t received = 0, sent = 0;
  std::size_t waiting = 0;  // of those sent, for the other side to take them
};

class Node {
 public:
  // `workers`: null where no C++ children run; not owned
  Node(NodeConfig config, WorkerPool* workers);
  ~Node();

  // ---- setting up, before start() --------------------------------------------------------------
  // REQUIRES: Module:Function/Arity is not yet defined.
  void define_function(std::string module, std::string function, std::size_t arity, RpcFunction,
                       Callers = Callers::all);
  // What spawns the program's processes; run in the order of addition.
  void at_start(SharedFunction<void(ProcessContext&)>);

  // ---- inputs -----------------------------------------------------------------------------------
  void start(Time);
  // `peer_address`: HOST:PORT; see kThisHost
  void connection_accepted(ConnectionId, const std::string& peer_address, Time);
  void connection_opened(ConnectionId, const std::string& peer_address, Time);
  void connection_failed(ConnectionId, const Error&, Time);
  void bytes_received(ConnectionId, BytesView, Time);
  void bytes_written(ConnectionId, std::size_t count, Time);  // of what SendBytes handed over
  void connection_closed(ConnectionId, const std::string& why, Time);  // by the peer or by a fault
  void file_written(const std::string& name, Time);                    // a PersistFile
  void file_failed(const std::string& name, const Error&, Time);
  void data_directory_changed(Time);    // what was written before is not there
  void workers_ready(Time);             // C++ children have results
  void timeout(Time);                   // next_timeout() has come
  void port_received(BytesView, Time);  // from the BEAM beside this program, in any pieces
  // Runs `what` in a process of the node's own: for the program around it.
  void run(SharedFunction<void(ProcessContext&)> what, Time);

  void log(LogLevel, const std::string&);
  const RpcFunction* function(const Term& module, const Term& name,
                              std::size_t arity) const;  // or null

  // ---- beside a BEAM (port_link.h) -------------------------------------------------------------
  // Before start(): who gets the BEAM's inputs that are not for the node itself.
  void on_port_input(SharedFunction<void(ProcessContext&, const Term& input)>);
  void order(const Term&);
  // These give an input to another program of the same BEAM. `port` owns that program's port.
  void tell_worker_process(const Term& port, const Term& input);
  void tell_port_program(const Term& input);
  // A process that is registered as `name` from here on has the pid of this process of the BEAM.
  void stand_in(const Term& name, const Term& pid);

  // ---- outputs ----------------------------------------------------------------------------------
  Effects take_effects();
  std::optional<Instant> next_timeout() const;

  // ---- looking ----------------------------------------------------------------------------------
  const Term& name() const;
  bool registered_with_epmd() const;
  bool needs_epmd() const;  // else others find it by its port alone (NodeConfig::node_port)
  std::vector<Term> connected_nodes() const;
  std::vector<Traffic> traffic() const;  // none beside a BEAM, which has them
  std::vector<UnwrittenFile> unwritten_files() const;
  const std::deque<LoggedLine>& recent_log() const;  // the newest first
  std::size_t process_count() const;

 private:
  struct Impl;
  std::unique_ptr<Impl> impl_;
};

}  // namespace supervisorring
