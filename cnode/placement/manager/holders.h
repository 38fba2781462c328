// Holders: what this member knows about who holds the children of one supervisor.
//
// In a view, holders are recorded: every member declares its children to their owners
// (directory.h). Beside legacy members there are no views, so holders are inferred by asking
// (who_runs_it.h). ChildStarts decides what to start.
#pragma once

#include "placement/manager/directory.h"
#include "placement/manager/who_runs_it.h"

namespace supervisorring {

class Holders {
 public:
  Holders(const MembersView& members, ChildEffects& effects);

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

  // ---- this member's own declaration (declarations.h) -------------------------------------------
  bool is_declaration_due() const { return declaration_ == Declaration::due; }
  bool has_declared() const { return declaration_ == Declaration::sent; }
  void on_own_declaration() { declaration_ = Declaration::sent; }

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

  Mode mode_ = Mode::inferred;
  NodeSet others_;
  Declaration declaration_ = Declaration::none;
  Directory directory_;
  bool was_complete_ = false;
  WhoRunsIt asks_;
};

}  // namespace supervisorring
