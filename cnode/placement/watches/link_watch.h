// LinkWatch: connects Links (cluster/views/links.h) to the other members and to the gossip.
//
// It works under `quorum`, and only if all members take part, since one that still counted an
// excluded member as up would agree to no view.
#pragma once

#include <string>

#include "cluster/views/links.h"
#include "placement/membership/view_driver.h"

namespace supervisorring {

class LinkWatch final : public PeerTopic {
 public:
  LinkWatch(const MemberSettings& settings, Peers& peers, const ViewDriver& views,
            const Stores& stores)
      : settings_(settings), peers_(peers), views_(views), stores_(stores) {}

  // Names the broken links and the remedy, or returns "" if nobody is left out.
  const std::string& note() const { return note_; }

  std::optional<Term::Pair> entry() const override;
  Result<bool> on_hello(ProcessContext&, const Term& node, const Term& entries) override;
  std::optional<Result<bool>> handle(ProcessContext&, const Term& node, const Term& body) override;
  void gone(ProcessContext& /*context*/, const Term& node) override { unable_.erase(node); }
  void ring_changed(ProcessContext&) override;
  void tick(ProcessContext&) override;

 private:
  bool do_all_take_part() const;
  void reconnect(ProcessContext&);
  Fitness fitness(Instant now) const;
  void publish(ProcessContext&);

  const MemberSettings& settings_;
  Peers& peers_;
  const ViewDriver& views_;
  const Stores& stores_;
  Links links_{peers_.ring.self()};
  NodeSet unable_;   // These connected nodes have the policy keep_all.
  NodeSet greeted_;  // These have said hello since the last tick, and may be gone again.
  Exclusion published_;
  bool is_hidden_ = false;
  std::string note_;
};

}  // namespace supervisorring
