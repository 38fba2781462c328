// What the two prebuilt programs do before anything else.
//
// The static binary runs on every Linux, and cannot load C++ workers. `ringnode-glibc` has the same
// libraries inside, except for those of C and C++, and can.
#pragma once

#include <span>

namespace supervisorring {

// static/prebuilt.cpp defines it for those two, and it does nothing in the others. It may replace
// this process. REQUIRES: a null pointer follows the arguments.
void prepare_prebuilt(std::span<char*> arguments);

}  // namespace supervisorring
