// What members say to each other about the replicated map, and the terms of it.
//
//     Message  = {digest, Life, Hash}               of the sender's standing
//              | {clock, Standing}                  the answer to another digest than one's own
//              | {changes, [Change]}                what the sender has written
//              | {got, Life, N, Saved}              of your life: changes here, and on disk here
//              | {want, Fill, Standing}             send me what I lack
//              | {missed, Fill, [Change]}           the answer: some of it, the oldest first
//              | {part, Fill, [Entry]}              or the whole map in parts,
//              | {more, Fill}                       each of which is asked for,
//              | {last, Fill, [Entry], Standing}    with the standing that belongs to it
//              | {ask, Cluster, Round, [Member], [Life], Clock}    may these lives be forgotten?
//              | {yes, Round}
//     Standing = {Life, {Cluster, Marked, Forgotten}, Clock}
//     Clock    = #{Life => N}     the highest number known; -N: the life is marked as over
//     Change   = {Life, N, Key, Kills :: [{Life, N}], [Value]}     [] in place of [Value]: removed
//     Entry    = {Key, [{Life, N, Value}]}          []: no such key any more
//
// Pure: reading, writing, validation. What each message does: replica.h.
#pragma once

#include <cstdint>
#include <map>
#include <optional>
#include <variant>
#include <vector>

#include "supervisorring/result.h"
#include "supervisorring/term.h"

namespace supervisorring::replica {

// A change: the N-th one of a life. A life is one start of one member, a random number.
struct Dot {
  std::int64_t life = 0, number = 0;
  auto operator<=>(const Dot&) const = default;
};
// A value, and the change that wrote it.
struct Version {
  Dot dot;
  Term value;
  bool operator==(const Version&) const = default;
};
// Of one key: more than one after concurrent writes.
using Versions = std::vector<Version>;
using Entry = std::pair<Term, Versions>;

struct Change {
  Dot dot;
  Term key;
  std::vector<Dot> kills;  // the versions that it replaces
  std::optional<Term> value;
};

// Lives are forgotten in rounds. Each has a number, and first marks lives, then forgets them.
struct Rounds {
  std::int64_t cluster = 0;  // random: of members that have met, the lowest one counts
  std::int64_t marked = 0, forgotten = 0;
  bool operator==(const Rounds&) const = default;
};
struct Known {
  std::int64_t number = 0;  // the highest one
  bool over = false;        // marked
};
using Clock = std::map<std::int64_t, Known>;

struct Standing {
  std::int64_t life = 0;
  Rounds rounds;
  Clock clock;

  bool covers(const Dot& dot) const {
    const auto known = clock.find(dot.life);
    return known != clock.end() && dot.number <= known->second.number;
  }
};

struct Digest {
  std::int64_t life, hash;
};
struct SayClock {
  Standing standing;
};
struct Changes {
  std::vector<Change> changes;
};
struct Got {
  std::int64_t life, number, saved;
};
struct Want {
  std::int64_t fill;
  Standing standing;
};
struct Missed {
  std::int64_t fill;
  std::vector<Change> changes;
};
struct Part {
  std::int64_t fill;
  std::vector<Entry> entries;
  std::optional<Standing> standing;  // of the last part
};
struct More {
  std::int64_t fill;
};
struct Ask {
  std::int64_t cluster, round;
  std::vector<Term> members;  // sorted
  std::vector<std::int64_t> lives;
  Clock clock;
};
struct Yes {
  std::int64_t round;
};

using Message = std::variant<Digest, SayClock, Changes, Got, Want, Missed, Part, More, Ask, Yes>;

// Error: one line, with what was expected and what came.
Result<Message> read_message(const Term&);
Term to_term(const Message&);

Term to_term(const Change&);
Term to_term(const Versions&);
bool read(const Term&, Versions&);
bool read(const Term&, std::int64_t& number);  // 0 to kMaxNumber
bool read(const Term&, Rounds&);
Term to_term(const Rounds&);

}  // namespace supervisorring::replica
