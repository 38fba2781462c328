// NamedChildren: which children there should be, by the last lists of the supervisor's definition
// and its handlers, and which run here although nobody names them.
//
// What has changed in the list goes to take(). A new list goes to take_changes(), and to take_all()
// where that cannot tell what is new. As the
// original's sync, the first complete list after a change of the ring ends what runs and is not
// named: unnamed() gives those. What is not named for a moment only is spared.
#pragma once

#include <unordered_map>

#include "otp/util/shared_function.h"
#include "placement/manager/known_children.h"
#include "placement/manager/static_children.h"
#include "storage/interface/named_change.h"

namespace supervisorring {

// start_child tells the handler of a child when it runs already
inline constexpr Duration kUnnamedGrace = std::chrono::seconds(5);
// delete_child tells the handler when the child is gone already
inline constexpr Duration kDeletedGrace = std::chrono::seconds(5);

class NamedChildren {
 public:
  explicit NamedChildren(KnownChildren& known) : known_(known) {}

  // They are not owned.
  void set_statics(const StaticChildren* statics) { statics_ = statics; }
  // Returns null unless the supervisor's definition on this member has the child.
  SharedSpec static_spec(const Term& id) const {
    return statics_ ? statics_->find(id) : SharedSpec();
  }
  // Gives a child that is `in_list`; null: it is not there any more.
  void set_list(SharedFunction<SharedSpec(const Term& id)> list) { list_ = std::move(list); }
  // That list names all dynamic children but the temporary ones.
  void set_list_has_all(bool has_all) { list_has_all_ = has_all && list_; }
  SharedSpec spec_of(const Term& id) const;  // null: nobody names it
  // It runs here, and has been deleted: nobody is to get it.
  bool is_over(const Term& id, const KnownChild&) const;

  // Adds the children that are concerned to `ids`. False: it takes a look at all children.
  bool take(const NamedChanges&, std::vector<Term>& ids, Instant now);
  // Compares it with the last list, and adds the children that are concerned to `ids`. False, and
  // nothing done: it takes a look at all children.
  bool take_changes(const SharedSpecs&, std::vector<Term>& ids, Instant now);
  void take_all(const SharedSpecs&, Instant now);
  // Its handler is told after that, so lists that name it count for nothing for a moment.
  void deleted(const Term& id, Instant now);
  // The handler has been told of the child's start or deletion, so the next list counts again.
  void handler_told(const Term& id);
  bool is_deleted(const Term& id) const { return deleted_.contains(id); }
  std::vector<Term> deleted_since(Instant, std::size_t limit) const;

  // The list is complete. The children in the supervisor's table that have to go, the newest first.
  // `no_other`: not only those that were unnamed when the ring changed.
  std::vector<Supervisor::View> unnamed(const Supervisor& local, Instant now, bool no_other);
  void ring_changed() { ring_changed_ = true; }
  void look_at_all() { look_at_all_ = true; }

 private:
  bool was_just_deleted(const Term& id, Instant now);
  std::vector<Supervisor::View> to_look_at(const Supervisor& local) const;
  struct Unnamed {
    Instant since;
    bool unwanted;  // the ring has changed since
  };

  KnownChildren& known_;
  SharedFunction<SharedSpec(const Term& id)> list_;
  const StaticChildren* statics_ = nullptr;
  bool list_has_all_ = false;
  SharedSpecs named_;
  // named_ does not tell what is wanted: some are named twice, or were just deleted, or it has
  // changed since.
  bool in_doubt_ = true;
  OrderedTable<Term, Instant> deleted_;  // oldest first, for kDeletedGrace or until it is heard of
  std::unordered_map<Term, Unnamed> unnamed_;
  std::vector<Term> look_at_;       // at the next unnamed()
  bool look_at_all_ = true;         // at everything in the supervisor's table
  std::uint64_t looked_until_ = 0;  // of the local supervisor's recent changes
  bool ring_changed_ = false;       // since the last unnamed()
};

}  // namespace supervisorring
