// The part of SharedMap that keeps a lost map from passing for an empty one.
//
// A member's map is in one of three states:
//   lost    Its file was corrupt. It says so in its hello, and a row keeps that across restarts.
//   new     The member has never had a view or an entry, so it knows nothing of the ring's map.
//   intact  Any other map. Its member tells that to those whose maps are lost.
// Invariant: a lost map becomes intact only when it has all that an intact one has.
#include <algorithm>

#include "cluster/member/requests.h"
#include "storage/specs/shared_map.h"

namespace supervisorring {

namespace {

// An intact member answers within a sweep, but it may only be starting.
constexpr int kSweepsForAnOffer = 3, kSweepsUntilRemedy = 10;

}  // namespace

bool SharedMap::is_new() const {
  return !has_had_view_ && map_.entries().empty() && !views_.has_older_members();
}

bool SharedMap::awaits_copy() const {
  const auto is_member = [this](const Term& node) {
    return ring_.is_up(node) && map_.is_connected(node);
  };
  return is_lost_ || (std::ranges::any_of(lost_peers_, is_member) && is_new());
}

bool SharedMap::lacks_source() const {
  return sweeps_without_source_ >= kSweepsForAnOffer && awaits_copy();
}

std::optional<Term::Pair> SharedMap::entry() const {
  return is_lost_ ? std::optional(Term::Pair{topic_, atom("lost")}) : std::nullopt;
}

void SharedMap::note_loss(ProcessContext& context, const Term& node, const Term& entries) {
  if (entries.find(topic_) != nullptr) {
    lost_peers_.insert(node), intact_peers_.erase(node);
    return offer_copy(context, node);
  }
  lost_peers_.erase(node);
}

// The clock comes first, since the member may know only one from before this map was copied.
void SharedMap::offer_copy(ProcessContext& context, const Term& node) {
  if (is_lost_ || is_new() || !map_.is_connected(node)) return;
  const replica::Message clock = replica::SayClock{map_.map().standing(map_.life())};
  for (const Term& message : {to_term(clock), atom("intact")}) {
    replica::Effect send = replica::Send{node, message};
    perform_one(context, send);
  }
}

// The disk writes in order, so the mark is not removed before the copy is stored.
void SharedMap::accept_copy(ProcessContext& context) {
  const auto is_copied = [this](const Term& node) { return map_.has_all_of({node}); };
  if (!is_lost_ || std::ranges::none_of(intact_peers_, is_copied)) return;
  is_lost_ = false;
  if (disk_ != nullptr) disk_->write(given_, {{atom(kLostRow), std::nullopt}});
  context.log(LogLevel::warning, name_ + " was damaged here, and is repaired");
  context.send(kPeerName, atom("$announce"));
}

void SharedMap::look_at_losses(ProcessContext& context) {
  for (const Term& node : lost_peers_) offer_copy(context, node);
  const bool waits = awaits_copy() && !is_filling();
  sweeps_without_source_ = waits ? sweeps_without_source_ + 1 : 0;
  if (sweeps_without_source_ == kSweepsUntilRemedy) context.log(LogLevel::error, kNoListRemedy);
  if (waits) views_.check_replicas(context);
}

}  // namespace supervisorring
