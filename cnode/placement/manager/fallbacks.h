// Fallbacks: the children of one supervisor that run on another member than their owner, because
// the owner cannot take them.
//
// A C node *declines* a child if it has no class for it, or if the child keeps crashing there. It
// stays the owner, so the members need not agree on anything. The child's holder keeps it, and a
// child that nobody holds starts on a BEAM (supervision/supervisor/delegation.h). The holder
// declares it like any other, so that the owner routes its requests.
//
// Invariants:
//   - A holder offers a declined child again only when its owner has changed or reconnected.
//   - A holder that has to give its children up hands such a child to a BEAM member, and so one
//     whose handoff to the owner has failed.
#pragma once

#include <cstdint>
#include <map>
#include <ranges>
#include <string>
#include <utility>
#include <vector>

#include "cluster/views/view.h"
#include "otp/supervisor/child_spec.h"
#include "otp/util/ordered_table.h"
#include "otp/util/shared_function.h"

namespace supervisorring {

class Fallbacks {
 public:
  // ---- as the owner -----------------------------------------------------------------------------
  // By default this member can run every child.
  void set_has_class(SharedFunction<bool(const ChildSpec&)> has) { has_class_ = std::move(has); }
  bool may_decline() const { return has_class_ != nullptr; }
  // Returns `no_class`, a text about the child's crashes, or [] if this member runs the child.
  Term reason_to_decline(const ChildSpec&) const;
  void send_back(const Term& id, const std::string& crash);
  void forget_crashes(const Term& id) { sent_back_.erase(id); }

  // ---- as the holder ----------------------------------------------------------------------------
  struct Kept {
    Term owner;
    Term declined;               // the owner's reason, or [] if the handoffs to it fail
    std::uint64_t failures = 0;  // of its handoffs, to any member
  };
  void keep(const Term& id, const Term& owner, const Term& declined);
  void note_failure(const Term& id, const Term& owner);
  void erase(const Term& id);
  void erase_all();
  const Kept* find(const Term& id) const;
  bool is_declined(const Term& id) const;
  std::vector<Term> ids() const;

  // Returns the owners for which this member keeps children.
  NodeSet owners() const;
  // Tells whether those have changed since the last call.
  bool take_news() { return std::exchange(has_news_, false); }

  // ---- as either --------------------------------------------------------------------------------
  struct Crashes {
    std::size_t children = 0;
    Term id, owner, text;  // of one of them. The owner is [] for this member.
  };
  Crashes crashes() const;

 private:
  Kept& entry(const Term& id, const Term& owner);

  SharedFunction<bool(const ChildSpec&)> has_class_;
  OrderedTable<Term, Term> sent_back_;  // It maps an id to the text.
  OrderedTable<Term, Kept> kept_;
  std::map<Term, std::size_t, Precedes> counts_;  // of kept_, by owner
  bool has_news_ = false;
};

}  // namespace supervisorring
