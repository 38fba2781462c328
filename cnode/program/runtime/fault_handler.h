// The handler of fatal signals, which blames the callback of the C++ child that faulted.
//
// The faulting thread waits in the handler while another thread reports the fault, for two seconds
// at most. Then the signal does what it would have done: it runs the previous handler, or ends the
// program with a core dump. A fault outside of a callback goes there at once.
#pragma once

namespace supervisorring {

// It holds for the whole program, and a second call changes nothing.
void install_fault_handler();

}  // namespace supervisorring
