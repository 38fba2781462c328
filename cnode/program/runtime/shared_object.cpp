#include "program/runtime/shared_object.h"

#include <dlfcn.h>

#include <exception>

#include "program/files/trusted_file.h"
#include "program/files/typed_values.h"
#include "program/system/system.h"

namespace supervisorring {
namespace {

std::string loader_error() {
  const char* text = ::dlerror();
  return text == nullptr ? "unknown error" : text;
}

// ringnode has a SQLite of its own, which workers do not see. Before release 0.6 they could use the
// system's without linking it.
void* open_workers(const std::string& file) {
  if (void* const handle = ::dlopen(file.c_str(), RTLD_NOW | RTLD_LOCAL)) return handle;
  if (loader_error().find("undefined symbol: sqlite3_") != std::string::npos)
    ::dlopen("libsqlite3.so.0", RTLD_NOW | RTLD_GLOBAL);
  return ::dlopen(file.c_str(), RTLD_NOW | RTLD_LOCAL);
}

Result<std::string> load_workers_file(const std::string& path, WorkerRegistry& registry) {
  const auto fail = [&](const std::string& why) {
    return Error{"cannot load workers from " + path + ": " + why};
  };
  if (os::is_statically_linked())
    return fail(
        "the static binary of ringnode cannot load C++ workers; compile the dependency again with "
        "SUPERVISORRING_COMPILE=1, or use the ringnode of the Debian package");
  // Without a slash the loader would search its own directories instead of the working directory.
  const std::string file = path.find('/') == std::string::npos ? "./" + path : path;
  struct stat status {};
  if (::stat(file.c_str(), &status) == 0)  // if not, the loader says why
    if (const auto who = who_else_writes(status, file)) return fail(*who);
  void* handle = open_workers(file);
  if (handle == nullptr) {
    // The loader fails before the version can be read, for a symbol of ours that is gone. Each
    // system words that differently, but all give the mangled name.
    const std::string error = loader_error();
    if (error.find("14supervisorring", error.find("_Z")) == std::string::npos) return fail(error);
    return fail("it was built against ABI version (unknown), this program has " +
                std::to_string(kWorkersAbi) + ": build it again");
  }
  if (::dlsym(handle, kLibrarySymbol) != nullptr)
    return fail(
        "it contains the library, which this program has already: link it with nothing, or with "
        "CMake's target supervisorring::worker");
  const auto abi = reinterpret_cast<WorkersAbiFunction*>(::dlsym(handle, kWorkersAbiSymbol));
  const auto workers = reinterpret_cast<WorkersFunction*>(::dlsym(handle, kWorkersSymbol));
  if (abi == nullptr || workers == nullptr)
    return fail(
        "it has no entry point: expected SUPERVISORRING_WORKERS(registry) { … } in one of its "
        "sources");
  if (const std::uint32_t version = abi(); version != kWorkersAbi)
    return fail("it was built against ABI version " + std::to_string(version) +
                ", this program has " + std::to_string(kWorkersAbi) + ": build it again");
  try {
    workers(registry);
  } catch (const std::exception& exception) {
    return fail(std::string("its entry point threw: ") + exception.what());
  } catch (...) { return fail("its entry point threw"); }
  return path;
}

}  // namespace

Result<std::string> load_shared_object(const std::string& path, WorkerRegistry& registry) {
  for (const std::string& each : typed_paths(path))
    if (auto loaded = load_workers_file(each, registry); !loaded) return loaded;
  return path;
}

}  // namespace supervisorring
