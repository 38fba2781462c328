// Gossip: how a member tells the others what it knows.
//
// In a ring of few, every change is sent to all as gossip: both sets, as nano_ring does it. In a
// great ring (MemberState::is_great) only what has changed is sent, as news. Members that do not
// take news get gossip, as many as the audience says. Once a second round() sends gossip to one
// member; in a great ring it is a digest of both sets, because mostly they are the same.
#pragma once

#include <map>

#include "cluster/gossip/evidence.h"
#include "cluster/gossip/member_state.h"
#include "otp/util/shared_function.h"

namespace supervisorring {

inline constexpr Duration kBurstPause = std::chrono::milliseconds(50);  // between announcements
// A change that was heard of by gossip is passed on to so many: all but one in 400 hear of it.
inline constexpr std::size_t kPassedOn = 6;
// A change that all others see themselves, or were told of, is told to so many.
inline constexpr std::size_t kSeenByAll = 2;
// Gossip of a round while many members may be cut off.
inline constexpr std::size_t kGossipsInACut = 3;

class Gossip {
 public:
  // `pid`: of this member's NanoRing. `make_ref`: another reference each time.
  Gossip(MemberState& me, Evidence& evidence, Term pid, SharedFunction<Term()> make_ref)
      : me_(me), evidence_(evidence), pid_(std::move(pid)), make_ref_(std::move(make_ref)) {}

  // Who is told of a change in a great ring.
  enum class Audience : std::uint8_t { few, some, all };
  // Tells the other up members about `names`, not before what has changed is recorded.
  void announce(const std::vector<Term>& names, Time, Audience = Audience::all);
  void announce_now(Time);  // announce_at() has come
  const std::optional<Instant>& announce_at() const { return announce_at_; }

  void round(bool may_be_cut, Time);
  // Both sets. REQUIRES: `node` is up here; a member that is told of its own removal drops itself.
  void send_sets(const Term& node, Time);
  // Part of both sets, to a member of ours. Nothing is sent where they are empty.
  void tell(const Term& node, const RingSets& news);
  // This member has left up_set. Each of `members` is told once.
  void tell_own_removal(const std::vector<Term>& members);

  const Bytes& digest();  // of both sets
  // The terms of both sets are kept for the next receiver; those of a great ring are too large.
  void drop_large_terms();

 private:
  const Term& ring_in_form(const MapSetForm&);
  void send_digest(const Term& node, Time);
  void tell_all(const std::vector<Term>& nodes, const std::vector<Term>& names);
  std::vector<Term> some_of(std::vector<Term> nodes, std::size_t most);
  std::vector<Term> reachable(std::vector<Term> nodes) const;
  std::vector<Term> connected(std::vector<Term> nodes) const;

  MemberState& me_;
  Evidence& evidence_;
  const Term pid_;
  const SharedFunction<Term()> make_ref_;

  std::vector<Term> unannounced_;
  Audience audience_ = Audience::few;
  std::optional<Instant> announce_at_, announced_at_;

  // Of the sets with these versions.
  RingSets::Versions terms_of_, digest_of_;
  std::map<MapSetForm, Term> terms_;
  Bytes digest_;
};

}  // namespace supervisorring
