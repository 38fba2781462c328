// ServerRunner: runs the object of a C++ server on demand, on its strand.
//
// Unlike another child, a server outlives its object: after a crash or a deletion it gets a new
// one, and keeps its process and its queue. The ServerLayer records what each callback has done.
#pragma once

#include <functional>
#include <list>
#include <optional>
#include <string>
#include <vector>

#include "worker/child/child_events.h"
#include "worker/child/native_process.h"
#include "worker/server/server_layer.h"

namespace supervisorring {

// Names the server in the log.
std::string server_name(const SupervisedChild&);

class ServerRunner {
 public:
  explicit ServerRunner(ChildStrand& strand) : strand_(strand) {}

  // It is null until the first init() has returned.
  ServerLayer* layer() { return layer_ ? &*layer_ : nullptr; }
  void first_init_done();

  // ---- These call the object, and throw what it throws. REQUIRES: layer() ----
  void activate(const std::optional<Term>& record);
  void finish_setup();
  void serve(const GenServer::From&, const Term& request, WallMs deadline);
  void save_now(RequestId);

  // ---- REQUIRES: layer() ----
  // Takes any message but a call. Returns false if it is not for the object.
  bool begin_message(const Term& message);
  // Call it after each event, while the child runs.
  void finish_job();
  void recover(const Term& reason);
  void discard_object(const Term& reason);
  void run_effects(std::uint64_t count);
  server_report::Contents prepare_handoff();
  // A passivation would end nothing that the object has begun.
  bool is_idle() const;

  // ---- for the object's code ----
  void note_handler(bool only_reads, bool is_coroutine);
  bool may_post() const { return layer_ ? layer_->may_post() : !has_ended_; }
  // Returns false if the backlog is full. REQUIRES of both: may_post()
  bool post(const Term& operation);
  void after_save(std::function<void()> effect);

  // ---- the end of the child, before and after terminate() ----
  void close();
  void log_end(const Term& reason, bool is_starting);

 private:
  void replace_object(const Term& reason);
  void report();
  void report_suspension();
  void log_crash(const Term& reason, const Term& message);
  void log_lost_requests();

  ChildStrand& strand_;
  std::optional<ServerLayer> layer_;
  // The first init() has left these for the layer.
  std::vector<Term> first_posts_;
  std::list<AfterSave> first_effects_;
  bool has_ended_ = false;
};

}  // namespace supervisorring
