#include "program/cli/prebuilt.h"

#include <openssl/crypto.h>
#include <unistd.h>

#include <algorithm>
#include <filesystem>
#include <string_view>

#include "program/system/system.h"

namespace supervisorring {
namespace {

bool asks_for_workers(std::span<char*> arguments) {
  const auto is_flag = [](std::string_view each) { return each.starts_with("--workers"); };
  return (arguments.size() > 1 && std::string_view(arguments[1]) == "workers") ||
         std::ranges::any_of(arguments, is_flag);
}

// It returns if that program is missing or the system has no glibc. Loading a worker then says so.
void become_glibc_program(std::span<char*> arguments) {
  std::error_code without_proc;
  std::filesystem::path self = std::filesystem::read_symlink("/proc/self/exe", without_proc);
  if (without_proc) self = arguments.front();

  // A bare name would mean the working directory.
  const std::filesystem::path other = self.parent_path() / "ringnode-glibc";
  if (self.has_parent_path() && other != self) ::execv(other.c_str(), arguments.data());
}

}  // namespace

// A module that nsswitch.conf or openssl.cnf names was built for the host's libraries, and would
// crash beside those of this program.
void prepare_prebuilt(std::span<char*> arguments) {
  if (os::is_statically_linked()) {
    if (asks_for_workers(arguments)) become_glibc_program(arguments);
    os::ignore_name_service_modules();
  }
  ::OPENSSL_init_crypto(OPENSSL_INIT_NO_LOAD_CONFIG, nullptr);
}

}  // namespace supervisorring
