// Requests that pass through a BEAM as bytes, so that it creates no atom for a name that somebody
// has only asked about.
//
//   supervisorring:ask_encoded(Supervisor :: binary(), Request :: binary()) -> binary()
//
// The request is {Function, Arguments} of the module `supervisorring`, and the answer is what
// rpc:call/4 would return. Both are in the external format. A BEAM passes the request to a member
// that runs that supervisor, if there is one.
//
// Such a name can still become an atom through a member that is catching up, or that has an earlier
// release.
#pragma once

#include <string>
#include <vector>

#include "cluster/member/store_result.h"
#include "otp/node/node.h"

namespace supervisorring {

inline constexpr const char* kAskEncoded = "ask_encoded";

bool has_atoms(const Term&);
// Returns the arguments of ask_encoded/2.
std::vector<Term> encode_request(const std::string& function, const std::vector<Term>& arguments);

struct IdQuestion {
  Term node, supervisor;
  const char* what;  // The request is {What, Id}.
  Term id;
};
// Calls that member's supervisor about an id that may not exist. `then` gets the reply, or the
// reason why there is none.
void ask_about_id(ProcessContext&, const IdQuestion&, Duration timeout, const TermAnswer& then);

void define_encoded_requests(Node&);

}  // namespace supervisorring
