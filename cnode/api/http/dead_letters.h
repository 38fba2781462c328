// GET /dead_letters?sup=NAME: the first dead letters of a supervisor, for the dashboard. It reads
// the store (api/data/message_requests.h) and activates no server. The response is
//
//   [{id, number, at, source, message, summary, reason}]
//
// where `summary` is the `reason` without its stack trace.
#pragma once

#include "api/http/site.h"

namespace supervisorring {

Question ask_for_dead_letters(const Term& supervisor);

}  // namespace supervisorring
