// The handler of fatal signals, which blames the callback of the C++ child that faulted.
//
// Its first act is to write the blame, for which it needs no stack, heap, lock or other thread. A
// worker process writes its FaultRecord. Any other program writes a line to stderr, and then waits
// up to four seconds while another thread reports the fault. Then the signal does what it would
// have done: it runs the previous handler, or ends the program with a core dump.
//
// This also holds under a program's own `main`. No child is blamed for a fault on a thread of the
// user, or for a signal from outside.
#pragma once

#include <span>

namespace supervisorring {

// It holds for the whole program, and a second call changes nothing. Call it before a library is
// loaded, so that a handler of that one sees its own faults first.
void install_fault_handler();

// For a process that does nothing but run children. Faults outside of any callback are recorded
// too, and so is a callback that calls exit(). Call it once. The memory has to stay.
void record_faults_in(std::span<char> memory);

}  // namespace supervisorring
