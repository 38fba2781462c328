// OwnerGuesses: a copy of each supervisor's hash ring, on a node that does not run the supervisor.
//
// With it, a first request goes straight to the owner. The copy may be outdated, so a guess is only
// for requests that the wrong member refuses or passes on, and that can be repeated.
// erl/calls/supervisorring_owners.erl is the same on a BEAM.
#pragma once

#include <memory>
#include <optional>
#include <unordered_map>

#include "cluster/gossip/ring_view.h"
#include "cluster/hash_ring/consistent_hash.h"
#include "cluster/member/peers.h"
#include "otp/node/node.h"
#include "placement/owners/supervisors.h"

namespace supervisorring {

class Availability;

// Defines supervisorring:owners(Sup), from which the copies are made. Its answer is
// {Format, Seats, Beams}, or `undecided`.
void define_owners(Node&, const Supervisors&, OwnerResolver&, const Peers&, const Availability&);

class OwnerGuesses {
 public:
  // Returns a connected member. If the copy is over a second old, `host` is asked for a new one in
  // the background.
  std::optional<Term> guess(ProcessContext&, const Term& host, const Term& supervisor,
                            const Term& id);

 private:
  struct Copy {
    Term answer;
    std::shared_ptr<const Ring> ring;  // It is null if the host has given none.
    HashFormat format = HashFormat::minor_version_2;
    Instant renew_at{};

    void take(const Term& of_host);
  };

  std::unordered_map<Term, Copy> copies_;  // by supervisor
};

}  // namespace supervisorring
