// MemberState: what the classes of the membership share about the member that they are part of.
//
// Membership alone changes the phase and the lists; gossip.h, verdicts.h and ring_records.h read
// them. All four leave effects.
#pragma once

#include <optional>
#include <random>
#include <string>
#include <utility>
#include <vector>

#include "cluster/gossip/membership_effect.h"
#include "cluster/gossip/partition.h"
#include "cluster/gossip/ring_sets.h"
#include "supervisorring/time.h"

namespace supervisorring {

// In a ring of more others a change is told as news, not as whole sets, and a member that starts
// asks so many at a time.
inline constexpr std::size_t kMaxBurst = 16;

// asking: who else is there? guarding: may this node run what they run? entering: add_node is sent
// and no ack has come. aside: out of up_set, because the guard said no.
enum class MemberPhase { asking, guarding, entering, member, aside, leaving, gone };

struct MemberState : RingSets {
  const Term self;  // "a@b", an atom
  MemberPhase phase = MemberPhase::asking;
  bool settled = false;  // children may run
  // The members of both sets when they were last recorded, in ascending order.
  std::vector<Term> recorded_nodes, recorded_up;
  // When the changes that a great ring gathers now will be recorded.
  std::optional<Instant> record_at;
  Exclusion exclusion;
  std::mt19937_64 random;
  membership::Effects effects;

  MemberState(Term name, std::uint64_t seed) : self(std::move(name)), random(seed) {}

  // A member that leaves before it was in, or while it stands aside, does not take part: it tells
  // nobody that it is up.
  bool takes_part() const {
    return phase == MemberPhase::member || (phase == MemberPhase::leaving && settled);
  }
  bool is_great() const { return recorded_up.size() > kMaxBurst + 1; }
  // Removed from up_set by others while it lives.
  bool is_missed() const { return phase == MemberPhase::member && is_away(self); }
  std::vector<Term> others_up() const;
  void emit(membership::Effect effect);
  void log(membership::Level level, std::string text);
};

}  // namespace supervisorring
