#include "cluster/member/shared_terms.h"

#include "otp/term/extent.h"

namespace supervisorring {
namespace {

// The request that waits for the verdict has 10 seconds.
constexpr Duration kDecodeTimeout = std::chrono::seconds(2);

}  // namespace

bool suits_any_member(const Term& term) {
  const TermExtent extent = measure(term);
  return !too_deep_to_share(extent) && !beyond_some_otp(extent);
}

void ask_members_to_decode(ProcessContext& context, std::vector<Term> members, const Term& term,
                           const TermVerdict& then) {
  const TermExtent extent = measure(term);
  if (const auto cause = too_deep_to_share(extent)) return then(context, unsupported_term(*cause));
  const auto cause = beyond_some_otp(extent);
  if (!cause || members.empty()) return then(context, std::nullopt);
  const Term member = members.back();
  members.pop_back();
  // A C node has no such function, and decodes the terms of every release.
  context.erpc(member, atom("erlang"), atom("binary_to_term"), {binary(external_form(term))},
               kDecodeTimeout, [=, why = *cause](ProcessContext& later, const CallResult& answer) {
                 if (!answer.ok && answer.value.is_tagged("exception", 3) &&
                     answer.value[1].is_atom("badarg"))
                   return then(later,
                               unsupported_term(to_text(member) + " cannot hold it: " + why));
                 ask_members_to_decode(later, members, term, then);
               });
}

}  // namespace supervisorring
