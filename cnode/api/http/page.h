// The operator's page and the JSON that it reads. What the node is asked for it:
// api/admin/overview.h.
#pragma once

#include <string>
#include <string_view>

#include "supervisorring/term.h"

namespace supervisorring {

std::string_view page_text();  // page.html, compiled in
// The Content-Security-Policy by which browsers run the page's own script, and nothing else.
const std::string& page_policy();

// GET /state, from overview/0:
//
//   {seen_by, verdict: {level: well | busy | wrong, text, more}, partitions,
//    health: ok | degraded | not_serving,                           of this node
//    problems: [{node, ...}],             of all members, see api/health/health.h
//    slow: [{node, supervisor, ...}],     of all members, see placement/stats/server_loads.h
//    members: [{name, kind, state: up | down | drained | leaving, share, children}],
//    supervisors: [{name, members, children, state}],
//    moves: null | {left, rate, between: [{from, to, count}]},      away from this node
//    events: [{at, level, text}]}
//
// `children` is null where a member that would know has not answered.
std::string state_text(const Term& overview);
// GET /children, from find_children/1: {total, children: [{supervisor, id, name, owner}]}. `id` is
// Erlang's text, to ask /child with; `name` is for people.
std::string children_text(const Term& found);

}  // namespace supervisorring
