// Loads a shared library so that overwriting its file, as cp does, cannot crash this process.
//
// The loader maps the file itself, which keeps $ORIGIN, debuggers and core files working. Its pages
// are then replaced by anonymous copies. The libraries that it links stay mapped from their
// files, since they may have hundreds of megabytes. Only Linux can do that.
#pragma once

#include <string>

namespace supervisorring::os {

// Returns the handle that `load` has returned. These libraries stay mapped from their files:
//   - one without write permission, which is the way to let perf and valgrind find its symbols
//   - one that starts a thread while it is loaded, since the copy could miss that thread's writes
void* load_private_copy(const std::string& file, void* (*load)(const std::string& file));

}  // namespace supervisorring::os
