// system.h for Linux, with glibc or musl.
#include "program/system/system.h"

#ifdef SR_LINUX

#include <fcntl.h>
#include <netinet/in.h>
#include <netinet/tcp.h>
#include <sched.h>
#include <sys/auxv.h>
#include <sys/mman.h>
#include <sys/prctl.h>
#include <sys/resource.h>
#include <sys/stat.h>
#include <unistd.h>

#ifdef __GLIBC__
#include <malloc.h>
#include <nss.h>
#endif

#include <algorithm>
#include <csignal>
#include <cstdlib>
#include <filesystem>
#include <fstream>
#include <map>
#include <set>
#include <sstream>
#include <thread>
#include <vector>

#include "otp/util/file_descriptor.h"

namespace supervisorring::os {
namespace {

// Returns the start of the file. A std::ifstream would be inherited, and follow the locale.
std::string read_proc_file(const std::string& path) {
  const FileDescriptor file(::open(path.c_str(), O_RDONLY | O_CLOEXEC));
  std::array<char, 4096> text{};
  const ssize_t size = file ? ::read(file.get(), text.data(), text.size()) : 0;
  return {text.data(), size > 0 ? static_cast<std::size_t>(size) : 0};
}

// The state follows the thread's name, which is in parentheses.
bool is_thread_blocked(SystemThread thread) {
  const std::string stat =
      read_proc_file("/proc/self/task/" + std::to_string(static_cast<int>(thread)) + "/stat");
  const std::size_t name_end = stat.rfind(") ");
  return name_end != std::string::npos && stat[name_end + 2] != 'R';
}

// Returns the rest of the line after the key, or nullopt.
std::optional<std::string> line_after(const std::string& text, const std::string& key) {
  const std::size_t found = text.find(key);
  if (found == std::string::npos) return std::nullopt;
  const std::size_t begin = found + key.size();
  return text.substr(begin, text.find('\n', begin) - begin);
}

// The two versions of cgroups have these under different names.
struct CgroupFiles {
  const char *controller, *limit, *usage, *stat_prefix;
};
constexpr std::array kCgroupVersions{
    CgroupFiles{"", "/memory.max", "/memory.current", "\n"},
    CgroupFiles{"memory", "/memory.limit_in_bytes", "/memory.usage_in_bytes", "\ntotal_"}};

ResourceUsage memory_of_cgroup(const std::string& folder, const CgroupFiles& files) {
  const auto number = [](const std::string& text) -> std::uint64_t {
    return std::strtoull(text.c_str(), nullptr, 10);
  };

  // Version 2 throttles a group at memory.high. Version 1 has the lowest limit of the enclosing
  // groups in memory.stat, which is all that a container sees of them.
  const std::string stat = '\n' + read_proc_file(folder + "/memory.stat");
  // Without a limit, version 2 has "max" and version 1 nearly the largest number.
  constexpr std::uint64_t kNoLimit = INT64_MAX / 2;
  std::uint64_t limit = kNoLimit;
  for (const std::string& text :
       {read_proc_file(folder + files.limit), read_proc_file(folder + "/memory.high"),
        line_after(stat, "\nhierarchical_memory_limit ").value_or("")})
    if (const std::uint64_t bytes = number(text); bytes > 0) limit = std::min(limit, bytes);
  if (limit == kNoLimit) return {};

  std::uint64_t used = number(read_proc_file(folder + files.usage));
  for (const std::string cache : {"active_file ", "inactive_file ", "slab_reclaimable "})
    used -= std::min(used, number(line_after(stat, files.stat_prefix + cache).value_or("")));
  return {used, limit};
}

// Returns 0 without a quota, which version 2 writes as "max" and version 1 as -1.
std::int64_t cores_of_cgroup(const std::string& folder) {
  std::string both = read_proc_file(folder + "/cpu.max");
  if (both.empty())
    both = read_proc_file(folder + "/cpu.cfs_quota_us") +
           read_proc_file(folder + "/cpu.cfs_period_us");

  char* rest = nullptr;
  const std::int64_t quota = std::strtoll(both.c_str(), &rest, 10);
  const std::int64_t period = std::strtoll(rest, nullptr, 10);
  return quota > 0 && period > 0 ? (quota - 1) / period + 1 : 0;
}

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

int private_socket(int family, int type) { return ::socket(family, type | SOCK_CLOEXEC, 0); }

int private_accept(int listener, sockaddr* peer, socklen_t* size) {
  return ::accept4(listener, peer, size, SOCK_CLOEXEC);
}

int private_pipe(std::array<int, 2>& ends) { return ::pipe2(ends.data(), O_CLOEXEC); }

// A checksum of this text is stored, so its form must not change.
std::optional<std::string> file_identity(const std::string& path) {
  struct statx file {};
  if (::statx(AT_FDCWD, path.c_str(), 0, STATX_INO | STATX_BTIME, &file) != 0) return std::nullopt;

  std::string text = std::to_string(file.stx_ino);
  if ((file.stx_mask & STATX_BTIME) != 0)
    text +=
        " " + std::to_string(file.stx_btime.tv_sec) + " " + std::to_string(file.stx_btime.tv_nsec);
  return text;
}

// Linux gives the number of a namespace that has ended to the next one, so containers that come and
// go on a host share a few.
std::string network_namespace_id() {
  std::string boot;
  std::ifstream("/proc/sys/kernel/random/boot_id") >> boot;
  struct stat network {};
  if (boot.empty() || ::stat("/proc/self/ns/net", &network) != 0) return {};
  return boot.substr(boot.rfind('-') + 1) + "_" + std::to_string(network.st_ino);
}

ResourceUsage descriptors_of(pid_t process) {
  const std::string folder = "/proc/" + std::to_string(process) + "/fd";
  rlimit limit{};
  struct stat status {};
  if (::prlimit(process, RLIMIT_NOFILE, nullptr, &limit) != 0 ||
      ::stat(folder.c_str(), &status) != 0)
    return {};

  // Since Linux 6.2 the size is the count.
  ResourceUsage usage{static_cast<std::uint64_t>(status.st_size), limit.rlim_cur};
  if (usage.used > 0) return usage;

  std::error_code error;
  for (std::filesystem::directory_iterator each(folder, error), end; each != end;
       each.increment(error))
    ++usage.used;
  if (error == std::errc::too_many_files_open) usage.used = usage.limit;
  return usage;
}

// A container may see its own group as the root, whatever path /proc gives for it.
ResourceUsage container_memory(const std::string& root) {
  const std::string groups = read_proc_file(root + "/proc/self/cgroup");
  ResourceUsage fullest;
  for (const CgroupFiles& files : kCgroupVersions) {
    const std::string mount = root + "/sys/fs/cgroup/" + files.controller;
    std::string group = line_after(groups, std::string(":") + files.controller + ":").value_or("");
    for (;; group.resize(group.rfind('/'))) {
      fullest = fuller_of(fullest, memory_of_cgroup(mount + group, files));
      if (!group.starts_with('/')) break;
    }
  }
  return fullest;
}

ResourceUsage memory_usage(const std::string& root) {
  const std::string info = read_proc_file(root + "/proc/meminfo");
  const auto bytes = [&](const char* key) -> std::uint64_t {
    return std::strtoull(line_after(info, key).value_or("").c_str(), nullptr, 10) << 10;
  };
  const std::uint64_t total = bytes("MemTotal:");

  const ResourceUsage container = container_memory(root);
  if (total == 0 || (container.limit > 0 && container.limit <= total)) return container;
  return {.used = total - std::min(bytes("MemAvailable:"), total), .limit = total};
}

std::int64_t resident_bytes() {
  const std::string pages = read_proc_file("/proc/self/statm");
  const std::int64_t resident = std::strtoll(pages.c_str() + (pages.find(' ') + 1), nullptr, 10);
  return resident * ::sysconf(_SC_PAGESIZE);
}

std::uint64_t private_bytes_of(pid_t process) {
  const std::string status = read_proc_file("/proc/" + std::to_string(process) + "/status");
  return std::strtoull(line_after(status, "RssAnon:").value_or("").c_str(), nullptr, 10) << 10;
}

unsigned usable_cores(const std::string& root) {
  // The call fails on a machine with more cores than the set holds.
  cpu_set_t allowed{};
  std::int64_t cores = ::sched_getaffinity(0, sizeof allowed, &allowed) == 0
                           ? CPU_COUNT(&allowed)
                           : std::thread::hardware_concurrency();

  // Version 1 usually mounts two controllers together, and links the folder `cpu` to them.
  const std::string groups = read_proc_file(root + "/proc/self/cgroup");
  for (const std::string controllers : {"", "cpu", "cpu,cpuacct", "cpuacct,cpu"}) {
    const std::string mount = root + "/sys/fs/cgroup" + (controllers.empty() ? "" : "/cpu");
    std::string group = line_after(groups, ":" + controllers + ":").value_or("");
    for (;; group.resize(group.rfind('/'))) {
      if (const std::int64_t quota = cores_of_cgroup(mount + group); quota > 0)
        cores = std::min(cores, quota);
      if (!group.starts_with('/')) break;
    }
  }
  return static_cast<unsigned>(std::max<std::int64_t>(cores, 1));
}

// AT_BASE is the address of the dynamic loader.
bool is_statically_linked() { return ::getauxval(AT_BASE) == 0; }

ThreadProbe thread_probe() {
  return {[] { return SystemThread{::gettid()}; }, is_thread_blocked};
}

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

void set_pipe_size(int pipe, int bytes) { ::fcntl(pipe, F_SETPIPE_SZ, bytes); }

void limit_backoff(int socket) {
  constexpr int kRtoMaxOption = 44, kLongestBackoffMs = 3'000, kGiveUpMs = 900'000;
  int backoff_ms = 0;
  socklen_t size = sizeof backoff_ms;
  if (::getsockopt(socket, IPPROTO_TCP, kRtoMaxOption, &backoff_ms, &size) != 0 ||
      backoff_ms <= kLongestBackoffMs)
    return;

  ::setsockopt(socket, IPPROTO_TCP, TCP_USER_TIMEOUT, &kGiveUpMs, size);
  ::setsockopt(socket, IPPROTO_TCP, kRtoMaxOption, &kLongestBackoffMs, size);
}

void set_timer_slack(std::chrono::nanoseconds slack) { ::prctl(PR_SET_TIMERSLACK, slack.count()); }

void die_with_parent() { ::prctl(PR_SET_PDEATHSIG, SIGKILL); }

void tune_allocator() {
#ifdef __GLIBC__
  // The C library raises these limits when large blocks are freed, and then keeps that memory.
  // After a burst of large messages the program would stay twice as large. Fixed values prevent
  // that, and these are large enough to start thousands of children quickly, and to reuse the
  // buffers of the largest states.
  ::mallopt(M_MMAP_THRESHOLD, 4 << 20);
  ::mallopt(M_TRIM_THRESHOLD, 64 << 20);
  ::mallopt(M_TOP_PAD, 1 << 20);
#endif
}

void ignore_name_service_modules() {
#ifdef __GLIBC__
  ::__nss_configure_lookup("hosts", "files dns");
  for (const char* database : {"passwd", "group", "services", "protocols", "networks"})
    ::__nss_configure_lookup(database, "files");
#endif
}

}  // namespace supervisorring::os

#endif
