// The functions that list what a supervisor has stored, and activate nothing.
//
//   stored_page(Supervisor, Cursor)   {ok, [Id], NextCursor | done}, of those that have a state
//   states_page(Supervisor, Cursor)   as StateScan::read()
//
// They also serve a supervisor that no member runs, and exit with noproc if that has no state.
#pragma once

#include <memory>

#include "api/data/store_proxy.h"
#include "api/data/unowned_data.h"

namespace supervisorring {

std::unique_ptr<StateScan> make_state_scan(Stores&, const CurrentView&);

void define_stored_pages(Node&, StateScan&, const UnownedData&, const StoreProxy&);

}  // namespace supervisorring
