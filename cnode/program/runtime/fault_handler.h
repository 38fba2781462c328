// The handler of fatal signals, which blames the callback of the C++ child that faulted.
//
// The faulting thread waits in the handler while another thread reports the fault, for four seconds
// at most. Then the signal does what it would have done: it runs the previous handler, or ends the
// program with a core dump. A fault outside of a callback goes there at once.
//
// This also holds under a program's own `main`. No child is blamed for a fault on a thread of the
// user, or for a signal from outside.
#pragma once

#include <functional>
#include <span>

namespace supervisorring {

// It holds for the whole program, and a second call changes nothing.
void install_fault_handler();

// For a process that does nothing but run children. A callback that calls exit() is blamed too, and
// `on_stray` reports a fault outside of any callback for which no library has a handler.
using StrayFault = std::function<void(const char* signal, std::span<void* const> frames)>;
void blame_all_deaths(StrayFault on_stray);

}  // namespace supervisorring
