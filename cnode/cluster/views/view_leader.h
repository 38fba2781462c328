// ViewLeader: the part of the agreement on views (views.h) that only the first candidate plays.
//
//   idle -> proposing -> idle             all have promised, and the view is sent to them
//   proposing -> refused -> proposing     these members may not form a view, until the members
//                                         or the facts change
//
// It also decides when the voters change. Its messages go into the effects of its Views.
#pragma once

#include <optional>
#include <vector>

#include "cluster/views/autopilot.h"
#include "cluster/views/cluster_identity.h"
#include "cluster/views/confirmations.h"
#include "cluster/views/surroundings.h"

namespace supervisorring {

// Tells whether there is a view, and it has exactly these members.
bool has_members(const View*, const NodeSet&);
// A disk that is down must not stop a ring without voters.
inline bool may_skip_disk(const views::Surroundings& around, const ClusterIdentity& identity) {
  return around.disks.is_down && !identity.uses_voters();
}

class ViewLeader {
 public:
  // What the member knows whose part this is.
  struct Member {
    const views::Surroundings& around;
    const NodeSet& candidates;
    const View* view;
    ViewNumber last;  // It may have no view, and still know the number of its last one.
    ViewNumber promised;
    bool has_news;  // Something has changed since its last promise.
  };
  // The member itself has to promise this, and then to install the view if there is one.
  struct Outcome {
    ViewNumber number;
    NodeSet members;
    Result<View> view;
    ViewScope scope = kAllSupervisors;
  };

  // The references outlive this object.
  ViewLeader(Term self, ClusterIdentity& identity, std::vector<views::Effect>& effects)
      : self_(std::move(self)), identity_(identity), effects_(effects) {}

  // Every member keeps track of the numbers, since it may have to lead.
  void hear_of(ViewNumber number) { highest_ = std::max(highest_, number); }
  // Returns the number above which the next view has to be.
  ViewNumber floor(Epoch highest) const { return std::max(highest_, view_of(highest)); }

  void handle_renew(const Term& node, ViewNumber above, const Member&);
  void handle_promise(const Term& node, ViewNumber, Promise, OnDisk, const View* current);
  // The node has caught up in the current view, and has that on its disk.
  void handle_synced(const Term& node) { synced_.insert(node); }
  void view_installed() { synced_.clear(); }
  // The old connection may have lost any message of this round.
  void reconnected(const Term& node);
  void resign() { proposal_.reset(); }
  void repeat_prepare(ViewNumber last);

  // Asks for a view if the voters are to change. REQUIRES: the member's view is active.
  void change_voters(const Member&);
  // Begins a proposal, unless none is needed or the one that is under way will do.
  void propose(const Member&);
  bool is_proposing() const { return proposal_.has_value(); }
  // Returns the proposal's members if only this one's promise is missing, and null otherwise.
  const NodeSet* awaits_own_promise() const;
  // Returns nullopt while too few disks have the number. REQUIRES: awaits_own_promise()
  std::optional<Outcome> conclude(const Member&, Promise own, ViewScope own_changes);

 private:
  struct Proposal {
    ViewNumber number;
    NodeSet members;
    Promises promises = {};
    bool is_refused = false;  // Only other members or facts can help.
    NodeSet reserved = {};    // The disks of these members have the number.
    bool awaits_disks = false;
  };

  void send_prepare(const Term& node, ViewNumber last);
  void start_over();
  ViewRules rules_for(const Member&) const;
  ViewScope scope_of(const View* current, ViewScope own_changes) const;
  Outcome refuse(const std::string& why);
  Outcome install(NextView, const Member&, ViewScope own_changes);

  const Term self_;
  ClusterIdentity& identity_;
  std::vector<views::Effect>& effects_;

  ViewNumber highest_ = ViewNumber::none;  // of all numbers that this member has heard of
  std::optional<Proposal> proposal_;
  bool is_renewal_asked_ = false;
  NodeSet synced_;                 // in the current view
  Intentions intentions_;          // of its members
  std::int64_t founded_ring_ = 0;  // This leader has founded it.
};

}  // namespace supervisorring
