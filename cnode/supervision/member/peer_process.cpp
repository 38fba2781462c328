#include "supervision/member/peer_process.h"

#include <algorithm>

#include "cluster/member/nano_ring.h"
#include "cluster/member/requests.h"
#include "supervision/member/join_guard.h"

namespace supervisorring {

namespace {

constexpr Duration kPeerTick = std::chrono::milliseconds(500);
const Term kPeerTickMessage = atom("$peer_tick");

bool is_hello_or_gossip(const Term& body) {
  return body.is_tagged("hello", 3) || body.is_tagged("hello_back", 3) ||
         body.is_tagged("news", 3) || body.is_tagged("digest", 4);
}

void tell_manager(ProcessContext& context, SupervisorState& sup, const Term& node, PeerKind kind) {
  sup.definition_box.notify(context, MemberEvent::owners_changed);
  sup.tell_manager(context, [=](auto& manager, Instant now) { manager.peer_is(node, kind, now); });
}

}  // namespace

void PeerProcess::started(ProcessContext& context) {
  parts_.peer_box.open(context.self());
  parts_.policy.started();
  parts_.resolver.started(context);
  parts_.draining.started(context);
  parts_.weights.started();
  parts_.connected.started(context);
  parts_.views.started(context);
  if (parts_.stores.database) parts_.stores.database->started(context);
  parts_.peer_box.notify(context, MemberEvent::member_started);
  if (parts_.supervisors.by_name.empty() && parts_.settings.host->kind() == MemberKind::native)
    context.log(LogLevel::notice, "this node runs no children: it was given no --supervisor");
  context.monitor_nodes();
  context.send_after(kPeerTick, context.self(), kPeerTickMessage);
}

void PeerProcess::handle_message(ProcessContext& context, const Term& message) {
  if (parts_.views.handle_tick(context, message) ||
      parts_.stores.records.handle_timer(context, message))
    return;
  if (parts_.peer_box.handle(context, message)) {
    all_known_ = false;
  } else if (message.is_tagged("supervisorring_peer", 3)) {
    handle_peer_message(context, message);
  } else if (message.is_tagged("nodeup", 2)) {
    handle_nodeup(context, message[1]);
  } else if (message.is_tagged("nodedown", 2)) {
    handle_nodedown(context, message[1]);
  } else if (message.is_tagged("DOWN", 5)) {
    handle_down(context, message[1], message[4]);
  } else if (message.is_atom("$announce")) {
    handle_announce(context);
  } else if (message.is_tagged("$announce", 2)) {
    announce_supervisor(context, message[1]);
  } else if (message == kPeerTickMessage) {
    tick(context);
  } else if (message.is_tagged("$gen_call", 3)) {
    if (message[2].is_tagged("may_join", 2)) handle_may_join(context, message[1], message[2][1]);
    else if (message[2].is_tagged("added", 2)) handle_added(context, message[1], message[2][1]);
    else context.reply(message[1], tuple(atom("error"), tuple(atom("unknown_call"), message[2])));
  }
  handle_ring(context);
  // Most messages are about children or checkpoints, and change nothing that a view depends on.
  const bool is_news = !message.is_tagged("supervisorring_peer", 3) ||
                       message[2].is_tagged("hello", 3) || message[2].is_tagged("hello_back", 3) ||
                       message[2].is_tagged("leaving", 2) || message[2].is_tagged("runs", 5);
  if (is_news && parts_.policy.refresh(context)) handle_announce(context);
  if (is_news) parts_.views.refresh(context);
  else parts_.views.check_replicas(context);
  if (is_news || message[2].is_tagged("views", 2)) parts_.read_lease.refresh(context);
}

// ---- nodes ----------------------------------------------------------------------------------

void PeerProcess::handle_nodeup(ProcessContext& context, const Term& node) {
  if (parts_.peers.connected.size() >= kMaxPeers && !parts_.peers.connected.contains(node)) return;
  all_known_ = false;
  parts_.peers.left.erase(node);
  parts_.peers.connected[node] =
      PeerInfo{std::nullopt, context.time().now, false, context.monitor(tuple(kPeerName, node))};
  send_hello(context, node, false);
}

void PeerProcess::handle_nodedown(ProcessContext& context, const Term& node) {
  all_known_ = false;
  if (const PeerInfo* const peer = parts_.peers.find(node); peer && peer->leaving)
    parts_.peers.left[node] = peer->has_failed ? Stopping::after_fault : Stopping::gracefully;
  parts_.peers.connected.erase(node);
  for (PeerTopic* topic : parts_.topics) topic->gone(context, node);
  parts_.settings.host->unkeep(tuple(atom("gate"), node));
  std::erase_if(early_asks_, [&](const auto& early) { return early.first == node; });
  for (const auto& [name, sup] : parts_.supervisors)
    sup->tell_manager(context, [=](auto& manager, Instant now) { manager.peer_gone(node, now); });
}

// A node without a peer process is a legacy member: no need to wait for the time-out.
void PeerProcess::handle_down(ProcessContext& context, const Term& monitor, const Term& reason) {
  if (!reason.is_atom("noproc")) return;
  for (auto& [node, peer] : parts_.peers.connected) {
    if (peer.monitor != monitor || peer.hello) continue;
    peer.has_no_such_process = true;
    if (std::exchange(peer.legacy, true)) return;
    tell_gate(node);
    return became_legacy(context, node);
  }
}

// Tells the BEAM beside this program whether `node` has a gate, which callers there then use. A C
// node has none either, but unlike a legacy member it knows the requests of this program.
void PeerProcess::tell_gate(const Term& node) {
  const PeerInfo& peer = parts_.peers.connected.at(node);
  parts_.settings.host->keep(tuple(atom("gate"), node),
                             peer.hello ? Term::boolean(peer.is_beam()) : atom("legacy"));
}

void PeerProcess::tick(ProcessContext& context) {
  if (!all_known_) refresh_all(context);
  std::erase_if(parts_.peers.left,
                [this](const auto& each) { return !parts_.ring.is_member(each.first); });
  for (PeerTopic* topic : parts_.topics) topic->tick(context);
  parts_.native.look_at_callbacks(context);
  for (const auto& [name, sup] : parts_.supervisors)
    for (const std::string& line : sup->servers->take_warnings(sup->name, context.time().now))
      context.log(LogLevel::warning, line);
  parts_.resolver.forget_strangers(context);
  parts_.resolver.ask_legacy(context);
  if (nudge_at_ && *nudge_at_ <= context.time().now) nudge_legacy(context);
  context.send_after(kPeerTick, context.self(), kPeerTickMessage);
}

// Takes long in a great ring, so it is left out while everybody is known.
void PeerProcess::refresh_all(ProcessContext& context) {
  const Instant now = context.time().now;
  all_known_ = true;
  for (auto& [node, peer] : parts_.peers.connected) {
    all_known_ = all_known_ && (peer.hello || (peer.legacy && peer.has_no_such_process));
    if (peer.hello || peer.legacy || now - peer.since < kHelloTimeout) continue;
    peer.legacy = true;
    tell_gate(node);
    became_legacy(context, node);
  }
  for (const Term& node : parts_.ring.up()) {
    if (node == context.node_name() || context.is_connected(node)) continue;
    all_known_ = false;
    context.connect(node);
  }
  parts_.resolver.tick(context);
  tell_of_partitions(context);
}

// Logs one line when members begin to disagree, and one when they agree again.
void PeerProcess::tell_of_partitions(ProcessContext& context) {
  std::string others, legacy;
  for (const Term& node : parts_.ring.up()) {
    const PeerInfo* peer = parts_.peers.find(node);
    if (!peer || node == context.node_name()) continue;
    if (peer->hello && peer->hello->partitions != atom(name_of(parts_.views.identity().policy())))
      others += " " + to_text(node) + " (" + to_text(peer->hello->partitions) + ")";
    if (peer->legacy && parts_.views.identity().policy() == PartitionPolicy::quorum)
      legacy += " " + to_text(node);
  }
  std::string text;
  if (!others.empty())
    text = "members disagree on what a partition does: here " +
           std::string(name_of(parts_.views.identity().policy())) + "," + others;
  if (!legacy.empty())
    text +=
        (text.empty() ? "" : "; ") +
        std::string(
            "quorum guarantees nothing while members run the Elixir library, which keeps all:") +
        legacy;
  if (text == told_of_partitions_) return;
  told_of_partitions_ = text;
  if (text.empty()) context.log(LogLevel::notice, "all members agree on what a partition does");
  else context.log(LogLevel::warning, text);
}

// The first member of ours by name does this, and any that has just come: the others may not have
// noticed that it was away.
void PeerProcess::nudge_legacy(ProcessContext& context) {
  nudge_at_.reset();
  if (std::exchange(nudge_again_, false)) nudge_at_ = context.time().now + kNudgeAgain;
  const bool first_time = !std::exchange(nudged_, true);
  std::vector<Term> legacy;
  for (const Term& node : parts_.ring.up()) {
    const PeerInfo* peer = parts_.peers.find(node);
    if (peer && peer->legacy) legacy.push_back(node);
    // That member does it.
    else if (!first_time && compare(node, context.node_name()) < 0) return;
  }
  for (const Term& node : legacy)
    for (const auto& [name, sup] : parts_.supervisors)
      if (sup->runs()) nudge_if_needed(context, node, sup);
}

// The original's child manager casts sync_children to itself when its ring changes. It then also
// ends children that no handler names yet. So only a member that runs another's child gets it.
void PeerProcess::nudge_if_needed(ProcessContext& context, const Term& node,
                                  const std::shared_ptr<SupervisorState>& sup) {
  context.call(tuple(sup->name, node), atom("which_children"), CallOptions{kListTimeout},
               [this, node, sup](ProcessContext& later, CallResult answer) {
                 if (!answer.ok || !answer.value.is_proper_list() || !sup->runs()) return;
                 const auto is_anothers = [&](const Term& child) {
                   if (!child.is_tuple(4) || !child[1].is_pid()) return false;
                   const auto owner = parts_.resolver.owner_of(*sup, child[0]);
                   return owner.node && *owner.node != node;
                 };
                 if (std::ranges::any_of(answer.value.elements(), is_anothers))
                   later.cast(tuple(name_of_child_manager(sup->name), node), atom("sync_children"));
               });
}

void PeerProcess::handle_ring(ProcessContext& context) {
  if (parts_.ring.leaving() && !told_leaving_) {
    told_leaving_ = true;
    if (parts_.views.majorities().stopping() == Stopping::after_fault) handle_announce(context);
    for (const auto& [node, peer] : parts_.peers.connected)
      if (peer.hello) tell_leaving(context, node, peer);
  }
  if (parts_.ring.format() != last_format_) {
    last_format_ = parts_.ring.format();
    handle_announce(context);
  }
  if (parts_.ring.ring() == last_ring_) return;
  all_known_ = false;
  last_ring_ = parts_.ring.ring();
  for (PeerTopic* topic : parts_.topics) topic->ring_changed(context);
  parts_.resolver.tick(context);
  nudge_at_ = context.time().now + kNudgeAfter;
  nudge_again_ = true;
  for (const Term& node : parts_.ring.up())
    if (node != context.node_name() && !context.is_connected(node)) context.connect(node);
  for (const auto& [name, sup] : parts_.supervisors)
    sup->definition_box.notify(context, MemberEvent::ring_changed);
  parts_.supervisors.notify_managers(context, MemberEvent::ring_changed);
  for (const auto& [node, ask] : std::exchange(early_asks_, {})) handle_ask(context, node, ask);
}

// ---- messages -------------------------------------------------------------------------------

void PeerProcess::send_hello(ProcessContext& context, const Term& node, bool answer) {
  PeerHello hello;
  hello.answer = answer;
  hello.kind = atom(parts_.settings.host->kind() == MemberKind::beam ? "beam" : "cnode");
  // A BEAM may start any supervisor, so it names them only to leave one out.
  if (parts_.settings.host->kind() == MemberKind::native ||
      std::ranges::any_of(parts_.supervisors,
                          [](const auto& each) { return !each.second->lacking.empty(); }))
    hello.named.emplace();
  for (const auto& [name, sup] : parts_.supervisors) {
    if (hello.named && sup->lacking.empty()) hello.named->push_back(sup->name);
    if (!sup->runs()) continue;
    hello.supervisors.push_back(sup->name);
    if (!sup->flags.members.is_all()) hello.members.emplace(sup->name, sup->flags.members);
  }
  hello.otp = otp_of_hash_format(parts_.ring.format());
  hello.partitions = atom(name_of(parts_.views.identity().policy()));
  if (const auto peer = parts_.peers.connected.find(node); peer != parts_.peers.connected.end()) {
    if (!peer->second.key.is_reference()) peer->second.key = context.make_ref();
    hello.key = peer->second.key;
    if (peer->second.is_outdated()) hello.supervisors.clear();
  }
  std::vector<Term::Pair> entries{{atom("release"), to_term(kThisRelease)}};
  if (parts_.views.majorities().stopping() == Stopping::after_fault)
    entries.emplace_back(atom("stop"), atom("fault"));
  for (const PeerTopic* topic : parts_.topics)
    if (auto entry = topic->entry()) entries.push_back(std::move(*entry));
  hello.entries = Term::map(std::move(entries));
  context.send(tuple(kPeerName, node), encode_peer_message({context.self(), std::move(hello)}));
}

void PeerProcess::tell_leaving(ProcessContext& context, const Term& node, const PeerInfo& peer) {
  if (peer.hello->key.is_reference())
    context.send(tuple(kPeerName, node),
                 encode_peer_message({context.self(), PeerLeaving{peer.hello->key}}));
}

void PeerProcess::handle_announce(ProcessContext& context) {
  all_known_ = false;
  for (const auto& [node, peer] : parts_.peers.connected) send_hello(context, node, false);
  parts_.resolver.refresh(context);
}

// A node that has no peer process yet will ask for a hello when it gets one.
void PeerProcess::announce_supervisor(ProcessContext& context, const Term& name) {
  const SupervisorState* const sup = parts_.supervisors.find(name);
  if (sup == nullptr) return;
  const PeerRuns runs{name, sup->runs(), sup->flags.members, sup->lacking.empty()};
  const Term news = encode_peer_message({context.self(), runs});
  for (const auto& [node, peer] : parts_.peers.connected) {
    if (peer.hello && !peer.is_outdated()) context.send(tuple(kPeerName, node), news);
    else if (peer.hello || !peer.has_no_such_process) send_hello(context, node, false);
  }
  parts_.resolver.refresh(context, {name});
}

void PeerProcess::handle_runs(ProcessContext& context, const Term& node, const PeerRuns& news) {
  PeerInfo* const peer = parts_.peers.find(node);
  if (peer == nullptr || !peer->hello) return;
  peer->hello->apply(news);
  parts_.resolver.on_runs(node, news);
  parts_.resolver.refresh(context, {news.supervisor});
  if (SupervisorState* const sup = parts_.supervisors.find(news.supervisor))
    tell_manager(context, *sup, node, peer->kind_for(sup->name));
}

void PeerProcess::became_legacy(ProcessContext& context, const Term& node) {
  parts_.resolver.is_legacy(node);
  parts_.resolver.refresh(context);
  parts_.resolver.ask_legacy(context);
  tell_managers(context, node);
}

void PeerProcess::handle_peer_message(ProcessContext& context, const Term& message) {
  PeerInfo* const peer = message[1].is_pid() ? parts_.peers.find(message[1].node()) : nullptr;
  if (peer) peer->is_heard = true;
  if (peer && peer->is_outdated() && !is_hello_or_gossip(message[2])) return;
  auto decoded = decode_peer_message(message);
  if (!decoded) return context.log(LogLevel::warning, decoded.error());
  const Term node = decoded->from.node();
  if (node == context.node_name()) return;
  const PeerBody& body = decoded->body;
  if (auto* hello = std::get_if<PeerHello>(&body)) return handle_hello(context, node, *hello);
  if (!peer || !peer->hello) send_hello(context, node, false);
  if (auto* leaving = std::get_if<PeerLeaving>(&body))
    return handle_leaving(context, node, *leaving);
  if (auto* news = std::get_if<PeerRuns>(&body)) return handle_runs(context, node, *news);
  if (auto* other = std::get_if<PeerOther>(&body)) return handle_other(context, node, other->body);
  if (auto* ask = std::get_if<PeerAsk>(&body)) return handle_ask(context, node, *ask);
  if (auto* answer = std::get_if<PeerAnswer>(&body))
    return pass_on(context, node, answer->supervisor, body);
  if (auto* holds = std::get_if<PeerHolds>(&body))
    return pass_on(context, node, holds->supervisor, body);
  pass_on(context, node, std::get<PeerReleased>(body).supervisor, body);
}

void PeerProcess::handle_ask(ProcessContext& context, const Term& node, const PeerAsk& ask) {
  if (!parts_.ring.ring()->has(node)) {
    if (early_asks_.size() >= kMaxEarlyAsks) early_asks_.pop_front();
    early_asks_.emplace_back(node, ask);
    return;
  }
  SupervisorState* sup = parts_.supervisors.find(ask.supervisor);
  if (sup && sup->manager_box.is_open()) return pass_on(context, node, ask.supervisor, ask);
  context.send(tuple(kPeerName, node),
               encode_peer_message({context.self(), PeerAnswer{ask.supervisor, {}, ask.ids}}));
}

void PeerProcess::pass_on(ProcessContext& context, const Term& node, const Term& supervisor,
                          const PeerBody& body) {
  if (SupervisorState* const sup = parts_.supervisors.find(supervisor))
    sup->tell_manager(context,
                      [=](auto& manager, Instant now) { manager.received(node, body, now); });
}

void PeerProcess::handle_hello(ProcessContext& context, const Term& node, const PeerHello& hello) {
  if (parts_.peers.connected.size() >= kMaxPeers && !parts_.peers.connected.contains(node)) return;
  PeerInfo& peer =
      parts_.peers.connected.try_emplace(node, PeerInfo{.since = context.time().now}).first->second;
  const bool first = !peer.hello;
  const bool other_format = hello.otp != otp_of_hash_format(parts_.ring.format());
  // A member that is not up yet may still have to learn the format.
  if (other_format && parts_.ring.settled() && parts_.ring.is_up(node) &&
      (first || peer.hello->otp != hello.otp))
    context.log(LogLevel::error, to_text(node) + " places by the format of OTP " +
                                     std::to_string(hello.otp) + ", this node by that of " +
                                     std::to_string(otp_of_hash_format(parts_.ring.format())) +
                                     ": they disagree about owners");
  all_known_ = false;
  // A BEAM keeps its connections when the application starts again.
  if (peer.hello && peer.hello->key != hello.key) peer.leaving = false;
  peer.has_failed = hello.entries.is_map() && hello.entries.find("stop") != nullptr;
  peer.hello = hello;
  peer.hello->entries = Term();  // the topics keep what they need of them
  peer.legacy = false;
  peer.release = release_in(hello.entries);
  if (peer.is_outdated()) {
    peer.hello->supervisors.clear();
    peer.hello->members.clear();
    peer.hello->named.emplace();
  }
  const Term* const setting = hello.entries.find("setting");
  peer.partitions_setting = setting != nullptr ? read_policy(*setting) : peer.policy();
  const Term* const store = hello.entries.is_map() ? hello.entries.find("store") : nullptr;
  peer.store = store ? *store : Term();
  tell_gate(node);
  if (!hello.answer) send_hello(context, node, true);
  // A hello on a new connection cancels what was said on the one before.
  if (told_leaving_) tell_leaving(context, node, peer);
  parts_.resolver.on_hello(node, *peer.hello);
  tell_topics(context, node, hello.entries);
  parts_.resolver.refresh(context);
  tell_managers(context, node);
}

// A new node tries to join an outdated member and is refused, instead of founding an empty ring.
void PeerProcess::tell_topics(ProcessContext& context, const Term& node, const Term& entries) {
  const bool is_outdated = parts_.peers.connected.at(node).is_outdated();
  for (PeerTopic* topic : parts_.topics) {
    if (is_outdated && topic != parts_.settings.nano_ring && topic != &parts_.connected)
      topic->gone(context, node);
    else if (const auto heard = topic->on_hello(context, node, entries); !heard)
      context.log(LogLevel::warning, "hello of " + to_text(node) + ": " + heard.error());
  }
}

void PeerProcess::tell_managers(ProcessContext& context, const Term& node) {
  const PeerInfo& peer = parts_.peers.connected.at(node);
  for (const auto& [name, sup] : parts_.supervisors)
    tell_manager(context, *sup, node, peer.kind_for(sup->name));
}

void PeerProcess::handle_handoffs(ProcessContext& context, const Term& node, const Term& supervisor,
                                  const Term& steps) {
  std::vector<handoff::Message> messages;
  try {
    for (const Term& step : steps.elements()) messages.push_back(handoff::read_message(step));
  } catch (const BadTerm& error) {
    return context.log(LogLevel::warning, "handoffs from " + to_text(node) + ": " + error.what());
  }
  SupervisorState* const sup = parts_.supervisors.find(supervisor);
  if (!sup || !sup->manager_box.is_open()) return;
  sup->manager_box.put(context, [sup, node, messages = std::move(messages)](ProcessContext& own) {
    sup->manager->received(node, messages, own.time().now);
  });
}

void PeerProcess::handle_other(ProcessContext& context, const Term& node, const Term& body) {
  if (body.is_tagged("handoff", 3)) return handle_handoffs(context, node, body[1], body[2]);
  for (PeerTopic* topic : parts_.topics)
    if (const auto handled = topic->handle(context, node, body)) {
      if (!*handled) context.log(LogLevel::warning, to_text(kPeerName) + ": " + handled->error());
      return;
    }
  context.log(LogLevel::warning, to_text(kPeerName) + ": expected a message of its grammar, got " +
                                     to_text(body, 200));
}

void PeerProcess::handle_leaving(ProcessContext& context, const Term& node,
                                 const PeerLeaving& leaving) {
  const auto peer = parts_.peers.connected.find(node);
  if (peer == parts_.peers.connected.end() || peer->second.key != leaving.key)
    return context.log(LogLevel::warning, "somebody else says that " + to_text(node) +
                                              " leaves: expected the key that it was told, got " +
                                              to_text(leaving.key, 100));
  all_known_ = false;
  peer->second.leaving = true;
  parts_.resolver.refresh(context);  // those that are drained may be the only ones that stay
  for (const auto& [name, sup] : parts_.supervisors)
    sup->tell_manager(context,
                      [=](auto& manager, Instant now) { manager.peer_is_leaving(node, now); });
}

// A node that may join wants to know what it would have to run.
void PeerProcess::handle_added(ProcessContext& context, const Term& from, const Term& supervisor) {
  std::vector<Term> specs;
  for (const SharedSpec& spec : parts_.stores.children.one_of_each_module(supervisor))
    specs.push_back(to_tuple(*spec));
  context.reply(from, Term::list(std::move(specs)));
}

void PeerProcess::handle_may_join(ProcessContext& context, const Term& from, const Term& members) {
  if (!from.is_tuple(2) || !from[0].is_pid() || from[0].node() != context.node_name())
    return context.reply(
        from, tuple(atom("error"), Term::binary("may_join is answered on its own node only")));
  std::vector<Term> nodes;
  for (const Term& each : members.elements())
    if (each.is_atom() && each != context.node_name()) nodes.push_back(each);
  for (const Term& node : nodes)
    if (const PeerInfo* peer = parts_.peers.find(node); !peer || !peer->hello)
      send_hello(context, node, false);
  context.spawn(parts_.processes.join_guard(from, std::move(nodes)), SpawnOptions{});
}

}  // namespace supervisorring
