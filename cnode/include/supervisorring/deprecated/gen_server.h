// The names that release 0.1 had for workers. guides/migrate/older-releases.md lists their
// replacements.
#pragma once

#include "supervisorring/gen_server.h"

namespace supervisorring {

class WorkerRegistry;

namespace deprecated {

// It has the old name itself, which a derived class then finds without a namespace.
class gen_server : public GenServer {
 public:
  using Answer = supervisorring::Answer;

  virtual std::optional<Term> migrate() { return std::nullopt; }
  virtual void migrate(const Term& /*state*/) {}
  void conflict(const Term& state) override { migrate(state); }

 protected:
  const Term& node_name() const { return process().node_name(); }
  Term make_ref() { return process().make_ref(); }
  void send(const Term& to, Term message) { process().send(to, std::move(message)); }
  void cast(const Term& to, Term request) { process().cast(to, std::move(request)); }
  void call(const Term& to, Term request, detail::AnyDuration timeout, Continuation then) {
    process().call(to, std::move(request), timeout, std::move(then));
  }
  void erpc(const Term& node, std::string_view module, std::string_view function,
            std::vector<Term> arguments, detail::AnyDuration timeout, Continuation then) {
    process().erpc(node, module, function, std::move(arguments), timeout, std::move(then));
  }
  void find(const Term& supervisor, const Term& id, Continuation then) {
    process().find(supervisor, id, std::move(then));
  }
  void start_child(const Term& supervisor, const Term& spec, Continuation then) {
    process().start_child(supervisor, spec, std::move(then));
  }
  Timer send_after(detail::AnyDuration delay, Term message) {
    return process().send_after(delay, std::move(message));
  }
  Timer send_after(detail::AnyDuration delay, const Term& to, Term message) {
    return process().send_after(delay, to, std::move(message));
  }
  bool cancel_timer(Timer timer) { return process().cancel_timer(timer); }
  Term monitor(const Term& target) { return process().monitor(target); }
  void demonitor(const Term& reference) { process().demonitor(reference); }
  void link(const Term& pid) { process().link(pid); }
  void unlink(const Term& pid) { process().unlink(pid); }
  void trap_exit(bool trap) { process().trap_exit(trap); }
  void exit(const Term& pid, Term reason) { process().exit(pid, std::move(reason)); }
  void log(Severity severity, std::string text) { process().log(severity, std::move(text)); }

 private:
  std::optional<Term> save_state() final { return migrate(); }
  void load_state(const Term& state) final { migrate(state); }
};

}  // namespace deprecated

using gen_server [[deprecated("use GenServer")]] = deprecated::gen_server;
using worker_registry [[deprecated("use WorkerRegistry")]] = WorkerRegistry;

}  // namespace supervisorring
