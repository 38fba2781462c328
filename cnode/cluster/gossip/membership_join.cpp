// How a member gets in: asking, guarding, entering.
#include <algorithm>
#include <iterator>
#include <utility>

#include "cluster/crdt/mutation.h"
#include "cluster/gossip/membership.h"

namespace supervisorring {

using namespace membership;

void Membership::start(Time time) {
  bad_inputs_since_ = time.now;
  if (config_.resume) {
    static_cast<RingSets&>(me_) = std::move(*config_.resume);
    config_.resume.reset();
    records_.resume();
    return become_member("goes on for a program that died", time);
  }
  if (is_removed() && !joins()) {
    sets_changed("ring file", time);
    return tell_removed("the ring file says that it was removed");
  }
  if (!config_.ring_file) me_.nodes.put(me_.self, time.wall);
  sets_changed(config_.ring_file ? "ring file" : "start", time);
  candidates_.wait_for_ever(joins() && !can_be_found_ && !knows_others());
  begin_asking(time);
}

bool Membership::knows_others() const {
  const std::vector<Term> members = me_.nodes.members();
  return std::ranges::any_of(members, [this](const Term& each) { return each != me_.self; });
}

void Membership::looked_up(std::vector<Term> members, Time time) {
  can_be_found_ = std::erase(members, me_.self) > 0;
  config_.join = std::move(members);
  if (me_.takes_part())
    for (const Term& node : config_.join)
      if (!me_.nodes.is_member(node) && !evidence_.is_asked(node)) verdicts_.ask(node);
  if (me_.phase != Phase::asking) return;
  candidates_.wait_for_ever(!can_be_found_ && !knows_others());
  begin_asking(time);
}

void Membership::found(Time time) {
  if (me_.phase == Phase::asking) start_alone("an operator has asked for it", time);
}

void Membership::begin_asking(Time time) {
  me_.phase = Phase::asking;
  const Term lost = std::exchange(contact_, Term());
  knock_at_.reset();
  std::vector<Term> members = me_.nodes.members();
  std::erase(members, me_.self);
  // They know of each other, by a name server or one list for all: a rule says who starts first.
  if (config_.looks_up || can_be_found_)
    std::ranges::copy(config_.join, std::back_inserter(members));
  candidates_.begin(members, config_.join, lost, config_.join_timeout, time.now, me_.random);
  if (candidates_.waits() && candidates_.empty()) return;
  if (candidates_.empty() || mutated(Mutation::start_before_answer))
    return start_alone("it is alone", time);
  ask_candidates(time);
}

void Membership::ask_candidates(Time time) {
  for (const Term& node : candidates_.due(time.now)) ask_sets(node);
}

void Membership::ask_sets(const Term& node) {
  me_.emit(AskSet{node, RingSet::nodes});
  me_.emit(AskSet{node, RingSet::up});
}

void Membership::set_answered(const Term& node, RingSet set, const Term& answer, Time time) {
  const bool outdated = evidence_.answered(node);
  if (me_.phase == Phase::asking) return candidate_answered(node, set, answer, time);
  const bool confirms = me_.phase == Phase::entering && confirming_ && node == contact_;
  const bool aside = me_.phase == Phase::aside;
  // Others were asked as well, before one of them let this member in.
  if (!aside && (set != RingSet::up || !(confirms || me_.takes_part()))) return;
  auto parsed = parse_set_answer(answer, latest_at(time.wall));
  if (!parsed) return refuse_input("answer of " + to_text(node) + ": " + parsed.error(), time);
  RingSets theirs;
  LwwSet& said = set == RingSet::nodes ? theirs.nodes : theirs.up;
  said = *std::move(parsed);
  forgetting_.refuse_departed(theirs, me_, time.now);
  if (!may_merge(theirs, "answer of " + to_text(node), time)) return;
  if (aside) return merge_aside(theirs, time);
  if (confirms) return confirmed(&said, time);
  // A BEAM that has left still answers, with an empty set. That is no sign of a member's life.
  if (me_.nodes.contains(node) && said.names() > 0) verdicts_.heard(node, time);
  // It may have left after it answered, and another have told us first.
  if (outdated) return verdicts_.ask(node);
  if (said.is_member(node) && !me_.nodes.is_member(node)) {
    // A --join target, met after this member had started without it.
    if (std::ranges::find(config_.join, node) != config_.join.end() &&
        me_.nodes.is_member(me_.self))
      me_.emit(Send{nano_ring_at(node), add_node_message(me_.self)});
    return;
  }
  // What kept it away may be over for others too.
  if (verdicts_.answered(node, said, time)) probe_at_ = time.now + kBurstPause;
  // A member that reads of its own removal puts itself back with a later timestamp.
  if (me_.phase == Phase::member && said.is_member(node) && !said.is_member(me_.self) &&
      me_.up.merge(said.only({me_.self})))
    sets_changed("answer of " + to_text(node), time);
}

void Membership::set_unanswered(const Term& node, RingSet, Unanswered how, Time time) {
  evidence_.answered(node);
  const bool reachable = how != Unanswered::unreachable;
  if (me_.takes_part()) return verdicts_.not_answered(node, reachable, time);
  if (me_.phase == Phase::entering && confirming_ && node == contact_)
    return confirmed(nullptr, time);
  if (me_.phase != Phase::asking || !candidates_.contains(node)) return;
  doubt_self_when_late(time);
  if (!reachable && !evidence_.just_woke(time.now)) candidates_.disconnected(node);
  candidate_question_over(node, time);
}

void Membership::candidate_answered(const Term& node, RingSet set, const Term& answer, Time time) {
  if (!candidates_.contains(node)) return;
  auto parsed = parse_set_answer(answer, latest_at(time.wall));
  if (parsed) candidates_.answered(node, set, *std::move(parsed));
  else refuse_input("answer of " + to_text(node) + ": " + parsed.error(), time);
  const RingSets* ring = candidates_.ring_of(node);
  if (!ring || !may_merge(*ring, "the ring of " + to_text(node), time))
    return candidate_question_over(node, time);
  note_earlier_life(ring->nodes);
  me_.nodes.merge(ring->nodes);
  me_.up.merge(ring->up);
  found_contact(node, time);
}

void Membership::candidate_question_over(const Term& node, Time time) {
  if (!candidates_.question_over(node, time.now)) return;
  if (candidates_.waits()) me_.log(Level::notice, "waiting for " + to_text(node) + " to answer");
  start_if_alone(time);
}

void Membership::start_if_alone(Time time) {
  if (candidates_.nobody_answers(me_.self, time.now))
    return start_alone("no other member answered", time);
  const bool had_own_ring = config_.ring_file && me_.nodes.is_member(me_.self);
  if (candidates_.waits() && candidates_.all_wait() && had_own_ring)
    become_member("all whom it could join wait for a ring", time);
}

// A ring file without this member is that of a node with another name, as after a change of its
// address, or says that it was removed; then it joins anew.
void Membership::start_alone(const std::string& why, Time time) {
  if (!me_.nodes.is_member(me_.self)) me_.nodes.put(me_.self, time.wall);
  become_member(why, time);
}

// Somebody may know of a removal that ended the earlier life and that the contact has missed. The
// own clock may be behind, so enter() makes this life later than all that the contact knows.
void Membership::note_earlier_life(const LwwSet& nodes) {
  if (!config_.ring_file && nodes.is_member(me_.self)) named_before_ = true;
}

void Membership::found_contact(const Term& node, Time time) {
  contact_ = node;
  hashing_.begin();
  disagreement_.clear();
  guard_passed_ = false;
  knock_back_off_ = kFirstBackOff;
  if (!me_.up.is_member(node)) me_.up.put(node, time.wall);  // it answered
  sets_changed("ring of " + to_text(node), time);
  me_.phase = Phase::guarding;
  for (const Term& member : me_.others_up()) ask_format(member);
  guard_asked_ = false;
  ask_guard(time);
}

void Membership::lost_contact(const std::string& why, Time time) {
  me_.log(Level::notice, to_text(contact_) + " " + why + " before this member was in");
  begin_asking(time);
}

void Membership::ask_format(const Term& node) {
  if (me_.phase == Phase::guarding) hashing_.awaits(node);
  me_.emit(AskFormat{node});
}

void Membership::format_answered(const Term& node, std::optional<HashFormat> format,
                                 bool children_run, Time time) {
  const bool is_up = me_.up.is_member(node);
  if (me_.phase == Phase::guarding) {
    hashing_.answered(node);
    const std::string offered = std::exchange(disagreement_, "");
    if (!format && !offered.empty()) return refuse(offered, time);
    if (format && is_up) {
      const auto learnt = hashing_.said_to_joining(node, *format);
      if (!learnt && (!config_.format_of_vm || !offered.empty()))
        return refuse(learnt.error(), time);
      if (!learnt) return offer_format(node, learnt.error());
      if (*learnt) records_.format_changed();
    }
    return enter_when_allowed(time);
  }
  if (!format) return;
  const auto said = hashing_.said_to_member(node, *format, is_up, children_run);
  if (said == HashAgreement::Said::learnt) records_.format_changed();
  if (said == HashAgreement::Said::disagrees)
    me_.log(Level::error, to_text(node) + " hashes as OTP " +
                              std::to_string(otp_of_hash_format(*format)) +
                              " does and this member as OTP " +
                              std::to_string(otp_of_hash_format(hashing_.format())) +
                              ": they disagree on where children belong");
}

// The format of a BEAM cannot change. That of a C node, which its ring file says, can.
void Membership::offer_format(const Term& node, const std::string& disagreement) {
  disagreement_ = disagreement;
  hashing_.awaits(node);
  me_.emit(AskFormat{node, hashing_.format()});
}

void Membership::take_format(HashFormat format, bool children_run) {
  if (!children_run && me_.others_up().empty() && hashing_.offered(format))
    records_.format_changed();
}

void Membership::hint_format(HashFormat format, Time) {
  if (hashing_.hint(format)) records_.format_changed();
}

void Membership::enter_when_allowed(Time time) {
  if (me_.phase == Phase::guarding && guard_passed_ && hashing_.all_answered()) enter(time);
}

void Membership::enter(Time time) {
  if (is_removed() && !joins())
    return tell_removed("another member removed it (del_node) while it was away");
  me_.phase = Phase::entering;
  confirming_ = false;
  if (std::exchange(named_before_, false))
    me_.nodes.put(me_.self, time.wall, std::max(me_.nodes.newest(), me_.up.newest()));
  else if (!me_.nodes.is_member(me_.self)) me_.nodes.put(me_.self, time.wall);
  me_.up.put(me_.self, time.wall);  // newer than whatever the others know of an earlier life
  sets_changed("joining by " + to_text(contact_), time);
  knock(time);
}

void Membership::knock(Time time) {
  if (me_.phase != Phase::entering) return;
  if (!me_.up.is_member(contact_)) return lost_contact("is not up any more", time);
  me_.emit(Send{nano_ring_at(contact_), add_node_message(me_.self)});
  gossip_.send_sets(contact_, time);
  knock_at_ = time.now + knock_back_off_;
  knock_back_off_ = std::min(2 * knock_back_off_, kLongestBackOff);
}

// `up`: as the contact answered; null: it did not.
void Membership::confirmed(const LwwSet* up, Time time) {
  if (up != nullptr && !up->is_member(me_.self)) {
    confirming_ = false;  // dropped again meanwhile: knocking goes on
    return;
  }
  if (up != nullptr) me_.up.merge(*up);
  become_member(to_text(contact_) + " answered", time);
}

void Membership::become_member(const std::string& why, Time time) {
  me_.phase = Phase::member;
  me_.settled = true;
  records_.persist_format();
  candidates_.clear();
  knock_at_.reset();
  gossip_at_ = time.now + kGossipInterval;
  probe_at_ = time.now + kProbeInterval;
  guard_at_ = time.now + kGuardInterval;
  legacy_contact_at_ = time.now;
  if (!me_.up.is_member(me_.self)) me_.up.put(me_.self, time.wall);
  me_.log(Level::info, "settled: " + why);
  sets_changed("settled", time);
  verdicts_.connect_to(me_.others_up(), time);
  gossip_.announce({me_.self}, time);
}

// Nobody has been told of this member, unless it was up a moment ago, in an earlier life.
void Membership::refuse(const std::string& why, Time time) {
  const std::vector<Term> others = me_.others_up();
  if (me_.up.is_member(me_.self)) {
    me_.up.remove(me_.self, time.wall);
    gossip_.tell_own_removal(others);
  }
  me_.phase = Phase::gone;
  me_.emit(Refused{why});
}

}  // namespace supervisorring
