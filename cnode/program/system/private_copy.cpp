#include "program/system/private_copy.h"

#include "program/system/system.h"

#ifdef SR_LINUX

#include <sys/mman.h>

#include <algorithm>
#include <filesystem>
#include <fstream>
#include <map>
#include <set>
#include <sstream>
#include <vector>

namespace supervisorring::os {
namespace {

struct Mapping {
  std::uintptr_t begin = 0, end = 0;
  int protection = PROT_READ;
};

// Returns the private mappings that can be read. A line of the kernel's list is:
//   BEGIN-END rwxp OFFSET DEVICE INODE PATH
std::map<std::string, std::vector<Mapping>> mappings_by_file() {
  std::map<std::string, std::vector<Mapping>> mappings;
  std::ifstream list("/proc/self/maps");
  for (std::string line; std::getline(list, line);) {
    Mapping mapping;
    char dash = 0;
    std::string mode;
    std::istringstream(line) >> std::hex >> mapping.begin >> dash >> mapping.end >> mode;
    const std::size_t path = line.find('/');
    if (path == std::string::npos || !mode.starts_with('r') || !mode.ends_with('p')) continue;

    if (mode.find('w') != std::string::npos) mapping.protection |= PROT_WRITE;
    if (mode.find('x') != std::string::npos) mapping.protection |= PROT_EXEC;
    mappings[line.substr(path)].push_back(mapping);
  }
  return mappings;
}

std::set<std::filesystem::path> running_threads() {
  std::set<std::filesystem::path> threads;
  std::error_code error;
  for (std::filesystem::directory_iterator each("/proc/self/task", error), end; each != end;
       each.increment(error))
    threads.insert(each->path());
  return threads;
}

// The mapping stays as it is if the system refuses a step.
[[gnu::no_sanitize_address]] void replace_by_copy(const Mapping& mapping) {
  const std::size_t size = mapping.end - mapping.begin;
  void* const copy =
      ::mmap(nullptr, size, PROT_READ | PROT_WRITE, MAP_PRIVATE | MAP_ANONYMOUS, -1, 0);
  if (copy == MAP_FAILED) return;

  // The memcpy of a preloaded sanitizer would report the padding between the library's variables.
  // NOLINTNEXTLINE(performance-no-int-to-ptr)
  auto* const original = reinterpret_cast<std::uintptr_t*>(mapping.begin);
  auto* const words = static_cast<volatile std::uintptr_t*>(copy);
  for (std::size_t i = 0; i < size / sizeof *words; ++i) words[i] = original[i];
  __builtin___clear_cache(static_cast<char*>(copy), static_cast<char*>(copy) + size);

  if (::mprotect(copy, size, mapping.protection) != 0 ||
      ::mremap(copy, size, size, MREMAP_MAYMOVE | MREMAP_FIXED, original) == MAP_FAILED)
    ::munmap(copy, size);
}

}  // namespace

void* load_private_copy(const std::string& file, void* (*load)(const std::string& file)) {
  namespace fs = std::filesystem;
  const auto mapped_before = mappings_by_file();
  const auto threads_before = running_threads();
  void* const handle = load(file);
  if (handle == nullptr || !std::ranges::includes(threads_before, running_threads())) return handle;

  std::error_code error;
  const std::string path = fs::canonical(file, error);
  if (error || mapped_before.contains(path)) return handle;

  if ((fs::status(path, error).permissions() & fs::perms::owner_write) != fs::perms::none)
    std::ranges::for_each(mappings_by_file()[path], replace_by_copy);
  return handle;
}

}  // namespace supervisorring::os

#else

void* supervisorring::os::load_private_copy(const std::string& file,
                                            void* (*load)(const std::string& file)) {
  return load(file);
}

#endif
