// system.h for macOS, from POSIX calls wherever possible, so that it also runs on Linux.
//
// macOS is only for development, because a node has less protection there:
// - A save does not flush the drive's cache, so a power failure can lose or damage data.
// - A port program that hangs can outlive a killed BEAM, and keeps its data directory locked.
// - On an overloaded machine, a silent port program is replaced sooner, also while it transfers a
//   large message (erl/port/supervisorring_os_process.erl).
// - A program that a worker starts can inherit a socket that is being opened at that moment.
// - Health does not watch file descriptors, and a C node reports its memory as 0.
#include "program/system/system.h"

#ifndef SR_LINUX

#include <fcntl.h>
#include <sys/stat.h>
#include <unistd.h>

#include <algorithm>
#include <thread>

namespace supervisorring::os {
namespace {

void close_on_exec(int descriptor) { ::fcntl(descriptor, F_SETFD, FD_CLOEXEC); }

int prepare_socket(int socket) {
  if (socket < 0) return socket;

  close_on_exec(socket);
#ifdef SO_NOSIGPIPE
  // Asio relies on this option on macOS, but sets it only on the sockets that it opens itself.
  const int on = 1;
  ::setsockopt(socket, SOL_SOCKET, SO_NOSIGPIPE, &on, sizeof on);
#endif
  return socket;
}

}  // namespace

int private_socket(int family, int type) { return prepare_socket(::socket(family, type, 0)); }

int private_accept(int listener, sockaddr* peer, socklen_t* size) {
  return prepare_socket(::accept(listener, peer, size));
}

int private_pipe(std::array<int, 2>& ends) {
  if (::pipe(ends.data()) != 0) return -1;
  for (const int end : ends) close_on_exec(end);
  return 0;
}

// POSIX has no birth time. The inode is enough on APFS, which does not reuse its numbers.
std::optional<std::string> file_identity(const std::string& path) {
  struct stat file {};
  if (::stat(path.c_str(), &file) != 0) return std::nullopt;
  return std::to_string(file.st_ino);
}

std::string network_namespace_id() { return {}; }
ResourceUsage container_memory(const std::string& /*root*/) { return {}; }
ResourceUsage memory_usage(const std::string& /*root*/) { return {}; }
ResourceUsage descriptors_of(pid_t /*process*/) { return {}; }
std::int64_t resident_bytes() { return 0; }
std::uint64_t private_bytes_of(pid_t /*process*/) { return 0; }
bool is_statically_linked() { return false; }

unsigned usable_cores(const std::string& /*root*/) {
  return std::max(1U, std::thread::hardware_concurrency());
}

// The pool asks only about a thread in a long turn. If that computes, a stand-in does little harm.
ThreadProbe thread_probe() {
  return {.is_blocked = [](SystemThread) { return true; }};
}

void* load_private_copy(const std::string& file, void* (*load)(const std::string& file)) {
  return load(file);
}

void set_pipe_size(int /*pipe*/, int /*bytes*/) {}
void limit_backoff(int /*socket*/) {}
void set_timer_slack(std::chrono::nanoseconds /*slack*/) {}
void die_with_parent() {}
void tune_allocator() {}
void ignore_name_service_modules() {}

}  // namespace supervisorring::os

#endif
