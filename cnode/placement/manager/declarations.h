// Declarations: which children this member holds for other owners, and what it has told them.
//
// An owner starts no child that is declared to it (holders.h). So within a view, each declared
// child is either handed off to that owner, or released once this member no longer holds it.
#pragma once

#include <ranges>
#include <unordered_map>
#include <vector>

#include "placement/manager/child_starts.h"
#include "placement/manager/holders.h"
#include "placement/manager/named_children.h"

namespace supervisorring {

// When its owner asks, a child counts as `here` that went to a third member, while that one is up,
// or was terminated: whoever did that probably deletes it next.
inline constexpr Duration kWentJustNow = std::chrono::seconds(2);

class Declarations {
 public:
  struct Parts {
    const LocalStatus& status;
    const MembersView& members;
    KnownChildren& children;
    const NamedChildren& names;
    const OpenHandoffs& open;
    const ChildStarts& starts;
    const Fallbacks& fallbacks;
    Holders& holders;
    ChildEffects& effects;
  };
  explicit Declarations(const Parts& parts) : parts_(parts) {}

  // ---- what counts as held ----------------------------------------------------------------------
  // A cordoned member also holds the children that are down in its table.
  void set_cordoned(bool is_cordoned) { is_cordoned_ = is_cordoned; }
  bool is_cordoned() const { return is_cordoned_; }
  // `to` is this member if the child was terminated.
  void note_went(const Term& id, const Term& to, Instant now);
  // Returns [] unless that was noted within kWentJustNow.
  Term went_to(const Term& id, Instant now) const;

  // ---- what the owners are told -----------------------------------------------------------------
  struct Held {
    Term id, owner;
  };
  // It may name a child more than once. REQUIRES: the children are attached to a supervisor.
  std::vector<Held> held_for_others(Instant now) const;
  // Sends a declaration to every other member of the view, even an empty one.
  void declare(const std::vector<Held>&, Instant now);
  // Adds a child of which the owner learns by an offer or a delegation. Returns false if the child
  // is declared already.
  bool hold_for(const Term& id, const Term& owner);
  // An owner that has taken the child over needs no release.
  void handed_off(const Term& id, const Term& target, Instant now);
  void release_if_gone(const Term& id, Instant now);
  // Another member than the owner has taken the child over. The owner learns that in the next view,
  // and until then it routes the child's requests here.
  void passed_on(const Term& id, const Term& fallback);
  const Term* passed_to(const Term& id) const;  // null if that has not happened in this view
  void end_view();

  // ---- children that another member starts ------------------------------------------------------
  // The owner of a child that nobody holds records another member as its holder, and then asks
  // that one to start it. Returns the view in which that counts, or nullopt if it may not.
  std::optional<ViewNumber> delegate(const Term& id, const Term& node);
  void delegation_declined(const Term& id, const Term& node, ViewNumber);
  // If it returns true, the start has to follow at once. The child is released when it has ended.
  bool accept_delegation(const Term& id, const Term& owner, ViewNumber);

  std::size_t size() const { return declared_to_.size(); }
  auto ids() const { return std::views::keys(declared_to_); }

 private:
  struct Went {
    Instant at;
    Term to;
  };

  bool holds(const Term& id, Instant now) const;

  const Parts parts_;
  bool is_cordoned_ = false;
  OrderedTable<Term, Term> declared_to_;  // It maps a child's id to its owner.
  std::unordered_map<Term, Term> passed_to_;
  OrderedTable<Term, Went> went_;  // The oldest comes first.
};

}  // namespace supervisorring
