#include "cluster/gossip/gossip.h"

#include <algorithm>

namespace supervisorring {

using namespace membership;

void Gossip::announce(const std::vector<Term>& names, Time time, Audience audience) {
  if (!me_.takes_part()) return;
  unannounced_.insert(unannounced_.end(), names.begin(), names.end());
  audience_ = std::max(audience_, audience);
  Instant at = me_.record_at.value_or(time.now);
  if (announced_at_) at = std::max(at, *announced_at_ + kBurstPause);
  if (at > time.now) announce_at_ = at;
  else announce_now(time);
}

void Gossip::announce_now(Time time) {
  announce_at_.reset();
  const Audience audience = std::exchange(audience_, Audience::few);
  const std::vector<Term> names = std::exchange(unannounced_, {});
  if (!me_.takes_part()) return;
  const std::vector<Term> others = me_.others_up();
  if (others.empty()) return;
  announced_at_ = time.now;
  if (!me_.is_great()) {
    for (const Term& node : others) send_sets(node, time);
    return;
  }
  std::vector<Term> by_news, by_gossip;
  for (const Term& node : others) (evidence_.is_ours(node) ? by_news : by_gossip).push_back(node);
  std::size_t news = kMaxLwwNames, gossips = kMaxBurst;
  if (audience != Audience::all)
    news = gossips = audience == Audience::few ? kSeenByAll : kPassedOn;
  tell_all(some_of(std::move(by_news), news), names);
  // Both sets would wait for each connection attempt, which is not worth it for what others know.
  by_gossip =
      audience == Audience::all ? reachable(std::move(by_gossip)) : connected(std::move(by_gossip));
  for (const Term& node : some_of(std::move(by_gossip), gossips)) send_sets(node, time);
}

void Gossip::round(bool may_be_cut, Time time) {
  for (const Term& node : some_of(reachable(me_.others_up()), may_be_cut ? kGossipsInACut : 1))
    me_.is_great() && evidence_.is_ours(node) ? send_digest(node, time) : send_sets(node, time);
}

// In a great ring many members may never answer. So those without a connection are left out, unless
// there are no others.
std::vector<Term> Gossip::reachable(std::vector<Term> nodes) const {
  if (!me_.is_great()) return nodes;
  std::vector<Term> some = connected(nodes);
  return some.empty() ? nodes : some;
}

std::vector<Term> Gossip::connected(std::vector<Term> nodes) const {
  std::erase_if(nodes, [this](const Term& node) { return !evidence_.is_connected(node); });
  return nodes;
}

// Chosen by chance.
std::vector<Term> Gossip::some_of(std::vector<Term> nodes, std::size_t most) {
  if (most >= nodes.size()) return nodes;
  std::vector<Term> some;
  while (some.size() < most) {
    std::swap(nodes[me_.random() % nodes.size()], nodes.back());
    some.push_back(std::move(nodes.back()));
    nodes.pop_back();
  }
  return some;
}

void Gossip::send_sets(const Term& node, Time time) {
  Term reference = make_ref_();
  const Term& ring = ring_in_form(evidence_.form_of(node));
  me_.emit(Send{nano_ring_at(node), reconcile_message(ring, pid_, reference)});
  evidence_.await_ack(std::move(reference), node, time.now);
}

void Gossip::send_digest(const Term& node, Time time) {
  Term reference = make_ref_();
  me_.emit(Tell{node, digest_body(digest(), pid_, reference)});
  evidence_.await_ack(std::move(reference), node, time.now);
}

void Gossip::tell(const Term& node, const RingSets& news) {
  if (news.nodes.names() + news.up.names() > 0)
    me_.emit(Tell{node, news_body(news.nodes, news.up)});
}

void Gossip::tell_all(const std::vector<Term>& nodes, const std::vector<Term>& names) {
  if (nodes.empty() || names.empty()) return;
  const RingSets news = me_.only(names);
  const Term body = news_body(news.nodes, news.up);
  for (const Term& node : nodes) me_.emit(Tell{node, body});
}

// A legacy member that has heard of the removal from a third one takes any gossip of this member
// for a sign of life, and puts it back. So the sender is given as the receiver's own NanoRing.
void Gossip::tell_own_removal(const std::vector<Term>& members) {
  std::vector<Term> by_news;
  for (const Term& node : members) {
    if (me_.is_great() && evidence_.is_ours(node)) {
      by_news.push_back(node);
      continue;
    }
    const Term* pid = evidence_.pid_of(node);
    const Term& ring = ring_in_form(evidence_.form_of(node));
    me_.emit(Send{nano_ring_at(node), reconcile_message(ring, pid ? *pid : pid_, make_ref_())});
  }
  tell_all(by_news, {me_.self});
}

const Term& Gossip::ring_in_form(const MapSetForm& form) {
  if (std::exchange(terms_of_, me_.versions()) != me_.versions()) terms_.clear();
  const auto found = terms_.find(form);
  if (found != terms_.end()) return found->second;
  return terms_.emplace(form, ring_term(me_.nodes.to_term(form), me_.up.to_term(form)))
      .first->second;
}

const Bytes& Gossip::digest() {
  if (std::exchange(digest_of_, me_.versions()) != me_.versions() || digest_.empty())
    digest_ = digest_of_sets(me_.nodes, me_.up);
  return digest_;
}

void Gossip::drop_large_terms() {
  if (me_.is_great()) terms_.clear();
}

}  // namespace supervisorring
