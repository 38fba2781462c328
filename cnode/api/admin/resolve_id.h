// find_id(Supervisor, Text): the child that an operator means by what they have typed.
//
// Of the readings of the text (id_readings.h), that is the one which is a child or has a saved
// state, or else the one which is active, or else the one which has lately failed or been slow. The
// text may also be as a command has printed it.
//
//   {ok, Id}
//   {unowned, Id}          No member runs its supervisor.
//   {unknown, Guess}       There is no such server.
//   {absent, Guess}        There is no such child, as its owner confirms.
//   {unlisted, Guess}      This member knows no such child or supervisor, but another one may.
//   {unavailable, Guess}   The store does not answer.
//   {error, Text}          The text fits several ids.
#pragma once

#include "api/data/store_proxy.h"
#include "api/data/unowned_data.h"
#include "otp/node/node.h"
#include "placement/owners/child_faults.h"

namespace supervisorring {

// Turns the answer for that text into {ok, Id}, also with a guess, or {error, Text}.
Term id_or_error(const Term& answer, const std::string& text);

void define_resolve_id(Node&, const ChildFaults&, const UnownedData&, OwnerResolver&,
                       const StoreProxy&);

}  // namespace supervisorring
