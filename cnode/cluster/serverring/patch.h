// Patches: what turns one term into another, without what is the same in both.
//
//     Patch = {set, Term} | {map, #{Key => Patch}, [Key]}    the keys of the list are removed
//
// docs/internals/protocol.md ("GenServerring") says who sends them.
#pragma once

#include "supervisorring/result.h"
#include "supervisorring/term.h"

namespace supervisorring::serverring {

struct Part {
  Term patch;
  bool more = false;  // it turns `from` into something on the way to `to` only
};
// At most about `bytes` at once.
Part patch_between(const Term& from, const Term& to, std::size_t bytes);

Result<Term> patched(const Term& from, const Term& patch);

}  // namespace supervisorring::serverring
