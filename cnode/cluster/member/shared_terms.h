// Decides whether all members can decode a term, such as a child spec, that each will receive.
#pragma once

#include <optional>
#include <vector>

#include "otp/node/process.h"
#include "otp/util/shared_function.h"

namespace supervisorring {

// Returns true if any member can decode the term, whatever its kind and its OTP release.
bool suits_any_member(const Term& term);

// `refusal` is {unsupported_term, Cause}, or nullopt if the term may be shared.
using TermVerdict = SharedFunction<void(ProcessContext&, const std::optional<Term>& refusal)>;

// Has each member try to decode the term. One that does not answer has no objection.
void ask_members_to_decode(ProcessContext& context, std::vector<Term> members, const Term& term,
                           const TermVerdict& then);

}  // namespace supervisorring
