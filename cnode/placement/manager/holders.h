// Holders: what this member knows about who holds the children of one supervisor, and what it has
// told the other members about the children that it holds.
//
// In a view, holders are recorded: every member declares its children to their owners
// (directory.h). Beside legacy members there are no views, so holders are inferred by asking
// (who_runs_it.h). ChildManager decides what this member holds, and what to start.
#pragma once

#include <ranges>
#include <utility>
#include <vector>

#include "placement/manager/directory.h"
#include "placement/manager/who_runs_it.h"

namespace supervisorring {

class Holders {
 public:
  Holders(const MembersView& members, ChildEffects& effects)
      : effects_(effects), asks_(members, effects) {}

  // ---- views ------------------------------------------------------------------------------------
  // No holder is known until the next view has begun and all its members have declared.
  void await_view();
  // `others` are the other members of the view that run the supervisor.
  void begin_view(ViewNumber, NodeSet others);
  // Stops following views. A new object is in this state.
  void infer();

  bool awaits_view() const { return mode_ == Mode::pending; }
  bool are_recorded() const { return mode_ == Mode::recorded; }
  bool are_inferred() const { return mode_ == Mode::inferred; }
  // Returns false while a declaration is missing, including that of this member.
  bool are_known() const;
  // Returns true once in each view, as soon as the holders are known.
  bool take_completion();
  ViewNumber view() const { return directory_.view(); }
  const NodeSet& others() const { return others_; }

  // ---- children that this member holds for other owners -----------------------------------------
  struct Held {
    Term id, owner;
  };
  bool is_declaration_due() const { return declaration_ == Declaration::due; }
  bool has_declared() const { return declaration_ == Declaration::sent; }
  // Sends the declaration to every other member. `held` may name a child more than once.
  void declare(const std::vector<Held>& held, const std::vector<Term>& deleted);
  // Adds a child of which the owner learns by an offer or a delegation. Returns false if the child
  // is declared already.
  bool hold_for(const Term& id, const Term& owner);
  // An owner that has taken the child over needs no release.
  void handed_off(const Term& id, const Term& target);
  // Tells the owner that this member no longer holds the child. REQUIRES: is_declared(id)
  void release(const Term& id, bool is_deleted);
  bool is_declared(const Term& id) const { return declared_to_.contains(id); }
  std::size_t declared_count() const { return declared_to_.size(); }
  auto declared_ids() const { return std::views::keys(declared_to_); }

  // ---- children that other members hold for this owner ------------------------------------------
  void on_declaration(const Term& node, const PeerHolds&);
  void add(const Term& node, const Term& id) { directory_.add(node, id); }
  void remove(const Term& node, const Term& id) { directory_.release(node, id); }
  // Returns null if no other member is recorded as the child's holder.
  const Term* find(const Term& id) const { return directory_.holder(id); }
  // These questions take the place of the records while holders are inferred.
  WhoRunsIt& asks() { return asks_; }
  const WhoRunsIt& asks() const { return asks_; }

 private:
  enum class Mode : std::uint8_t { pending, recorded, inferred };
  enum class Declaration : std::uint8_t { none, due, sent };

  ChildEffects& effects_;
  Mode mode_ = Mode::inferred;
  NodeSet others_;
  Declaration declaration_ = Declaration::none;
  OrderedTable<Term, Term> declared_to_;  // It maps a child's id to its owner.
  Directory directory_;
  bool was_complete_ = false;
  WhoRunsIt asks_;
};

}  // namespace supervisorring
