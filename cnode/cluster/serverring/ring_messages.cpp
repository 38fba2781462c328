// What a member tells the others, and takes from them.
#include <algorithm>

#include "cluster/serverring/limits.h"
#include "cluster/serverring/node_sets.h"
#include "cluster/serverring/patch.h"
#include "cluster/serverring/ring_member.h"
#include "otp/term/map_walk.h"
#include "supervisorring/external_format.h"

namespace supervisorring {

using namespace serverring;

// ---- telling -----------------------------------------------------------------------------------

const RingMember::Told& RingMember::now() {
  if (!std::exchange(is_numbered_, true))
    now_ = {++last_number_, Term::map({{atom("forced_down"), kept_.forced_down},
                                       {atom("from_node"), list({self_})},
                                       {atom("node_set"), kept_.nodes},
                                       {atom("payload"), kept_.payload}})};
  return now_;
}

void RingMember::tell_state(const Term& node, Peer& peer) {
  EditedMap state(now().state);
  state.put(atom("supervisorring"), tuple(pid_, integer(now_.number)));
  effects_.push_back(Send{node, tuple(atom("reconcile"), state.term())});
  peer.told = now_;
}

// Members that were told the same last get the same message, which is made once.
void RingMember::tell(const Term& node, Peer& peer) {
  if (!peer.pid.is_pid()) return tell_state(node, peer);
  const std::int64_t base = peer.told.number;
  if (base != patch_.base || now().number != patch_.of) {
    const Part part = patch_between(peer.told.state, now().state, kPartBytes);
    const Told next =
        part.more ? Told{++last_number_, patched(peer.told.state, part.patch).value(), 0, false}
                  : now_;
    patch_ = {base, now_.number, next,
              tuple(atom("changes"), pid_, integer(base), integer(next.number),
                    atom(part.more ? "more" : "all"), part.patch)};
  }
  effects_.push_back(Send{node, patch_.message});
  peer.told = patch_.next;
  if (peer.told.number != now_.number) unsent_ = true;  // the next part
}

bool RingMember::is_of_ours(const Term& node, const Peer& peer) const {
  return peer.up && peer.pid.is_pid() && !is_forced_down(node);
}

// If each member told all others, each change would go along with those of everybody who has heard
// of it. So all tell one, the first of ours that is up, and that one tells all. nullptr: this one.
const Term* RingMember::relay() const {
  for (const auto& [node, peer] : peers_) {
    if (compare_exact(self_, node) < 0) return nullptr;
    if (is_of_ours(node, peer) && peer.silent < kSilent) return &node;
  }
  return nullptr;
}

void RingMember::pass_on() {
  unsent_ = false;
  const Term* relay = this->relay();
  for (auto& [node, peer] : peers_) {
    if (!is_of_ours(node, peer) || peer.told.number == now().number) continue;
    // The relay also tells a member what it has from that one: so that one knows that it is heard.
    const bool is_due = relay == nullptr ? true
                        : &node != relay ? !peer.told.is_whole
                                         : peer.has != now_.number;
    if (!is_due) continue;
    tell(node, peer);
    resting_ = true;
    if (peer.silent == 0) peer.silent = 1;
  }
  if (resting_) effects_.push_back(Rest{});
}

// Once a second. A member that the relay tells everything hears only how much that was.
void RingMember::gossip(const Term& node) {
  const Term* relay = this->relay();
  Peer& peer = peers_.at(node);
  if (relay == nullptr || *relay == node || !peer.pid.is_pid()) return tell(node, peer);
  const Peer& from = peers_.at(*relay);
  effects_.push_back(Send{node, tuple(atom("has"), pid_, from.pid, integer(from.heard.number))});
}

// ---- taking ------------------------------------------------------------------------------------

Result<bool> RingMember::received(const Term& message) {
  try {
    if (message.is_tagged("reconcile", 2)) return receive_state(message[1]);
    if (message.is_tagged("changes", 6) && message[1].is_pid()) return receive_changes(message);
    if (message.is_tagged("resend", 3)) return receive_resend(message[1], message[2]);
    if (message.is_tagged("has", 4) && message[1].is_pid() && message[2].is_pid() &&
        message[3].is_int64())
      return receive_has(message), true;
  } catch (const BadTerm& error) { return Error{error.what()}; }
  return Error{"expected a message of a GenServerring, got " + to_text(message, 100)};
}

Result<bool> RingMember::receive_state(const Term& state) {
  const Term& from = state.at("from_node");
  const Term node = from.size() == 1 ? from[0] : Term();
  Told heard{0, state, external_form(state).size()};
  Term pid;
  if (const Term* life = state.find("supervisorring")) {
    pid = (*life)[0];
    heard.number = (*life)[1].to_int64();
    if (!pid.is_pid() || !(pid.node() == node) || heard.number < 1)
      return Error{"a state of " + to_text(node, 100) + " by " + to_text(*life, 100)};
    EditedMap plain(state);
    plain.erase(atom("supervisorring"));
    heard.state = plain.term();
  }
  return take(node, pid, std::move(heard));
}

Result<bool> RingMember::receive_changes(const Term& message) {
  const Term &pid = message[1], &node = pid.node(), &patch = message[5];
  const std::int64_t base = message[2].to_int64(), number = message[3].to_int64();
  if (is_forced_down(node)) return true;
  const auto found = peers_.find(node);
  if (found == peers_.end()) return answer_outsider(node), true;
  Peer& peer = found->second;
  if (base != 0 && !(peer.pid == pid && peer.heard.number == base)) {
    effects_.push_back(Send{node, tuple(atom("resend"), pid, self_)});
    return true;
  }
  const Told before = base == 0 ? Told() : peer.heard;
  auto state = patched(before.state, patch);
  if (!state) return Error{state.error()};
  Told heard{number, std::move(*state), before.bytes + external_form(patch).size()};
  if (heard.bytes > kMaxStateBytes) heard.bytes = external_form(heard.state).size();
  if (heard.bytes > kMaxStateBytes) return Error{"the state is larger than a member's may be"};
  peer.pid = pid;
  peer.heard = std::move(heard);
  peer.heard_ago = peer.silent = 0;
  // Of a state that lacks a part, what is missing would count as removed.
  peer.unmerged = message[4].is_atom("all") && (number != base || peer.unmerged);
  if (peer.unmerged && !std::exchange(merge_asked_, true)) effects_.push_back(Merge{});
  return true;
}

Result<bool> RingMember::merge_heard() {
  merge_asked_ = false;
  Result<bool> all = true;
  std::vector<Term> nodes;  // a merge may add peers, and remove some
  for (const auto& [node, peer] : peers_)
    if (peer.unmerged) nodes.push_back(node);
  for (const Term& node : nodes) {
    const auto peer = peers_.find(node);
    if (peer == peers_.end()) continue;
    peer->second.unmerged = false;
    try {
      if (auto taken = take(node, peer->second.pid, peer->second.heard); !taken) all = taken;
    } catch (const BadTerm& error) { all = Error{error.what()}; }
  }
  return all;
}

bool RingMember::has_heard(const Term& what_another_has) const {
  const Term& of = what_another_has[2];
  const auto peer = peers_.find(of.node());
  return of == pid_ || (peer != peers_.end() && peer->second.pid == of &&
                        peer->second.heard.number >= what_another_has[3].to_int64());
}

// What is missing may be under way: that shows until the next tick. Who says what it has of this
// member asks for the rest.
void RingMember::receive_has(const Term& message) {
  const Term& node = message[1].node();
  const auto found = peers_.find(node);
  if (is_forced_down(node)) return;
  if (found == peers_.end()) return answer_outsider(node);
  Peer& peer = found->second;
  peer.heard_ago = 0;
  if (!has_heard(message)) missing_ = message;
  if (!(message[2] == pid_)) return;
  if (peer.told.number != message[3].to_int64()) peer.told = {};
  tell(node, peer);
}

void RingMember::ask_for_missing() {
  if (missing_.is_nil()) return;
  const Term message = std::exchange(missing_, Term());
  const auto peer = peers_.find(message[1].node());
  if (has_heard(message) || peer == peers_.end()) return;
  const std::int64_t number = peer->second.heard.number;
  effects_.push_back(Send{peer->first, tuple(atom("has"), pid_, message[1], integer(number))});
}

// It does not have what it was told, and is told everything.
Result<bool> RingMember::receive_resend(const Term& pid, const Term& node) {
  const auto peer = peers_.find(node);
  if (!(pid == pid_) || peer == peers_.end() || !peer->second.up || is_forced_down(node))
    return true;
  peer->second.told = {};
  tell(node, peer->second);
  return true;
}

Result<bool> RingMember::take(const Term& node, const Term& pid, Told heard) {
  if (node == self_ || is_forced_down(node)) return true;
  if (heard.state.at("payload").is_atom("nil")) {  // the original has none before it hears of one
    EditedMap state(heard.state);
    state.put(atom("payload"), kept_.payload);
    heard.state = state.term();
  }
  for (const auto& [mine, name] : {std::pair(&kept_.nodes, "node_set"),
                                   {&kept_.forced_down, "forced_down"},
                                   {&kept_.payload, "payload"}})
    if (const auto good = check_part(*mine, heard.state.at(name)); !good)
      return Error{std::string(name) + " of " + to_text(node, 100) + ": " + good.error()};
  const Term before = kept_.payload;
  const bool has_nodes = merge_part(kept_.nodes, heard, "node_set");
  const bool has_forced_down = merge_part(kept_.forced_down, heard, "forced_down");
  const bool has_payload = merge_part(kept_.payload, heard, "payload");
  payload_bytes_ += heard.bytes;
  payload_changed_ = payload_changed_ || (!(before == kept_.payload) &&
                                          !(crdt::value(before) == crdt::value(kept_.payload)));
  meet_members();
  const auto found = peers_.find(node);
  if (found == peers_.end()) return answer_outsider(node), true;
  Peer& peer = found->second;
  peer.pid = pid;
  peer.payload = heard.state.at("payload");
  peer.heard = std::move(heard);
  peer.heard_ago = peer.silent = 0;
  if (has_nodes && has_forced_down && has_payload) peer.has = now().number;
  if (!peer.up && peer.ask_in < kAskAgain) {
    peer.ask_in = kAskAgain;
    effects_.push_back(Ask{node});
  }
  return true;
}

// Error: that cannot be.
Result<bool> RingMember::check_part(const Term& mine, const Term& theirs) const {
  if (theirs == mine) return true;
  if (const auto good = &mine == &kept_.payload ? crdt::check(theirs) : check_nodes(theirs); !good)
    return good;
  if (!(theirs.at("__struct__") == mine.at("__struct__")))
    return Error{"expected " + to_text(mine.at("__struct__")) + ", got " +
                 to_text(theirs.at("__struct__"))};
  if (clock_of(theirs).event_of(kept_.actor) > clock_of(mine).event_of(kept_.actor))
    return Error{"it knows changes of this member that were never made"};
  return true;
}

// Whether both are alike now. Then they are kept once.
bool RingMember::merge_part(Term& mine, Told& heard, const char* name) {
  Term theirs = heard.state.at(name);
  if (!(theirs == mine)) {
    Term merged = crdt::merge(mine, theirs);
    if (!(merged == mine)) mine = std::move(merged), is_numbered_ = false, unsent_ = true;
  }
  if (!(theirs == mine)) return false;
  EditedMap state(heard.state);
  state.put(atom(name), mine);
  heard.state = state.term();
  return true;
}

// It is told that it was removed, unless this member was. Once a tick, whatever it says.
void RingMember::answer_outsider(const Term& node) {
  if (!node.is_atom() || !holds(kept_.nodes, self_) || std::ranges::count(answered_, node) > 0)
    return;
  answered_.push_back(node);
  Peer outsider;
  tell_state(node, outsider);
}

}  // namespace supervisorring
