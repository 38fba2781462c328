#include "cluster/gossip/verdicts.h"

#include <algorithm>

namespace supervisorring {

using namespace membership;

void Verdicts::found_down(const Term& node, const std::string& why, Time time,
                          Gossip::Audience audience) {
  evidence_.failed(node, time.now);
  if (me_.exclusion.vouches_for(node)) return;
  contested_.forget(node);
  me_.up.remove(node, time.wall);
  up_changed_("since " + why, time);
  gossip_.announce({node}, time, audience);
}

// REQUIRES: `node` is a member.
void Verdicts::found_up(const Term& node, const std::string& why, Time time) {
  me_.up.merge(contested_.extract(node));
  me_.up.put(node, time.wall);
  up_changed_("since " + why, time);
  gossip_.send_sets(node, time);
  gossip_.announce({node}, time);
}

// ---- connections ----------------------------------------------------------------------------

void Verdicts::disconnected(const Term& node, bool was_connected, Time time) {
  // It may be reconnecting as a hidden node, which a connection from here would undo.
  if (me_.exclusion.hides(node) && me_.exclusion.vouches_for(node)) return;
  switch (evidence_.after_disconnect(node, was_connected, time.now)) {
    case Evidence::Next::wait: return;
    case Evidence::Next::reconnect: return me_.emit(Connect{node});
    case Evidence::Next::give_up:
      return found_down(node,
                        was_connected ? "it closes each connection without an answer"
                                      : "it accepts no connection",
                        time, Gossip::Audience::few);
  }
}

// A connection that closes is the fastest evidence, so there is one to every up member. Each begins
// with those behind its own name, so that many that start at once do not begin with the same one.
void Verdicts::connect_to(const std::vector<Term>& members, Time time) {
  const auto connect = [&](const Term& node) {
    if (node != me_.self && me_.up.is_member(node) && evidence_.may_connect(node, time.now))
      me_.emit(Connect{node});
  };
  const auto own = std::ranges::partition_point(
      members, [this](const Term& node) { return compare(node, me_.self) < 0; });
  std::for_each(own, members.end(), connect);
  std::for_each(members.begin(), own, connect);
}

// ---- silence --------------------------------------------------------------------------------

void Verdicts::heard(const Term& node, Time time) {
  if (evidence_.heard(node, time.now)) me_.log(Level::info, to_text(node) + " answers after all");
}

void Verdicts::judge_silence(Time time) {
  for (const Term& node : evidence_.given_up(me_.up, time.now)) {
    silent_at_ = time.now;
    found_down(node, "it has failed to answer twice", time, Gossip::Audience::all);
  }
  const std::vector<Term> missing = evidence_.missing(me_.up, time.now);
  for (const Term& node : missing) suspect(node, time);
  for (const Term& node : missing) gossip_.send_sets(node, time);
}

// The member is asked. So is a third one that answers: has it removed the member as well?
void Verdicts::suspect(const Term& node, Time time) {
  evidence_.suspect(node, time.now);
  ask(node);
  std::vector<Term> thirds = me_.others_up();
  std::erase_if(thirds, [&](const Term& each) {
    return each == node || evidence_.is_suspected(each) || evidence_.is_asked(each);
  });
  std::string text = to_text(node) + " has not answered, so this node asks it again";
  if (!thirds.empty()) {
    const Term& third = thirds[me_.random() % thirds.size()];
    ask(third);
    text += ", and asks " + to_text(third) + " about it";
  }
  me_.log(Level::info, text);
}

bool Verdicts::may_be_cut(Instant now) const {
  return me_.is_great() && silent_at_ && now - *silent_at_ < kCutSuspected;
}

// ---- answers --------------------------------------------------------------------------------

// A member that does not count itself up is leaving, standing aside or starting: its own affair.
// A legacy member that has removed everybody and itself gossips with nobody until it is told. One
// with healed timestamps may read its own set differently (cluster/crdt/lww_set.h).
bool Verdicts::answered(const Term& node, const LwwSet& up, Time time) {
  const LwwSet::Stamps* const own = up.find(node);
  const bool stranded = !evidence_.is_ours(node) && own && (own->healed || up.members().empty());
  if (!up.is_member(node) && !stranded) return concede(node, time), false;
  for (const Term& gone : evidence_.also_removed(node, removed_by(up), me_.up))
    found_down(gone, "it does not answer, and " + to_text(node) + " has removed it, too", time,
               Gossip::Audience::all);
  const bool contested = contested_.contains(node);
  if (me_.up.is_member(node) && !contested) return false;
  me_.up.merge(without_contested(up, node, time));
  if (contested) me_.log(Level::info, to_text(node) + " answers, so it stays up");
  found_up(
      node,
      to_text(node) + (contested ? " was removed by another member and answers" : " answers again"),
      time);
  return true;
}

void Verdicts::not_answered(const Term& node, bool reachable, Time time) {
  // The node may be connected and its NanoRing be gone.
  const bool no_nano_ring = !reachable && evidence_.is_connected(node);
  if (no_nano_ring && evidence_.is_suspected(node) && me_.up.is_member(node))
    return found_down(node, "it does not answer and runs no NanoRing", time, Gossip::Audience::all);
  concede(node, time);
}

// ---- removals by third members --------------------------------------------------------------

void Verdicts::merge_up(const LwwSet& up, const Term& sender, Time time) {
  me_.up.merge(without_contested(up, sender, time));
  end_contests(up);
}

// Up here, and removed there.
std::vector<Term> Verdicts::removed_by(const LwwSet& up) const {
  std::vector<Term> removed;
  for (const auto& [node, stamps] : up.entries()) {
    if (stamps.is_member() || node == me_.self) continue;
    const LwwSet::Stamps* ours = me_.up.find(node);
    if (ours != nullptr && ours->is_member() && stamps.removed > ours->added)
      removed.push_back(node);
  }
  return removed;
}

// What is to be believed at once. What a member says of itself is: one that leaves answers nothing
// afterwards. A sender with this member's own name stands for one that leaves.
LwwSet Verdicts::without_contested(LwwSet up, const Term& sender, Time time) {
  std::vector<Term> to_ask;
  for (const Term& node : removed_by(up)) {
    // A sender that is away has judged from behind a cut. When that heals, OTP's global may close
    // the connections among the others for a moment.
    const bool is_doubtful = me_.is_away(sender) || contested_.contains(node);
    const bool may_live =
        evidence_.is_heard(node, time.now) || (is_doubtful && !evidence_.is_suspected(node));
    const bool believed = !me_.takes_part() || sender == me_.self || sender == node ||
                          !me_.nodes.is_member(node) || !may_live;
    if (believed) contested_.forget(node);
    else if (!contested_.merge(up.extract(node))) continue;  // contested already
    else to_ask.push_back(node);
    evidence_.removed_elsewhere(node);
  }
  if (!to_ask.empty()) ask_contested(to_ask, sender, time);
  return up;
}

void Verdicts::ask_contested(const std::vector<Term>& nodes, const Term& sender, Time time) {
  const std::size_t more = nodes.size() - 1;
  me_.log(Level::info, to_text(sender) + " has removed " + to_text(nodes.front()) +
                           (more == 0 ? ", so this node checks whether it is down"
                                      : " and " + std::to_string(more) +
                                            " more, so this node checks whether they are down"));
  for (const Term& node : nodes) {
    if (!me_.is_great() || !evidence_.is_ours(node)) ask(node);
    else
      ask_soon(node, Step::tell_of_removal,
               more < kManyRemoved ? kFewContestSpread : kContestSpread, time);
  }
}

// The member did not answer, or does not count itself up any more.
void Verdicts::concede(const Term& node, Time time) {
  const LwwSet removal = contested_.extract(node);
  if (removal.names() == 0 || !me_.up.merge(removal)) return;
  silent_at_ = time.now;
  up_changed_("since another member has removed it, and it does not answer", time);
}

// Contests are over where `news` are newer than the removal.
void Verdicts::end_contests(const LwwSet& news) {
  if (contested_.names() == 0) return;
  for (const auto& [node, stamps] : news.entries()) {
    const LwwSet::Stamps* removal = contested_.find(node);
    const LwwSet::Stamps* ours = removal ? me_.up.find(node) : nullptr;
    if (ours != nullptr && ours->added && removal->removed && ours->added >= removal->removed)
      contested_.forget(node);
  }
}

// ---- questions ------------------------------------------------------------------------------

void Verdicts::ask(const Term& node) {
  if (evidence_.ask(node)) me_.emit(AskSet{node, RingSet::up});
}

void Verdicts::ask_if_away(const Term& node, Time time) {
  if (!me_.takes_part() || !me_.is_away(node)) return;
  if (me_.is_great()) ask_soon(node, Step::ask, kReturnSpread, time);
  else ask(node);
}

void Verdicts::ask_soon(const Term& node, Step step, Duration spread, Time time) {
  if (questions_.contains(node)) return;
  const auto after = me_.random() % static_cast<std::uint64_t>(spread.count());
  put_question(node, {time.now + Duration(static_cast<std::int64_t>(after)), step});
}

void Verdicts::put_question(const Term& node, Question question) {
  questions_[node] = question;
  questions_at_ = std::min(questions_at_.value_or(question.at), question.at);
}

void Verdicts::ask_due(Time time) {
  if (!questions_at_ || *questions_at_ > time.now) return;
  questions_at_.reset();
  std::vector<std::pair<Term, Step>> due;
  for (const auto& [node, question] : questions_) {
    if (question.at <= time.now) due.emplace_back(node, question.step);
    else questions_at_ = std::min(questions_at_.value_or(question.at), question.at);
  }
  for (const auto& [node, step] : due) {
    questions_.erase(node);
    const bool contested = contested_.contains(node);
    if (!me_.takes_part() || (!contested && !me_.is_away(node))) continue;
    if (step == Step::tell_of_removal && contested && evidence_.is_ours(node)) {
      // A member that lives puts itself back and tells all. One that leaves does not.
      RingSets removal{{}, me_.up.only({node})};
      removal.up.merge(contested_.only({node}));
      gossip_.tell(node, removal);
      put_question(node, {time.now + kContestPatience, Step::concede});
    } else if (step == Step::concede && contested) {
      concede(node, time);
    } else {
      ask(node);
    }
  }
}

}  // namespace supervisorring
