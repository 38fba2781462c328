// What differs between operating systems.
//
// linux.cpp implements it for Linux, and posix.cpp for macOS. Defining SR_PORTABLE selects the
// latter on Linux too, which is how it is tested.
#pragma once

#include <sys/socket.h>
#include <sys/types.h>

#include <array>
#include <chrono>
#include <cstdint>
#include <optional>
#include <string>

#include "cluster/member/resources.h"
#include "worker/threads/thread_probe.h"

#if defined(__linux__) && !defined(SR_PORTABLE)
#define SR_LINUX
#endif

namespace supervisorring::os {

// ---- descriptors -----------------------------------------------------------------------------

// These are socket(2), accept(2) and pipe(2) with close-on-exec, so that a program which a worker
// starts inherits nothing. Only Linux sets that flag atomically.
int private_socket(int family, int type);
int private_accept(int listener, sockaddr* peer, socklen_t* size);
int private_pipe(std::array<int, 2>& ends);

// ---- facts, which are empty or zero where the system does not tell ---------------------------

// Returns a text that a file keeps while it is on its file system, and that a copy does not have.
std::optional<std::string> file_identity(const std::string& path);
// Identifies the host and network namespace that share abstract socket addresses.
std::string network_namespace_id();
ResourceUsage descriptors_of(pid_t process);
// Returns the memory of the enclosing cgroup that is closest to its limit, without the page cache,
// which the kernel gives back. A test passes a folder that has its own proc and sys.
ResourceUsage container_memory(const std::string& root = "");
// Returns the same, or the memory of the machine if no cgroup has a lower limit.
ResourceUsage memory_usage(const std::string& root = "");
// Returns on how many cores this process can compute at once, which is at least 1. The CPU quota
// of a cgroup is rounded up. `root` is as above.
unsigned usable_cores(const std::string& root = "");
std::int64_t resident_bytes();
// Returns what that process has in memory, without the pages of files.
std::uint64_t private_bytes_of(pid_t process);
bool is_statically_linked();
ThreadProbe thread_probe();

// ---- libraries -------------------------------------------------------------------------------

// Loads a shared library so that overwriting its file, as cp does, cannot crash this process.
//
// The loader maps the file itself, which keeps $ORIGIN, debuggers and core files working. Its pages
// are then replaced by anonymous copies. The libraries that it links stay mapped from their
// files, since they may have hundreds of megabytes. Only Linux can do that.
//
// Returns the handle that `load` has returned. These libraries stay mapped from their files:
//   - one without write permission, which is the way to let perf and valgrind find its symbols
//   - one that starts a thread while it is loaded, since the copy could miss that thread's writes
void* load_private_copy(const std::string& file, void* (*load)(const std::string& file));

// ---- requests, which do nothing where the system lacks them ----------------------------------

void set_pipe_size(int pipe, int bytes);
// Makes a TCP connection resume soon after a cut. erl/port/supervisorring_tcp.erl does the same on
// a BEAM, and has the reasons.
void limit_backoff(int socket);
// Sets how late the timers of the calling thread may fire.
void set_timer_slack(std::chrono::nanoseconds slack);
// Has this process killed when its parent exits.
void die_with_parent();
// Makes malloc return the memory of a burst of large messages.
void tune_allocator();
// Looks hosts and users up without the modules that nsswitch.conf names.
void ignore_name_service_modules();

}  // namespace supervisorring::os
