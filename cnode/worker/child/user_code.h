// Runs the code of a C++ child, whose exceptions become exit reasons.
#pragma once

#include <optional>
#include <string>
#include <typeinfo>

#include "supervisorring/gen_server.h"
#include "worker/threads/running_child.h"

namespace supervisorring {

inline Term cpp_exception(const char* what) { return tuple(atom("cpp_exception"), binary(what)); }

// REQUIRES: an exception is being handled.
Term reason_of_exception();
// Returns the text of an exit reason. Programs match on {cpp_exception, What}, so only this text
// has the type of the exception. REQUIRES: the thread has caught no other since.
std::string crash_text(const Term& reason);
// Returns only that type, or "".
std::string thrown_type(const Term& reason);
// Returns the symbol as it is if it is no mangled name.
std::string demangled(const char* symbol);
inline std::string type_name(const std::type_info& type) { return demangled(type.name()); }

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
