#include "cluster/serverring/ring_member.h"

#include <algorithm>

#include "cluster/crdt/vclock.h"
#include "cluster/serverring/limits.h"
#include "cluster/serverring/patch.h"
#include "otp/term/extent.h"
#include "otp/term/map_walk.h"
#include "supervisorring/external_format.h"

namespace supervisorring {

using namespace serverring;

namespace {

std::size_t bytes_of(const Term& term) { return external_form(term).size(); }

bool holds(const Term& set, const Term& element) {
  return set.at("entries").find(element) != nullptr;
}

// A register has none.
Vclock clock_of(const Term& payload) {
  const Term* clock = payload.find("vclock");
  return clock == nullptr ? Vclock() : Vclock(*clock);
}

// A set of nodes that came from elsewhere is one.
Result<bool> check_nodes(const Term& set) {
  if (const auto good = crdt::check(set); !good) return good;
  const Term* entries = set.find("entries");
  if (!(set.at("__struct__") == crdt::set().at("__struct__")) || entries->size() > kMaxNodes)
    return Error{"expected a set of nodes"};
  for (const auto& [node, dots] : entries->pairs())
    if (!node.is_atom()) return Error{"expected a node, got " + to_text(node, 100)};
  return true;
}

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

RingMember::RingMember(Term self, Term pid, Kept kept, SharedFunction<std::uint64_t()> random)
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

std::vector<serverring::Effect> RingMember::take_effects() {
  if (unsent_ && !resting_) pass_on();
  std::vector<serverring::Effect> effects;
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
