#include "program/runtime/shared_object.h"

#include <dlfcn.h>

#include <algorithm>
#include <boost/container_hash/hash.hpp>
#include <cfenv>
#include <cstdlib>
#include <cstring>
#include <exception>
#include <fstream>
#include <iostream>
#include <iterator>
#include <optional>

#include "program/files/trusted_file.h"
#include "program/files/typed_values.h"
#include "program/system/system.h"
#include "worker/child/registrations.h"
#include "worker/child/user_code.h"

namespace supervisorring {
namespace {

std::string loader_error() {
  const char* text = ::dlerror();
  return text == nullptr ? "unknown error" : text;
}

// Programs that a worker runs were not built for the sanitizer that this one has preloaded.
void hide_sanitizer() {
  const void* const symbol = ::dlsym(RTLD_DEFAULT, "__sanitizer_set_report_path");
  const char* const preloaded = std::getenv("LD_PRELOAD");
  Dl_info runtime{};
  if (symbol == nullptr || preloaded == nullptr || ::dladdr(symbol, &runtime) == 0) return;

  std::string others = preloaded;
  if (const auto at = others.find(runtime.dli_fname); at != std::string::npos)
    ::setenv("LD_PRELOAD", others.erase(at, std::strlen(runtime.dli_fname)).c_str(), 1);
}

void* open_workers(const std::string& file) {
  hide_sanitizer();
  // A library that is linked with -ffast-math has the processor take the smallest numbers for zero.
  std::fenv_t arithmetic{};
  (void)std::fegetenv(&arithmetic);
  void* const handle = ::dlopen(file.c_str(), RTLD_NOW | RTLD_LOCAL);
  (void)std::fesetenv(&arithmetic);
  return handle;
}

std::size_t with_content_of(const std::string& file, std::size_t hash) {
  std::string piece(std::size_t{1} << 20, '\0');
  for (std::ifstream in(file, std::ios::binary); in;) {
    const auto count = in.read(piece.data(), std::ssize(piece)).gcount();
    boost::hash_combine(hash, std::hash<std::string_view>()({piece.data(), std::size_t(count)}));
  }
  return hash;
}

// A flag that changes the types of libstdc++ leaves its trace in the file's mangled names.
std::optional<std::string> flag_with_another_abi([[maybe_unused]] const std::string& file) {
#ifdef __GLIBCXX__
  std::ifstream in(file, std::ios::binary);
  const std::string bytes(std::istreambuf_iterator<char>(in), {});
  if (bytes.find("St7__debug") != std::string::npos) return "-D_GLIBCXX_DEBUG";
  if (bytes.find("St3__1") != std::string::npos) return "-stdlib=libc++";
  if (bytes.find("_ZNSs") != std::string::npos) return "-D_GLIBCXX_USE_CXX11_ABI=0";
#endif
  return std::nullopt;
}

// Each system words a missing symbol differently, but all give its mangled name.
std::string explain_loader_error(std::string error, const std::string& file) {
  std::string symbol;
  for (auto at = error.find("_Z"); at != std::string::npos; at = error.find("_Z", at + 1)) {
    const std::string mangled = error.substr(at, error.find_first_of(" ,:'\n", at) - at);
    const std::string name = demangled(mangled.c_str());
    if (name == mangled) continue;
    symbol = mangled;
    error.replace(at, mangled.size(), name);
  }

  // The loader fails before the version can be read, for a symbol of ours that is gone. The first
  // digits of a mangled name belong to its outermost scope.
  const std::size_t ours = symbol.find("14supervisorring");
  if (ours != std::string::npos && ours == symbol.find_first_of("0123456789")) {
    if (const auto flag = flag_with_another_abi(file))
      return error + "; " + *flag +
             " changes the ABI of the standard library, so compile it without that flag";
    return error + "; it was built against ABI version (unknown), this program has " +
           std::to_string(kWorkersAbi) + ": build it again";
  }
  if (error.find("undefined symbol") != std::string::npos)
    return error + "; link the source or the library that defines it";
  if (error.find("GLIBCXX_") != std::string::npos || error.find("CXXABI_") != std::string::npos)
    return error +
           "; its compiler is newer than that of ringnode, so compile both with the same one. For "
           "Mix and rebar3, set SUPERVISORRING_COMPILE=1";
  return error;
}

// Returns the names that the file has registered.
Result<std::vector<std::string>> load_workers_file(const std::string& path,
                                                   WorkerRegistry& registry) {
  const auto fail = [&](const std::string& why) {
    return Error{"cannot load workers from " + path + ": " + why};
  };
  if (os::is_statically_linked())
    return fail(
        "the static binary of ringnode cannot load C++ workers, and no ringnode-glibc beside it "
        "runs on this system; compile the dependency again with SUPERVISORRING_COMPILE=1, or use "
        "the ringnode of the Debian package");
  // Without a slash the loader would search its own directories instead of the working directory.
  const std::string file = path.find('/') == std::string::npos ? "./" + path : path;
  struct stat status {};
  if (::stat(file.c_str(), &status) == 0)  // if not, the loader says why
    if (const auto who = who_else_writes(status, file)) return fail(*who);
  void* const handle = os::load_private_copy(file, open_workers);
  if (handle == nullptr) return fail(explain_loader_error(loader_error(), file));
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
    return names_registered_by([&] { workers(registry); });
  } catch (const std::exception& exception) {
    return fail(std::string("its entry point threw: ") + exception.what());
  } catch (...) { return fail("its entry point threw"); }
}

}  // namespace

Result<std::string> WorkerLibraries::load(const std::string& path) {
  for (const std::string& file : typed_paths(path)) {
    const auto names = load_workers_file(file, registry_);
    if (!names) return Error{names.error()};
    for (const std::string& name : *names) note(name, file);
    hash_ = with_content_of(file, hash_);
  }
  return path;
}

Build WorkerLibraries::build() const {
  if (registry_.empty()) return Build::any;
  const std::size_t hash = hash_ != 0 ? hash_ : with_content_of("/proc/self/exe", 0);
  return Build{static_cast<std::uint32_t>(hash) | 1};
}

ExitStatus run_test_library(const std::string& file, std::vector<std::string> arguments) {
  void* const handle = open_workers(file);
  void* const entry = handle == nullptr ? nullptr : ::dlsym(handle, "supervisorring_test_main");
  if (entry == nullptr) {
    std::cerr << "cannot load tests: " << explain_loader_error(loader_error(), file) << '\n';
    return ExitStatus::workers;
  }

  arguments.insert(arguments.begin(), file);
  std::vector<char*> argv(arguments.size() + 1);
  std::ranges::transform(arguments, argv.begin(), [](std::string& each) { return each.data(); });
  std::exit(reinterpret_cast<int (*)(int, char**)>(entry)(static_cast<int>(arguments.size()),
                                                          argv.data()));
}

void WorkerLibraries::note(const std::string& name, const std::string& file) {
  const std::string earlier = std::exchange(files_by_name_[name], file);
  if (earlier.empty()) return;
  warnings_.push_back("the C++ class " + name + " is registered twice, by " + earlier +
                      (earlier == file ? "" : " and by " + file) + ": the later one is used");
}

}  // namespace supervisorring
