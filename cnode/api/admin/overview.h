// What the operator's page (api/http/page.html) shows of the ring, beyond status/0 and explain.h.
//
// overview() answers
//
//   #{status => what status/0 says,
//     kinds => #{Node => native | beam | foreign | unknown},     of the members
//     others => #{Node => #{supervisors, health}},  from the status of those that have answered
//     owned => #{Node => Count},       children that belong to each member, wherever they run, of
//                                      the supervisors that run here and have no `on_demand`
//     moving => #{Node => Count},      of this member's children: how many are to move there
//     log => [{Milliseconds, Level, Text}]}                      the last lines, the newest first
//
// find_children(Text) answers #{total => Count, children => [{Sup, Id, Owner}]}: those whose id has
// the text, and the first kMaxFound of them.
#pragma once

#include "otp/node/node.h"
#include "otp/util/shared_function.h"
#include "placement/owners/supervisors.h"

namespace supervisorring {

inline constexpr std::size_t kMaxFound = 50;
// Who owns the children is counted anew when the ring changes, and else so many children a second.
inline constexpr std::size_t kCountedASecond = 10'000;

void define_overview(Node&, const RingView&, const Supervisors&, const OwnerResolver&,
                     SharedFunction<Term(ProcessContext&)> status);

}  // namespace supervisorring
