// Turns the frames of a fault into text for the log. It runs in a process that is about to end.
#pragma once

#include <span>
#include <string>

namespace supervisorring {

// Returns each frame as FILE+0xOFFSET, which is the same in every process of one build.
std::string stack_addresses(std::span<void* const> frames);
// Puts the function, and with debug information the source line, before each address. It runs
// addr2line for that, which has most of a second. Without that tool only exported names are known.
std::string stack_text(std::span<void* const> frames);

}  // namespace supervisorring
