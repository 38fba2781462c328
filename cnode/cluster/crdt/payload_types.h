// The types of payloads (supervisorring/crdt.h), one table each, and what a set and a map share.
//
// What is malformed throws BadTerm. The functions of crdt.h catch it.
#pragma once

#include <chrono>
#include <string_view>

#include "cluster/crdt/vclock.h"
#include "otp/term/map_walk.h"
#include "supervisorring/crdt.h"

namespace supervisorring::crdt {

// Of a register: a clock in nanoseconds in the year 2116.
inline constexpr std::int64_t kMaxTimestamp = (std::int64_t{1} << 62) - 1;
// Maps in maps.
inline constexpr int kMaxNesting = 16;

// One operation.
struct Change {
  Term actor;
  std::int64_t event;  // 0: the next one of the actor in the payload's own clock
  std::chrono::microseconds wall;
  const Vclock* seen;  // removes only what this clock covers; nullptr: what is there
  int nesting = 0;     // maps around the payload

  // Enters the event into the payload's clock, and gives its dot.
  Term enter(Vclock& clock) const;
};

struct PayloadType {
  std::string_view module;  // of the Elixir struct
  Term (*fresh)();
  Term (*apply)(const Term& payload, const Term& operation, const Change&);
  Term (*merge)(const Term& a, const Term& b);
  Term (*value)(const Term& payload);
  void (*check)(const Term& payload, int nesting);
};
extern const PayloadType kSetType, kCounterType, kFlagType, kRegType, kMapType;
const PayloadType& type_of(const Term& payload);

[[noreturn]] void refuse_operation(const Term& operation, const char* expected);
// Also for a field of a map: [{Actor, Event}], all of them covered by the payload's clock.
void check_dots(const Term& dots, const Vclock& clock);

// %MapSet{}, as Elixir 1.14 has it; newer ones read it, too.
Term map_set(const Term& keys_as_map);
// A flag that was made as %Crdtex.Flag{} has an empty map in place of the set.
inline const Term& elements_of(const Term& map_set) {
  return map_set.pairs().empty() ? map_set : map_set.at("map");
}

// Entries that were put there by dots, and removals that wait for what they remove: a removal with
// a clock that has seen more than this copy is done again after each merge, until the copy has seen
// as much. #{Clock => %MapSet{Key}}
struct Collection {
  Vclock clock;
  EditedMap entries, deferred;

  explicit Collection(const Term& payload)
      : clock(payload.at("vclock")),
        entries(payload.at("entries")),
        deferred(payload.at("deferred")) {}
  Collection(Vclock merged, Term merged_entries)
      : clock(std::move(merged)), entries(std::move(merged_entries)), deferred(Term::map({})) {}
  Term to_term(std::string_view module) const;

  // Puts `key` off where `seen` is ahead of this copy.
  void defer(const Vclock& seen, const Term& key);
  // Those of both copies. `remove(Collection&, Key, Seen)` removes and defers.
  template <class Remove>
  void replay_deferred(const Term& a, const Term& b, Remove&& remove) {
    for (const Term* payload : {&a, &b})
      for (const auto& [seen, keys] : payload->at("deferred").pairs())
        for (const auto& [key, nothing] : elements_of(keys).pairs())
          remove(*this, key, Vclock(seen));
  }
};
void check_deferred(const Term& payload);

}  // namespace supervisorring::crdt
