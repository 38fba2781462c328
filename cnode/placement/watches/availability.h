// Availability: why this member would not serve a call, and what an operator can do about it.
//
// Readiness, the status, the log and a caller's error all give this one text. There is one for each
// node. The peer process calls it.
#pragma once

#include <string>

#include "placement/membership/connected_nodes.h"
#include "placement/membership/view_driver.h"
#include "placement/watches/link_watch.h"

namespace supervisorring {

// Calls wait during a view change, so a shorter interruption is no outage.
inline constexpr Duration kOutageAfter = std::chrono::seconds(3);

class Availability final : public PeerTopic {
 public:
  Availability(const RingView& ring, const ViewDriver& views, const ConnectedNodes& connected,
               const Stores& stores, const LinkWatch& links)
      : ring_(ring), views_(views), connected_(connected), stores_(stores), links_(links) {}

  // Returns "" if calls are served.
  std::string why_not(Instant now) const;

  void tick(ProcessContext&) override;

 private:
  std::string why_not_joined() const;
  std::string why_no_quorum() const;
  std::string why_no_view(Instant now) const;
  std::string why_no_writes(Instant now) const;
  bool is_view_whole() const;

  const RingView& ring_;
  const ViewDriver& views_;
  const ConnectedNodes& connected_;
  const Stores& stores_;
  const LinkWatch& links_;
  std::optional<Instant> changing_since_;  // the view has not been active with all its members
  std::string cause_, logged_;
  Instant cause_since_;
};

}  // namespace supervisorring
