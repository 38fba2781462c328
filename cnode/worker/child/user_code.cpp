#include "worker/child/user_code.h"

#include <cxxabi.h>

#include <cstdlib>
#include <exception>
#include <memory>

namespace supervisorring {
namespace {

thread_local const std::type_info* last_exception_type = nullptr;

}  // namespace

Term reason_of_exception() {
  last_exception_type = abi::__cxa_current_exception_type();
  try {
    throw;
  } catch (const GenServer::Exit& exit) {
    return exit.reason;
  } catch (const std::exception& exception) {
    return cpp_exception(exception.what());
  } catch (...) { return cpp_exception("not a std::exception"); }
}

std::string thrown_type(const Term& reason) {
  const bool has_type = last_exception_type != nullptr && reason.is_tagged("cpp_exception", 2);
  return has_type ? type_name(*last_exception_type) : "";
}

std::string crash_text(const Term& reason) {
  const std::string type = thrown_type(reason);
  return to_text(reason, 500) + (type.empty() ? "" : " (" + type + ")");
}

std::string demangled(const char* symbol) {
  const std::unique_ptr<char, void (*)(void*)> name(
      abi::__cxa_demangle(symbol, nullptr, nullptr, nullptr), std::free);
  return name ? name.get() : symbol;
}

}  // namespace supervisorring
