#include "cluster/gossip/membership.h"

#include <algorithm>
#include <iterator>
#include <set>
#include <utility>

#include "cluster/crdt/mutation.h"

namespace supervisorring {

using namespace membership;
using namespace ring_message;

Membership::Membership(MembershipConfig config, Term pid, SharedFunction<Term()> make_ref)
    : config_(std::move(config)),
      me_(config_.self, config_.seed),
      gossip_(me_, evidence_, std::move(pid), std::move(make_ref)),
      verdicts_(me_, evidence_, gossip_,
                [this](const std::string& why, Time time) { sets_change_soon(why, time); }),
      hashing_(config_),
      records_(me_, hashing_, config_),
      forgetting_(config_.forget_after) {
  can_be_found_ = std::erase(config_.join, me_.self) > 0;
  if (config_.ring_file) me_.nodes = std::exchange(config_.ring_file->nodes, {});
  if (config_.resume) evidence_.reserve(config_.resume->nodes.names());
}

membership::Effects Membership::take_effects() {
  gossip_.drop_large_terms();
  return std::exchange(me_.effects, {});
}

// ---- messages -------------------------------------------------------------------------------

void Membership::handle_message(const Term& message, Time time) {
  if (me_.phase == Phase::gone) return;
  auto parsed = parse_ring_message(message, latest_at(time.wall));
  if (!parsed) return refuse_input(parsed.error(), time);
  std::visit([&](auto& one) { handle(one, time); }, *parsed);
}

void Membership::handle(Reconcile& gossip, Time time) {
  const Term sender = gossip.from.node();
  const Sharing sharing = config_.sharing(sender);
  if (sharing == Sharing::never) return;
  // A leaving member writes the receiver's own pid as the sender; that one needs no ack.
  const bool is_own = sender == me_.self;
  if (!is_own) me_.emit(Send{gossip.from, ack_message(gossip.reference)});
  if (sharing == Sharing::not_yet) return;

  if (forgetting_.is_on() && me_.takes_part()) drop_forgotten(gossip, time);
  forgetting_.refuse_departed(gossip, me_, time.now);
  if (!may_merge(gossip, "gossip of " + to_text(sender), time)) return;
  const bool was_up = me_.up.is_member(sender), was_away = me_.is_away(sender);
  if (me_.phase == Phase::asking) note_earlier_life(gossip.nodes);
  me_.nodes.merge(gossip.nodes);
  verdicts_.merge_up(gossip.up, sender, time);
  if (!is_own && me_.knows(sender)) {
    evidence_.gossiped(gossip.from, gossip.form);
    verdicts_.heard(sender, time);
    if (!evidence_.is_ours(sender)) legacy_contact_at_ = time.now;
  }
  // A legacy member that was dropped from up_set says so in its gossip, and counts on this to come
  // back. A member that does not know it is asked: it may have left since it sent this.
  const bool counts_itself_up = gossip.up.is_member(sender);
  const bool ask_back = me_.takes_part() && counts_itself_up;
  if (was_away && !is_own && !ask_back) me_.up.put(sender, time.wall);
  const bool changed =
      (!records_.is_recorded() || !me_.up.is_member(me_.self) || me_.phase == Phase::aside) &&
      sets_changed("according to another member", time);
  // A member that comes in by this one is told to all.
  if (changed && me_.is_great())
    gossip_.announce(
        records_.last_changed(), time,
        !was_up && me_.up.is_member(sender) ? Gossip::Audience::all : Gossip::Audience::some);
  if (was_away && !is_own && ask_back) verdicts_.ask_if_away(sender, time);
  if (me_.phase == Phase::asking && counts_itself_up) found_contact(sender, time);
  if (me_.phase == Phase::entering && gossip.up.is_member(me_.self))
    become_member("another member counts it as up", time);
  if (me_.takes_part() && evidence_.is_ours(sender)) gossip_.tell(sender, me_.lacking_in(gossip));
}

void Membership::handle(const AddNode& request, Time time) {
  if (me_.nodes.is_member(request.node)) return;
  if (me_.nodes.names() >= kMaxLwwNames || me_.up.names() >= kMaxLwwNames) {
    return refuse_input("add_node of " + to_text(request.node) + ": the ring has used " +
                            std::to_string(kMaxLwwNames) + " names",
                        time);
  }
  me_.nodes.put(request.node, time.wall);
  me_.up.put(request.node, time.wall);
  sets_change_soon("after a request to add a node", time);
  gossip_.announce({request.node}, time);
}

// It stays in up_set, so that gossip still reaches it and tells it.
void Membership::handle(const DelNode& request, Time time) {
  if (!me_.nodes.is_member(request.node)) return;
  if (records_.is_minority())
    return refuse_input("del_node of " + to_text(request.node) + ": this side is a minority", time);
  remove_member(request.node, time);
}

void Membership::remove_member(const Term& node, Time time) {
  if (me_.phase == Phase::gone || !me_.nodes.is_member(node)) return;
  me_.nodes.remove(node, time.wall);
  sets_change_soon("after a request to remove a node", time);
  gossip_.announce({node}, time);
}

// The caller judges the answer. This member only learns that the two have met.
void Membership::handle(const GetSet& call, Time) {
  config_.sharing(call.from[0].node());
  const LwwSet& set = call.set == RingSet::nodes ? me_.nodes : me_.up;
  me_.emit(Reply{call.from, set.to_term(evidence_.form_of(call.from[0].node()))});
}

void Membership::handle(const UnknownCall& call, Time) {
  me_.emit(Reply{call.from, tuple(atom("error"), atom("unknown_call"))});
}

void Membership::handle(const Ack& ack, Time time) {
  const auto node = evidence_.acked(ack.reference);
  if (!node) return;
  verdicts_.heard(*node, time);
  if (me_.phase == Phase::entering && *node == contact_) {
    // Who came in just before may not have been in the contact's sets when it was asked first.
    if (!std::exchange(confirming_, true)) me_.emit(AskSet{contact_, RingSet::up});
    return;
  }
  // Too late for its round: it was given up and lives.
  verdicts_.ask_if_away(*node, time);
}

void Membership::handle_news(const Term& sender, RingSets news, Time time) {
  if (me_.phase == Phase::gone || sender == me_.self || !is_member_name(sender) ||
      config_.sharing(sender) != Sharing::yes)
    return;
  if (forgetting_.is_on() && me_.takes_part()) forgetting_.refuse_old(news, me_, time);
  forgetting_.refuse_departed(news, me_, time.now);
  if (!may_merge(news, "news of " + to_text(sender), time)) return;
  const bool was_away = me_.is_away(sender);
  me_.nodes.merge(news.nodes);
  verdicts_.merge_up(news.up, sender, time);
  if (me_.knows(sender)) verdicts_.heard(sender, time);
  if (!records_.is_recorded() || me_.phase == Phase::aside)
    sets_change_soon("according to " + to_text(sender), time);
  if (was_away) verdicts_.ask_if_away(sender, time);
  if (me_.takes_part() && evidence_.is_ours(sender))
    gossip_.tell(sender, me_.known_of(news).lacking_in(news));
}

// A sender that knows something else is sent both sets. A member that is not in yet, or stands
// aside, learns what it lacks in other ways.
void Membership::handle_digest(const Term& sender, const SetsDigest& theirs, Time time) {
  if (me_.phase == Phase::gone || sender == me_.self || theirs.from.node() != sender ||
      !is_member_name(sender) || config_.sharing(sender) == Sharing::never)
    return;
  me_.emit(Send{theirs.from, ack_message(theirs.reference)});
  if (me_.knows(sender)) verdicts_.heard(sender, time);
  if (!me_.takes_part() || theirs.digest == gossip_.digest()) return;
  me_.is_away(sender) ? verdicts_.ask_if_away(sender, time) : gossip_.send_sets(sender, time);
}

bool Membership::may_merge(const RingSets& theirs, const std::string& what, Time time) {
  if (!me_.have_room_for(theirs)) {
    refuse_input(
        what + ": the ring would hold more than " + std::to_string(kMaxLwwNames) + " names", time);
    return false;
  }
  std::set<Term, LwwSet::KeyOrder> healed;
  for (const auto& names : {theirs.nodes.healed_but_in(me_.nodes), theirs.up.healed_but_in(me_.up)})
    healed.insert(names.begin(), names.end());
  if (!healed.empty())
    me_.log(Level::warning,
            "the member list is repaired: " + to_text(*healed.begin()) +
                (healed.size() == 1 ? "" : " and " + std::to_string(healed.size() - 1) + " more") +
                " had a time that no clock shows, or a name that no node has (" + what + ")");
  return true;
}

void Membership::refuse_input(const std::string& line, Time time) {
  if (time.now - bad_inputs_since_ >= kBadInputWindow) {
    if (bad_inputs_ > kMaxBadInputLines) {
      me_.log(Level::warning, std::to_string(bad_inputs_ - kMaxBadInputLines) +
                                  " more bad messages to 'Elixir.NanoRing' ignored");
    }
    bad_inputs_ = 0;
    bad_inputs_since_ = time.now;
  }
  if (++bad_inputs_ <= kMaxBadInputLines)
    me_.log(Level::warning, "message to 'Elixir.NanoRing' ignored: " + line);
}

// ---- connections ----------------------------------------------------------------------------

void Membership::is_ours(const Term& node) {
  if (me_.phase != Phase::gone && is_member_name(node)) evidence_.set_ours(node);
}

void Membership::node_up(const Term& node, Time time) {
  if (!is_member_name(node) || me_.phase == Phase::gone) return;
  evidence_.connected(node);
  if (me_.phase == Phase::asking && candidates_.connected(node, time.now)) ask_candidates(time);
  verdicts_.ask_if_away(node, time);
}

void Membership::node_down(const Term& node, Time time) {
  if (me_.phase == Phase::gone) return;
  doubt_self_when_late(time);
  const bool was_connected = evidence_.disconnected(node);
  if (!me_.knows(node)) evidence_.forget(node);
  if (me_.phase == Phase::asking && candidates_.contains(node)) {
    if (!evidence_.just_woke(time.now)) candidates_.disconnected(node);
    return start_if_alone(time);
  }
  if ((me_.phase == Phase::guarding || me_.phase == Phase::entering) && node == contact_)
    return lost_contact("went down", time);
  if (me_.takes_part() && me_.up.is_member(node)) verdicts_.disconnected(node, was_connected, time);
}

// ---- changes of the sets --------------------------------------------------------------------

bool Membership::sets_changed(const std::string& why, Time time) {
  const std::uint64_t changes = records_.changes();
  me_.record_at.reset();
  // Before anybody sees a ring without this member.
  const bool put_back = !mutated(Mutation::no_self_re_add) && me_.is_missed() && may_put_back(time);
  if (put_back) {
    note_put_back(time);
    me_.up.put(me_.self, time.wall);
    me_.log(Level::info,
            "this node was marked as down " + why + ", and tells the others that it is up");
  }
  const auto before = records_.record(why);
  put_self_back(time);
  if (put_back) gossip_.announce({me_.self}, time);
  if (before && *before != me_.recorded_up) meet_new_members(*before, time);
  return records_.changes() != changes;
}

void Membership::sets_change_soon(const std::string& why, Time time) {
  constexpr std::string_view kAndMore = ", among other reasons";
  if (!me_.is_great() || !me_.takes_part() || me_.is_missed()) return void(sets_changed(why, time));
  if (!me_.record_at) me_.record_at = time.now + kChangesPause, soon_why_ = why;
  else if (soon_why_ != why && !soon_why_.ends_with(kAndMore)) soon_why_ += kAndMore;
}

void Membership::meet_new_members(const std::vector<Term>& before, Time time) {
  hashing_.keep_others(me_.up);
  std::vector<Term> come;
  std::ranges::set_difference(me_.recorded_up, before, std::back_inserter(come), precedes);
  std::erase(come, me_.self);
  verdicts_.connect_to(come, time);
  if (me_.phase == Phase::guarding || me_.phase == Phase::entering || me_.takes_part())
    for (const Term& member : come) ask_format(member);
  if (me_.takes_part()) ask_guard(time);
}

// A member lives and is not leaving: back into up_set. It stands aside: out again.
void Membership::put_self_back(Time time) {
  const bool aside = me_.phase == Phase::aside;
  if (aside ? !me_.up.is_member(me_.self) : !me_.is_missed() || mutated(Mutation::no_self_re_add))
    return;
  if (!may_put_back(time)) {
    put_back_at_ = put_back_paid_ - kPutBackAhead;
    return;
  }
  note_put_back(time);
  if (aside) {
    me_.up.remove(me_.self, time.wall);
    sets_changed("since this node still stands aside", time);
    return gossip_.tell_own_removal(me_.others_up());
  }
  me_.up.put(me_.self, time.wall);
  sets_changed("since it is still running", time);
  gossip_.announce({me_.self}, time);
}

void Membership::note_put_back(Time time) {
  put_back_paid_ = std::max(put_back_paid_, time.now) + kRetryPause;
}

void Membership::forget(const Term& name) {
  me_.RingSets::forget(name);
  evidence_.forget(name);
}

void Membership::forget_departed(const std::vector<Term>& names, Time time) {
  if (!me_.takes_part()) return;
  for (const Term& name : names) {
    if (name == me_.self || !me_.is_away(name)) continue;
    forget(name);
    forgetting_.departed(name, time.now);
  }
  sets_changed("since it has left", time);
}

void Membership::forget_old_names(Time time) {
  std::vector<Term> names = forgetting_.look(me_, time);
  std::erase(names, me_.self);
  if (names.empty()) return;
  for (const Term& name : names) forget(name);
  me_.log(Level::info, "the ring has forgotten " + std::to_string(names.size()) +
                           " names that were not used for long");
  sets_changed("after a long absence", time);
}

// Names that the sender has forgotten, and names that were forgotten here.
void Membership::drop_forgotten(Reconcile& gossip, Time time) {
  const Term sender = gossip.from.node();
  const bool knows_us =
      sender != me_.self && gossip.up.is_member(sender) && gossip.nodes.is_member(me_.self);
  std::vector<Term> forgotten;
  if (knows_us) forgotten = forgetting_.forgotten_by(gossip, me_, time);
  std::erase(forgotten, me_.self);
  forgetting_.refuse_old(gossip, me_, time);
  for (const Term& name : forgotten) {
    if (me_.nodes.is_member(name))
      me_.log(Level::notice, to_text(name) + " is forgotten: it was not used for long, and " +
                                 to_text(sender) + " has forgotten it");
    forget(name);
  }
}

// ---- time -----------------------------------------------------------------------------------

void Membership::timeout(Time time) {
  if (me_.phase == Phase::gone) return;
  doubt_self_when_late(time);
  const auto due = [&](std::optional<Instant>& timer) {
    if (!timer || *timer > time.now) return false;
    timer.reset();
    return true;
  };
  if (me_.phase == Phase::asking) {
    ask_candidates(time);
    if (candidates_.time_is_over(time.now)) start_if_alone(time);
  }
  if (due(knock_at_)) knock(time);
  if (due(gossip_at_)) gossip_round(time);
  if (due(probe_at_)) probe(time);
  if (due(guard_at_)) ask_guard(time);
  if (due(put_back_at_)) put_self_back(time);
  if (due(removed_at_) && me_.phase == Phase::member && !me_.nodes.is_member(me_.self))
    tell_removed("another member removed it (del_node)");
  verdicts_.connect_to(evidence_.due_connects(time.now), time);
  verdicts_.ask_due(time);
  if (due(me_.record_at)) record_changes(time);
  if (gossip_.announce_at() && *gossip_.announce_at() <= time.now) gossip_.announce_now(time);
  if (forgetting_.is_due(time.now) && me_.takes_part()) forget_old_names(time);
}

std::optional<Instant> Membership::next_timeout() const {
  if (me_.phase == Phase::gone) return std::nullopt;
  std::optional<Instant> next;
  for (const auto& timer :
       {knock_at_, gossip_at_, probe_at_, guard_at_, put_back_at_, removed_at_, me_.record_at,
        gossip_.announce_at(), verdicts_.questions_at(), evidence_.next_timeout(),
        me_.phase == Phase::asking ? candidates_.next_timeout() : std::nullopt})
    if (timer && (!next || *timer < *next)) next = timer;
  return next;
}

// Answers may stand in the queue behind this input.
void Membership::doubt_self_when_late(Time time) {
  const auto next = next_timeout();
  if (!next || time.now - *next <= kLateTick || mutated(Mutation::blame_after_pause)) return;
  const Duration late = time.now - *next;
  candidates_.woke(config_.join_timeout, time.now);
  if (evidence_.woke(time.now))
    me_.log(late < kGossipInterval ? Level::info : Level::notice,
            "this node was held up for " + std::to_string(late / std::chrono::milliseconds(1)) +
                " ms, and marks no member as down for that time");
}

void Membership::record_changes(Time time) {
  if (sets_changed(std::exchange(soon_why_, {}), time) && me_.is_great())
    gossip_.announce(records_.last_changed(), time, Gossip::Audience::few);
}

void Membership::gossip_round(Time time) {
  if (!me_.takes_part()) return;
  gossip_at_ = time.now + kGossipInterval;
  verdicts_.judge_silence(time);
  check_removed(time);
  gossip_.round(verdicts_.may_be_cut(time.now), time);
}

// One of the members that are not up is asked whether it lives. A connection says too little: on a
// BEAM that lives NanoRing may have stopped.
void Membership::probe(Time time) {
  if (me_.phase == Phase::aside) {
    probe_at_ = time.now + kGossipInterval;
    const std::vector<Term> others = me_.others_up();
    if (!others.empty()) ask_sets(others[me_.random() % others.size()]);
    return;
  }
  if (!me_.takes_part()) return;
  probe_at_ = time.now + kProbeInterval;
  const auto ask_one_of = [this](std::vector<Term> nodes) {
    std::erase_if(nodes, [this](const Term& node) {
      return node == me_.self || me_.up.is_member(node) || evidence_.is_asked(node);
    });
    if (!nodes.empty()) verdicts_.ask(nodes[me_.random() % nodes.size()]);
  };
  ask_one_of(me_.nodes.members());
  // However many members are down: who is to be joined may be in a ring of its own.
  std::vector<Term> strangers = config_.join;
  std::erase_if(strangers, [this](const Term& node) { return me_.nodes.is_member(node); });
  ask_one_of(std::move(strangers));
  ask_silent_legacy_member(time);
}

// Legacy members gossip only to those that are up, and cannot undo a removal whose timestamp is
// ahead of their clocks. They still acknowledge, so the removed member has to ask.
void Membership::ask_silent_legacy_member(Time time) {
  if (time.now - legacy_contact_at_ < kLegacySilence) return;
  legacy_contact_at_ = time.now;
  std::vector<Term> legacy = me_.others_up();
  std::erase_if(legacy, [this](const Term& node) {
    return evidence_.is_ours(node) || !evidence_.is_connected(node);
  });
  if (!legacy.empty()) verdicts_.ask(legacy[me_.random() % legacy.size()]);
}

// ---- joining ---------------------------------------------------------------------------------

void Membership::start(Time time) {
  bad_inputs_since_ = time.now;
  if (config_.resume) {
    static_cast<RingSets&>(me_) = std::move(*config_.resume);
    config_.resume.reset();
    records_.resume();
    return become_member("it replaces a program that has died", time);
  }
  if (is_removed() && obeys_earlier_removal()) {
    sets_changed("according to the ring file", time);
    return tell_removed("the ring file says that it was removed");
  }
  if (!config_.ring_file) me_.nodes.put(me_.self, time.wall);
  sets_changed(config_.ring_file ? "according to the ring file" : "since it has started", time);
  candidates_.wait_for_ever(joins() && !may_start_alone());
  begin_asking(time);
}

// A removal applies to a disk. One that is new under this name has not been meant.
bool Membership::obeys_earlier_removal() const {
  const Term name = config_.facts ? config_.facts->node : Term();
  const bool is_renamed = name.is_atom() && name != me_.self && !mutated(Mutation::removal_by_name);
  return !joins() && !is_renamed;
}

bool Membership::may_start_alone() const {
  if (can_be_found_ || config_.is_sole_voter) return true;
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
  candidates_.wait_for_ever(!may_start_alone());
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
  if (const Sharing sharing = config_.sharing(node); sharing != Sharing::yes)
    return set_unanswered(
        node, set, sharing == Sharing::never ? Unanswered::unreachable : Unanswered::silent, time);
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
    sets_changed("according to " + to_text(node), time);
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
  if (candidates_.waits())
    me_.log(Level::notice, "this node is waiting for " + to_text(node) + " to answer");
  start_if_alone(time);
}

void Membership::start_if_alone(Time time) {
  if (candidates_.nobody_answers(me_.self, time.now))
    return start_alone("no other member answered", time);
  const bool had_own_ring = config_.ring_file && me_.nodes.is_member(me_.self);
  if (candidates_.waits() && candidates_.all_wait() && had_own_ring)
    become_member("all nodes that it could join are waiting for a ring", time);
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
  sets_changed("according to " + to_text(node), time);
  me_.phase = Phase::guarding;
  for (const Term& member : me_.others_up()) ask_format(member);
  guard_asked_ = false;
  ask_guard(time);
}

void Membership::lost_contact(const std::string& why, Time time) {
  me_.log(Level::notice, to_text(contact_) + " " + why + " before this node had joined");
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
  if (is_removed() && obeys_earlier_removal())
    return tell_removed("another member removed it (del_node) while it was away");
  me_.phase = Phase::entering;
  confirming_ = false;
  if (std::exchange(named_before_, false))
    me_.nodes.put(me_.self, time.wall, std::max(me_.nodes.newest(), me_.up.newest()));
  else if (!me_.nodes.is_member(me_.self)) me_.nodes.put(me_.self, time.wall);
  me_.up.put(me_.self, time.wall);  // newer than whatever the others know of an earlier life
  sets_changed("since it joins through " + to_text(contact_), time);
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
  records_.persist_facts();
  candidates_.clear();
  knock_at_.reset();
  gossip_at_ = time.now + kGossipInterval;
  probe_at_ = time.now + kProbeInterval;
  guard_at_ = time.now + kGuardInterval;
  legacy_contact_at_ = time.now;
  if (!me_.up.is_member(me_.self)) me_.up.put(me_.self, time.wall);
  // Scripts wait for the word "settled", which is also the name in the status and the metrics.
  me_.log(Level::info, "this node has settled in the ring, since " + why);
  sets_changed("since it has joined", time);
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

// ---- leaving ---------------------------------------------------------------------------------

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
  me_.log(Level::warning, "this node is standing aside: " + why);
  me_.phase = Phase::aside;
  me_.settled = false;
  gossip_at_.reset();
  probe_at_ = time.now + kGossipInterval;
  me_.up.remove(me_.self, time.wall);
  note_put_back(time);
  sets_changed("since it stands aside", time);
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
  sets_changed("according to the other members", time);
  if (is_removed()) tell_removed("another member removed it (del_node)");
}

void Membership::begin_leave(Forget forget, Time time) {
  if (me_.phase == Phase::gone || me_.phase == Phase::leaving) return;
  forget_ = forget;
  if (me_.phase != Phase::member) probe_at_.reset();
  me_.phase = Phase::leaving;
  for (auto* timer : {&knock_at_, &guard_at_, &removed_at_}) timer->reset();
  me_.log(Level::info,
          forget == Forget::yes ? "this node is leaving for good" : "this node is leaving");
  sets_changed("since it is leaving", time);
}

void Membership::finish_leave(Time time) {
  if (me_.phase == Phase::gone) return;
  std::vector<Term> others = me_.others_up();
  // The last gossip does not name its sender, so its receivers cannot refuse it.
  std::erase_if(others,
                [this](const Term& node) { return config_.sharing(node) == Sharing::never; });
  me_.phase = Phase::gone;  // from here on nothing is answered, and nothing else is sent
  const bool was_up = me_.up.is_member(me_.self);
  if (forget_ == Forget::yes) me_.depart(me_.self, time.wall);
  else if (was_up) me_.up.remove(me_.self, time.wall);
  if (was_up || forget_ == Forget::yes) gossip_.tell_own_removal(others);
  if (forget_ == Forget::yes) {
    me_.emit(membership::RemoveFile{kRingFileName});
    me_.emit(membership::RemoveFile{kRingFactsFileName});
  }
  me_.emit(Left{});
}

void Membership::check_removed(Time time) {
  if (me_.phase != Phase::member) return;
  if (me_.has_departed(me_.self)) {
    me_.nodes.put(me_.self, time.wall);
    sets_changed("since it is back after leaving", time);
    gossip_.announce({me_.self}, time);
  }
  if (me_.nodes.is_member(me_.self)) {
    if (removed_at_) me_.log(Level::notice, "this node is a member of the ring again");
    removed_at_.reset();
    return;
  }
  if (removed_at_ || removed_told_) return;
  removed_at_ = time.now + kRemovedDelay;
  me_.log(Level::warning,
          "another member removed this one from the ring (del_node), so it leaves in 5 s");
}

void Membership::tell_removed(const std::string& why) {
  if (std::exchange(removed_told_, true)) return;
  me_.log(Level::warning, "this node was removed from the ring: " + why);
  me_.emit(Removed{});
}

}  // namespace supervisorring
