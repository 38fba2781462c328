// Tells which names the entry point of a library adds to a WorkerRegistry. The registry cannot keep
// that itself, since its layout is a part of the workers' ABI.
#pragma once

#include <functional>
#include <string>
#include <vector>

namespace supervisorring {

// Runs `add`, and returns a name for each of its registrations on this thread, in their order.
std::vector<std::string> names_registered_by(const std::function<void()>& add);

}  // namespace supervisorring
