// NodeProgram: one node with its supervisors and C++ children, from the start of a program to its
// end.
//
// Make it, prepare node() and composition(), then call run() once. cnode.cpp runs a node of its own
// in this way, port_program.cpp one beside a BEAM.
#pragma once

#include <chrono>
#include <cstdint>
#include <memory>

#include "api/rpc/composition.h"
#include "program/files/kept_ring.h"
#include "program/net/http_server.h"
#include "program/net/join_names.h"
#include "program/runtime/driver.h"
#include "program/runtime/resource_sampler.h"
#include "program/runtime/worker_probes.h"
#include "storage/libpq/postgres_connection.h"
#include "supervisorring/cnode.h"

namespace supervisorring {

std::uint64_t system_random();
// The BEAM and all its programs have the same node name. Pids and references must differ, also from
// those before a restart of the BEAM, since servers save references as the keys of calls.
std::uint32_t creation_beside(std::uint32_t of_beam);

inline KeptMaps kept_maps(const CNodeOptions& options) {
  if (is_postgres_url(options.store)) return KeptMaps::none;
  return options.store == "memory" ? KeptMaps::children : KeptMaps::both;
}

// Brings the texts among the options into their normal form (program/files/typed_values.h).
// A blank value becomes the default, and a wrong one is left for the checks. Paths and the schema
// stay as they are, since data may exist under their literal spelling.
void normalize_options(CNodeOptions&);
// No error repeats what may have a password.
std::optional<Error> check_store(const CNodeOptions&);

class NodeProgram {
 public:
  // Completes both configurations by what every program takes from its options and files.
  // REQUIRES: check_store() has passed them.
  NodeProgram(Driver& driver, const WorkerRegistry& workers, const CNodeOptions& options,
              KeptRing kept, NodeConfig node, CompositionConfig composition);

  Node& node() { return *node_; }
  Composition& composition() { return *composition_; }

  // Before run(): of `join`, what is to be looked up (--join dns:). Error: one of them is no name.
  Result<bool> look_up(const std::vector<std::string>& join);
  // Before run(): answers HTTP at that address, ADDRESS:PORT. Empty: does not.
  Result<bool> serve_http(const std::string& address);
  // The same, but after a failure it reports that and keeps trying.
  void serve_http_when_possible(const std::string& address);
  // Blocks until the node halts; returns its status. Children's code then has `grace` to return.
  // Where it does not, the whole program ends here: that code uses what would be destroyed.
  int run(DataDirectory& files, std::chrono::milliseconds grace);

 private:
  class HttpRetry;

  void on_node(ProcessWork);  // from any thread
  void start_files();
  DatabaseOptions connect_database(const CNodeOptions&, const KeptRing&);
  void from_database(postgres::Purpose, sql::Event);

  Driver& driver_;
  std::vector<std::string> warnings_;
  std::string http_error_;
  ThreadWorkerPool pool_;
  NativeRuntime runtime_;
  std::unique_ptr<MapFile> list_;
  std::unique_ptr<StateFile> states_;
  const bool syncs_;
  const Build build_;
  ResourceSampler sampler_;
  WorkerProbes probes_;
  std::unique_ptr<Composition> composition_;
  std::unique_ptr<Node> node_;  // goes early: its processes refer to the composition
  std::unique_ptr<HttpServer> http_;
  std::unique_ptr<JoinNames> names_;
  std::unique_ptr<sql::Connection> database_, database_scans_, database_backup_;
};

}  // namespace supervisorring
