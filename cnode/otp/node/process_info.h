// erlang:process_info/1,2 and is_process_alive/1 for the processes of this node, and the functions
// of Elixir's Process that wrap them.
//
// An item that only a BEAM can measure, such as `memory`, raises {notsup, Item}. In a list of items
// its value is `undefined`, since observer asks for all of them at once.
//
// process_info/1 omits such items. `messages` leaves out a C++ child's timers, and can raise in the
// same way while a callback runs.
#pragma once

#include <cstddef>
#include <optional>

#include "otp/node/process.h"

namespace supervisorring {

class Kernel;

// A process whose messages can wait. Any other process handles each message when it arrives.
class MailboxProcess : public Process {
 public:
  virtual std::size_t message_queue_len() const = 0;
  // Returns the list of waiting messages, or nullopt if another thread holds some of them.
  virtual std::optional<Term> messages() const = 0;
  virtual bool is_running() const = 0;
  // Returns what proc_lib would have put into the process dictionary.
  virtual Term dictionary() const = 0;
};

void define_process_info(Kernel& kernel);

}  // namespace supervisorring
