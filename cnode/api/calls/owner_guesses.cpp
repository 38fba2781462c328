#include "api/calls/owner_guesses.h"

#include <algorithm>
#include <chrono>
#include <iterator>
#include <utility>
#include <vector>

#include "api/calls/remote_supervisors.h"
#include "placement/watches/availability.h"

namespace supervisorring {
namespace {

// A failover takes longer, so a busy client guesses wrong only about as often as a member does.
constexpr Duration kCopyOfRingLasts = std::chrono::seconds(1);

}  // namespace

void define_owners(Node& node, const Supervisors& supervisors, OwnerResolver& resolver,
                   const Peers& peers, const Availability& availability) {
  const auto owners = [&](ProcessContext& context, const std::vector<Term>& arguments,
                          const RpcDone& done) {
    SupervisorState* const sup = supervisors.find(arguments[0]);
    // The ring of a fenced member is outdated.
    if (sup == nullptr || !sup->runs() || !availability.why_not(context.time().now).empty())
      return done(atom("undecided"));
    const auto ring = resolver.ring_of(*sup);
    if (ring->empty()) return done(atom("undecided"));

    std::vector<Term> seats(ring->members().begin(), ring->members().end()), beams;
    std::ranges::sort(seats, precedes);
    std::ranges::copy_if(seats, std::back_inserter(beams), [&](const Term& member) {
      return resolver.kind_of(member) == MemberKind::beam;
    });
    done(tuple(integer(otp_of_hash_format(peers.ring.format())), Term::list(std::move(seats)),
               Term::list(std::move(beams))));
  };
  node.define_function("supervisorring", "owners", 1, owners);
}

void OwnerGuesses::Copy::take(const Term& of_host) {
  if (std::exchange(answer, of_host) == of_host) return;
  ring.reset();
  if (!answer.is_tuple(3)) return;

  const Term &release = answer[0], &seats = answer[1];
  const auto is_name = [](const Term& seat) { return seat.is_atom(); };
  if (!release.is_int64() || !seats.is_proper_list() ||
      !std::ranges::all_of(seats.elements(), is_name))
    return;
  format = hash_format_of_otp(static_cast<int>(release.to_int64()));
  ring = Ring::make(seats.elements());
}

std::optional<Term> OwnerGuesses::guess(ProcessContext& context, const Term& host,
                                        const Term& supervisor, const Term& id) {
  Copy& copy = copies_[supervisor];
  if (const Instant now = context.time().now; now >= copy.renew_at) {
    copy.renew_at = now + kCopyOfRingLasts;
    ask_in_background(
        context, host, "owners", supervisor, kCopyOfRingLasts,
        [&copy](const CallResult& answer) { copy.take(answer.ok ? answer.value : Term()); });
  }
  if (!copy.ring) return std::nullopt;

  const Result<Term> owner = copy.ring->owner_of(supervisor, id, copy.format);
  return owner && context.is_connected(*owner) ? std::optional(*owner) : std::nullopt;
}

}  // namespace supervisorring
