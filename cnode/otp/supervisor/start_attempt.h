// StartAttempt: which attempt of which start_child request has brought a child spec.
//
// A request whose member is lost is repeated on the next owner, while the first attempt may still
// take effect at any later time. A repeat that succeeds therefore voids all earlier attempts, so
// that they cannot bring the child back after its deletion. The attempt travels and is stored in
// the spec, under a key that OTP and older members ignore.
//
// The members remember a void attempt until all of them have been in the view for a minute, and
// PostgreSQL remembers it for a week.
#pragma once

#include <cstdint>
#include <optional>
#include <utility>
#include <vector>

#include "supervisorring/term.h"

namespace supervisorring {

struct StartAttempt {
  static constexpr const char* kKey = "$attempt";

  Term request;  // a reference
  std::int64_t number = 0;

  bool is_repeat() const { return number > 0; }
};

inline std::optional<StartAttempt> attempt_in(const Term& spec) {
  const Term* const tag = spec.is_map() ? spec.find(StartAttempt::kKey) : nullptr;
  if (tag == nullptr || !tag->is_tuple(2)) return std::nullopt;
  return StartAttempt{(*tag)[0], (*tag)[1].as_int64().value_or(0)};
}

inline bool is_repeat(const Term& spec) {
  const auto attempt = attempt_in(spec);
  return attempt && attempt->is_repeat();
}

// Replaces or removes the attempt. A tuple becomes a map, and what is no spec stays as it is.
inline Term with_attempt(const Term& spec, const std::optional<StartAttempt>& attempt) {
  std::vector<Term::Pair> pairs;
  if (spec.is_map()) {
    for (const Term::Pair& pair : spec.pairs())
      if (!pair.first.is_atom(StartAttempt::kKey)) pairs.push_back(pair);
  } else if (spec.is_tuple(6) && attempt) {
    for (const char* key : {"id", "start", "restart", "shutdown", "type", "modules"})
      pairs.emplace_back(atom(key), spec[pairs.size()]);
  } else {
    return spec;
  }
  if (attempt)
    pairs.emplace_back(atom(StartAttempt::kKey), tuple(attempt->request, integer(attempt->number)));
  return Term::map(std::move(pairs));
}

// Returns the spec for a repeat. `request` stands for one whose first attempt had no number.
inline Term next_attempt(const Term& spec, const Term& request, std::int64_t step = 1) {
  StartAttempt attempt = attempt_in(spec).value_or(StartAttempt{request});
  attempt.number += step;
  return with_attempt(spec, attempt);
}

}  // namespace supervisorring
