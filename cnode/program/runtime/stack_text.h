// Turns the frames of a fault into text for the log.
#pragma once

#include <cstdint>
#include <functional>
#include <span>
#include <string>

#include "worker/remote/fault_record.h"

namespace supervisorring {

// Visits the fields of a StackFrame for each address of this process. It does not allocate.
void visit_frames(std::span<void* const> addresses,
                  const std::function<void(const char*, std::uint64_t, const char*)>& visit);
// Returns a text that is the same for equal stacks, as long as their files do not change.
std::string stack_key(std::span<const StackFrame>);
// Returns each frame as FILE+0xOFFSET, after its function and source line if those are known. It
// runs addr2line for that, which has most of a second. Without it only exported names are known.
std::string stack_text(std::span<const StackFrame>);

}  // namespace supervisorring
