#include "cluster/serverring/ring_member.h"

#include <algorithm>

#include "cluster/serverring/limits.h"
#include "cluster/serverring/node_sets.h"
#include "otp/term/extent.h"
#include "supervisorring/external_format.h"

namespace supervisorring {

using namespace serverring;

namespace {

std::size_t bytes_of(const Term& term) { return external_form(term).size(); }

}  // namespace

namespace serverring {

Kept kept_of_new(const Term& self, Term payload, std::uint64_t random) {
  const Term actor = tuple(self, integer(static_cast<std::int64_t>(random & kMaxEvent)));
  const Term nodes = crdt::update(crdt::set(), tuple(atom("add"), self), {actor}).value();
  return {actor, nodes, crdt::set(), std::move(payload)};
}

// A file that does not name this member is not its own; it belongs to the ring all the same.
Result<bool> read_ring_file(BytesView content, Kept& kept) {
  const auto nodes = decode_whole(content);
  if (!nodes) return Error{nodes.error()};
  if (const auto good = check_nodes(*nodes); !good) return good;
  kept.nodes = *nodes;
  const Term& self = kept.actor[0];
  if (!holds(kept.nodes, self))
    kept.nodes = crdt::update(kept.nodes, tuple(atom("add"), self), {kept.actor}).value();
  return true;
}

}  // namespace serverring

RingMember::RingMember(Term self, Term pid, Kept kept, std::function<std::uint64_t()> random)
    : self_(std::move(self)),
      pid_(std::move(pid)),
      random_(std::move(random)),
      kept_(std::move(kept)),
      said_up_(up()) {
  meet_members();
}

// ---- looking -----------------------------------------------------------------------------------

std::vector<Term> RingMember::nodes() const {
  const auto nodes = crdt::value(kept_.nodes);
  return {nodes.elements().begin(), nodes.elements().end()};
}

std::vector<Term> RingMember::forced_down() const {
  const auto nodes = crdt::value(kept_.forced_down);
  return {nodes.elements().begin(), nodes.elements().end()};
}

std::vector<Term> RingMember::up() const {
  std::vector<Term> nodes;
  for (const Term& node : this->nodes()) {
    const auto peer = peers_.find(node);
    const bool is_up = node == self_ || (peer != peers_.end() && peer->second.up);
    if (is_up && !is_forced_down(node)) nodes.push_back(node);
  }
  return nodes;
}

bool RingMember::is_forced_down(const Term& node) const { return holds(kept_.forced_down, node); }

// What it was told has reached it: it would have asked again, or be down. The relay tells all.
std::int64_t RingMember::missing_in(const Peer& peer) const {
  Vclock known;
  if (peer.payload.is_map()) known = clock_of(peer.payload);
  if (const Term* told = peer.told.state.find("payload")) known.join(clock_of(*told));
  if (const Term* node = relay(); node != nullptr && peer.up)
    if (const Term& said = peers_.at(*node).payload; said.is_map()) known.join(clock_of(said));
  const Vclock mine = clock_of(kept_.payload);
  std::int64_t missing = 0;
  for (const auto& [actor, event] : mine.entries())
    missing += std::max<std::int64_t>(0, event - known.event_of(actor));
  return missing;
}

Term RingMember::status() const {
  std::vector<Term::Pair> members;
  for (const auto& [node, peer] : peers_)
    members.emplace_back(
        node,
        Term::map({{atom("up"), Term::boolean(peer.up)},
                   {atom("forced_down"), Term::boolean(is_forced_down(node))},
                   {atom("behind"), integer(missing_in(peer))},
                   {atom("heard"), peer.heard_ago ? integer(*peer.heard_ago) : atom("never")}}));
  const auto clock = static_cast<std::int64_t>(clock_of(kept_.payload).entries().size());
  return Term::map({{atom("up"), Term::list(up())},
                    {atom("payload_bytes"), Term::unsigned_integer(bytes_of(kept_.payload))},
                    {atom("clock_entries"), integer(clock)},
                    {atom("members"), Term::map(std::move(members))}});
}

// ---- inputs ------------------------------------------------------------------------------------

void RingMember::reached(const Term& node) {
  const auto peer = peers_.find(node);
  if (peer == peers_.end() || std::exchange(peer->second.up, true)) return;
  look_who_is_up_ = true;
  if (!is_forced_down(node)) tell_state(node, peer->second);
}

// What it has said last may have reached nobody else.
void RingMember::lost(const Term& node) {
  static_cast<void>(merge_heard());
  if (const auto peer = peers_.find(node); peer != peers_.end()) peer->second = Peer();
  look_who_is_up_ = unsent_ = true;
}

Result<bool> RingMember::update(const Term& operation, std::chrono::microseconds wall) {
  // The OTP releases of the other members are not known here.
  const TermExtent extent = measure(operation);
  for (const auto& cause : {too_deep_to_share(extent), beyond_some_otp(extent)})
    if (cause) return Error{"the operation cannot be replicated: " + *cause};
  auto payload = crdt::update(kept_.payload, operation, {kept_.actor, wall});
  if (!payload) return Error{payload.error()};
  std::size_t bytes = payload_bytes_ + bytes_of(operation);
  if (bytes > kMaxPayloadBytes) bytes = bytes_of(*payload);
  if (bytes > kMaxPayloadBytes)
    return Error{"the payload would be larger than " + std::to_string(kMaxPayloadBytes >> 20) +
                 " MiB"};
  payload_bytes_ = bytes;
  kept_.payload = std::move(*payload);
  is_numbered_ = false;
  unsent_ = true;
  return true;
}

void RingMember::change_set(Term& set, const char* operation, const Term& element) {
  set = crdt::update(set, tuple(atom(operation), element), {kept_.actor}).value();
  is_numbered_ = false;
  unsent_ = true;
  meet_members();
}

void RingMember::add_node(const Term& node) {
  if (!holds(kept_.nodes, node)) change_set(kept_.nodes, "add", node);
}
void RingMember::del_node(const Term& node) {
  if (holds(kept_.nodes, node)) change_set(kept_.nodes, "remove", node);
}
void RingMember::force_down(const Term& node) {
  if (!is_forced_down(node)) change_set(kept_.forced_down, "add", node);
}
void RingMember::unforce_down(const Term& node) {
  if (is_forced_down(node)) change_set(kept_.forced_down, "remove", node);
}

void RingMember::tick() {
  removed_for_ = holds(kept_.nodes, self_) ? 0 : removed_for_ + 1;
  if (removed_for_ == kStaysRemoved) effects_.insert(effects_.end(), {Keep{}, Removed{}});
  answered_.clear();
  ask_for_missing();
  std::vector<Term> active;
  for (auto& [node, peer] : peers_) {
    if (peer.heard_ago) ++*peer.heard_ago;
    if (peer.silent > 0 && ++peer.silent == kSilent) unsent_ = true;
    if (peer.up && !is_forced_down(node)) active.push_back(node);
    if (peer.up || --peer.ask_in > 0) continue;
    peer.ask_in = kAskAgain;
    effects_.push_back(Ask{node});
  }
  if (!active.empty()) gossip(active[random_() % active.size()]);
}

void RingMember::rested() { resting_ = false; }

// Asks who is new. Who was removed is told so: nobody will speak to it from now on.
void RingMember::meet_members() {
  look_who_is_up_ = true;
  for (const Term& node : nodes()) {
    if (node == self_ || peers_.contains(node)) continue;
    peers_[node].ask_in = kAskAgain;
    effects_.push_back(Ask{node});
  }
  for (auto peer = peers_.begin(); peer != peers_.end();) {
    const bool stays = holds(kept_.nodes, peer->first);
    if (!stays && peer->second.up) tell_state(peer->first, peer->second);
    peer = stays ? std::next(peer) : peers_.erase(peer);
  }
}

// ---- outputs -----------------------------------------------------------------------------------

std::vector<Effect> RingMember::take_effects() {
  if (unsent_ && !resting_) pass_on();
  std::vector<Effect> effects;
  const bool is_member = holds(kept_.nodes, self_);
  if (is_member && !(kept_.nodes == file_)) {  // before anybody hears of it
    file_ = kept_.nodes;
    effects.push_back(Keep{external_form(file_)});
  }
  std::ranges::move(effects_, std::back_inserter(effects));
  effects_.clear();
  if (std::exchange(payload_changed_, false)) effects.push_back(PayloadChanged{});
  if (!std::exchange(look_who_is_up_, false)) return effects;
  if (auto now_up = up(); now_up != said_up_) {
    effects.push_back(UpChanged{said_up_, now_up});
    said_up_ = std::move(now_up);
  }
  return effects;
}

}  // namespace supervisorring
