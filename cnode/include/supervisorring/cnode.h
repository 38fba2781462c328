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

#include "supervisorring/cnode_options.h"
#include "supervisorring/exit_status.h"
#include "supervisorring/result.h"
#include "supervisorring/specs.h"
#include "supervisorring/term.h"
#include "supervisorring/worker.h"

namespace supervisorring {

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
  // Takes the lines from `log_level` up, in place of standard error. It may run on any of the
  // node's threads, and must neither block nor throw.
  void on_log(std::function<void(GenServer::Severity, const std::string& text)>);

  // Returns an ExitStatus; what is wrong is one line of the log.
  int run();

  // ---- while it runs, any thread ------------------------------------------------------------
  // Hands the workers over, tells the others, ends. With `forget`, it leaves the ring for good. It
  // then deletes the ring file and both databases, children.db and states.db, once the remaining
  // members have that data on their disks.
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

 private:
  struct Impl;
  std::unique_ptr<Impl> impl_;
};

}  // namespace supervisorring
