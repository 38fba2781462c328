// Runs the code of a C++ child, whose exceptions become exit reasons.
#pragma once

#include <exception>
#include <optional>

#include "supervisorring/gen_server.h"
#include "worker/threads/running_child.h"

namespace supervisorring {

inline Term cpp_exception(const char* what) { return tuple(atom("cpp_exception"), binary(what)); }

// REQUIRES: an exception is being handled.
inline Term reason_of_exception() {
  try {
    throw;
  } catch (const GenServer::Exit& exit) {
    return exit.reason;
  } catch (const std::exception& exception) {
    return cpp_exception(exception.what());
  } catch (...) { return cpp_exception("not a std::exception"); }
}

// Returns the reason if the callback throws. A fault or a hang is reported under that name.
template <class Callback>
std::optional<Term> try_callback(const char* name, const Callback& callback) {
  try {
    const RunningChild::Callback running(name);
    callback();
    return std::nullopt;
  } catch (...) { return reason_of_exception(); }
}

}  // namespace supervisorring
