// The handler of fatal signals, which blames the callback of the C++ child that faulted.
//
// The faulting thread waits in the handler while another thread reports the fault, for two seconds
// at most. Then the signal does what it would have done: it runs the previous handler, or ends the
// program with a core dump. A fault outside of a callback goes there at once.
//
// This also holds under a program's own `main`. No child is blamed for a fault on a thread of the
// user, for `exit`, or for a signal from outside.
#pragma once

namespace supervisorring {

// It holds for the whole program, and a second call changes nothing.
void install_fault_handler();

}  // namespace supervisorring
