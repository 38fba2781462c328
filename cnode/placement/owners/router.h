// Router: takes a request for a child to the member that holds the child, for one supervisor.
//
// The child manager says where that is (placement/manager/route.h). A request that has to wait is
// asked about again after each of the manager's inputs. It is used on the node's thread only.
#pragma once

#include <deque>
#include <list>
#include <memory>

#include "cluster/gossip/ring_view.h"
#include "cluster/member/current_view.h"
#include "otp/node/process.h"
#include "otp/util/shared_function.h"
#include "placement/manager/route.h"

namespace supervisorring {

struct SupervisorState;

// This is below the time for which callers wait, so that no request runs after its caller gave up.
inline constexpr Duration kRouteTimeout = std::chrono::seconds(9);
inline constexpr Duration kLookupTimeout = std::chrono::milliseconds(4'500);

// RepeatableCalls: calls that fail with `noconnection` as soon as their member is declared down.
//
// The connection to a member that hangs stays open for a minute. The member may still serve such a
// call when it resumes, so this is only for requests that are safe to make twice.
class RepeatableCalls {
 public:
  // Works like ProcessContext::call(). `to` is a pid or {Name, Node}.
  void call(ProcessContext&, const Term& to, const Term& request, Duration timeout,
            CallContinuation then);
  // Returns the continuation for a request of any other kind to that node.
  CallContinuation guard(ProcessContext&, const Term& node, CallContinuation then);
  // Fails the calls to members that are neither up nor in the view.
  void fail_unless_member(ProcessContext&, const RingView&, const View&);

 private:
  struct Call {
    Term caller, node;
    CallContinuation then;  // It is empty once it has run.
  };
  const std::shared_ptr<std::list<Call>> open_ = std::make_shared<std::list<Call>>();
};

class Router {
 public:
  // A request as it travels between members: {routed, Hops, Request}.
  struct Routed {
    Term request;
    std::int64_t hops = 0;
  };
  static Routed unwrap(const Term& request);

  // Gets Kind::wait only if the time is over.
  using Then = SharedFunction<void(ProcessContext&, const Route&)>;

  explicit Router(SupervisorState& sup);

  // `then` runs in the calling process, at once or later.
  void route(ProcessContext&, const Term& id, Need, Then then);
  // The same for a request that another member can serve. On its first hop, it goes to the proxy
  // rather than wait.
  void route(ProcessContext&, const Routed&, const Term& id, Need, Then then);
  // Calls the process `name` on that member. `then` gets its answer.
  void forward(ProcessContext&, const RingView&, const CurrentView&, const Term& name,
               const Term& node, const Routed&, CallContinuation then);

  // For the child manager's process.
  // A member that copies the store may have no view for minutes, so it names one that has, or [].
  void set_proxy(Term node) { proxy_ = std::move(node); }
  // A child does not start while this function says that its state is on its way.
  using AwaitsState = SharedFunction<bool(const Term& id, Instant)>;
  void set_awaits_state(AwaitsState awaits) { awaits_state_ = std::move(awaits); }
  void retry(ProcessContext&);
  std::size_t waiting() const { return waiting_.size(); }
  bool has_waiting() const { return !waiting_.empty(); }
  // Counts the requests that wait here, or for another member's answer.
  std::size_t open() const { return waiting_.size() + *forwarded_; }
  void forget_callers() { waiting_.clear(); }

 private:
  struct Waiting {
    Term asker, id;
    Need need;
    Instant until;
    Then then;
    bool may_go_to_proxy = false;
  };

  Route route_now(const Waiting&, Instant now) const;
  void decide(ProcessContext&, Waiting);

  SupervisorState& sup_;
  Term proxy_;
  AwaitsState awaits_state_;
  std::deque<Waiting> waiting_;
  const std::shared_ptr<std::size_t> forwarded_ = std::make_shared<std::size_t>(0);
};

}  // namespace supervisorring
