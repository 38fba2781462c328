// How a member gets out: by its guard's no, by its own wish, or because another removed it.
#include <algorithm>
#include <utility>

#include "cluster/gossip/membership.h"

namespace supervisorring {

using namespace membership;

void Membership::ask_guard(Time time) {
  if (me_.phase != Phase::guarding && me_.phase != Phase::aside && me_.phase != Phase::member)
    return;
  guard_at_ = time.now + kGuardInterval;
  if (guard_asked_) {
    guard_stale_ = true;
    return;
  }
  std::vector<Term> others = me_.others_up();
  if (others.empty()) {
    // Nobody runs anything that this member could lose.
    if (me_.phase == Phase::aside) come_back(time);
    if (me_.phase == Phase::guarding) lost_contact("is not up any more", time);
    return;
  }
  guard_asked_ = true;
  me_.emit(AskMayJoin{std::move(others)});
}

void Membership::guard_answered(const Result<bool>& may_join, Time time) {
  if (me_.phase == Phase::gone) return;
  guard_asked_ = false;
  const bool yes = may_join.ok() && *may_join;
  const std::string why =
      may_join.ok() ? "it cannot run every supervisor of the ring" : may_join.error();
  if (std::exchange(guard_stale_, false) && yes) return ask_guard(time);
  if (me_.phase == Phase::guarding) {
    if (!yes) return refuse(why, time);
    guard_passed_ = true;
    return enter_when_allowed(time);
  }
  if (me_.phase == Phase::member && !yes) return stand_aside(why, time);
  if (me_.phase == Phase::aside && yes) come_back(time);
}

void Membership::stand_aside(const std::string& why, Time time) {
  me_.log(Level::warning, "standing aside: " + why);
  me_.phase = Phase::aside;
  me_.settled = false;
  gossip_at_.reset();
  probe_at_ = time.now + kGossipInterval;
  me_.up.remove(me_.self, time.wall);
  note_put_back(time);
  sets_changed("standing aside", time);
  gossip_.tell_own_removal(me_.others_up());
}

void Membership::come_back(Time time) {
  const std::vector<Term> others = me_.others_up();
  if (others.empty()) return become_member("it is alone", time);
  contact_ = others[me_.random() % others.size()];
  knock_back_off_ = kFirstBackOff;
  enter(time);
}

void Membership::merge_aside(const RingSets& theirs, Time time) {
  me_.nodes.merge(theirs.nodes);
  me_.up.merge(theirs.up);
  sets_changed("asked while standing aside", time);
  if (is_removed()) tell_removed("another member removed it (del_node)");
}

void Membership::begin_leave(Forget forget, Time time) {
  if (me_.phase == Phase::gone || me_.phase == Phase::leaving) return;
  forget_ = forget;
  if (me_.phase != Phase::member) probe_at_.reset();
  me_.phase = Phase::leaving;
  for (auto* timer : {&knock_at_, &guard_at_, &removed_at_}) timer->reset();
  me_.log(Level::info, forget == Forget::yes ? "leaving for good" : "leaving");
  sets_changed("leaving", time);
}

void Membership::finish_leave(Time time) {
  if (me_.phase == Phase::gone) return;
  const std::vector<Term> others = me_.others_up();
  me_.phase = Phase::gone;  // from here on nothing is answered, and nothing else is sent
  const bool was_up = me_.up.is_member(me_.self);
  if (forget_ == Forget::yes) me_.depart(me_.self, time.wall);
  else if (was_up) me_.up.remove(me_.self, time.wall);
  if (was_up || forget_ == Forget::yes) gossip_.tell_own_removal(others);
  if (forget_ == Forget::yes) {
    me_.emit(RemoveFile{kRingFileName});
    me_.emit(RemoveFile{kRingFactsFileName});
  }
  me_.emit(Left{});
}

void Membership::check_removed(Time time) {
  if (me_.phase != Phase::member) return;
  if (me_.has_departed(me_.self)) {
    me_.nodes.put(me_.self, time.wall);
    sets_changed("an earlier incarnation had left", time);
    gossip_.announce({me_.self}, time);
  }
  if (me_.nodes.is_member(me_.self)) {
    if (removed_at_) me_.log(Level::notice, "a member of the ring again");
    removed_at_.reset();
    return;
  }
  if (removed_at_ || removed_told_) return;
  removed_at_ = time.now + kRemovedDelay;
  me_.log(Level::warning,
          "another member removed this one from the ring (del_node): leaving in 5 s");
}

void Membership::tell_removed(const std::string& why) {
  if (std::exchange(removed_told_, true)) return;
  me_.log(Level::warning, "removed from the ring: " + why);
  me_.emit(Removed{});
}

}  // namespace supervisorring
