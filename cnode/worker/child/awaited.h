// Awaited: the timers, requests and monitors for which the object of a C++ child waits.
//
// The process may already have queued an event when the object cancels what it answers. So an event
// only reaches the object if it is still listed here. The strand numbers timers and requests.
#pragma once

#include <cstddef>
#include <cstdint>
#include <map>
#include <optional>
#include <set>
#include <utility>
#include <vector>

#include "supervisorring/gen_server.h"
#include "worker/child/child_events.h"

namespace supervisorring {

class Awaited {
 public:
  struct Timer {
    std::optional<Term> to;  // Without it, the message is for handle_info.
    Term message;
  };

  bool empty() const { return timers_.empty() && requests_.empty() && monitors_.empty(); }

  void add_request(RequestId id, GenServer::Continuation then) {
    requests_.emplace(id, std::move(then));
  }
  std::optional<GenServer::Continuation> take_request(RequestId);
  // Forgets this request and all later ones.
  void forget_requests(RequestId first = RequestId::none);
  std::size_t open_requests() const { return requests_.size(); }
  // Tells whether a suspended handler may be waiting for the event.
  bool is_answer(const ChildEvent&) const;
  // Tells whether the event is the success of a request that has been forgotten.
  bool is_stale(const ChildEvent&) const;

  void add_timer(RequestId id, Timer timer) { timers_.emplace(id, std::move(timer)); }
  std::optional<Timer> take_timer(RequestId);

  void add_monitor(const Term& reference);
  // Returns false unless the term is the reference of a live monitor.
  bool remove_monitor(const Term& reference);

  // Returns the timers, which the process has to cancel.
  std::vector<RequestId> drop_timers_and_monitors();

 private:
  std::map<RequestId, Timer> timers_;
  std::map<RequestId, GenServer::Continuation> requests_;
  std::set<std::vector<std::uint32_t>> monitors_;  // the words of their references
};

}  // namespace supervisorring
