#include "program/runtime/shared_process.h"

#include <fcntl.h>
#include <pthread.h>
#include <unistd.h>

#include <array>
#include <csignal>
#include <cstdio>

#include "otp/util/file_descriptor.h"

namespace supervisorring {
namespace {

constexpr std::array kStopSignals{SIGTERM, SIGINT};
thread_local sigset_t mask_before_fork;

// A parent may signal its child before that has run at all.
void block_for_fork() {
  sigset_t blocked;
  sigemptyset(&blocked);
  for (const int signal : kStopSignals) sigaddset(&blocked, signal);
  ::pthread_sigmask(SIG_BLOCK, &blocked, &mask_before_fork);
}

void unblock_after_fork() { ::pthread_sigmask(SIG_SETMASK, &mask_before_fork, nullptr); }

void reset_in_fork() {
  for (const int signal : kStopSignals) (void)std::signal(signal, SIG_DFL);
  unblock_after_fork();
}

PortChannel take_standard_streams() {
  const PortChannel channel{::fcntl(STDIN_FILENO, F_DUPFD_CLOEXEC, 0),
                            ::fcntl(STDOUT_FILENO, F_DUPFD_CLOEXEC, 0)};
  const FileDescriptor nothing(::open("/dev/null", O_RDONLY | O_CLOEXEC));
  if (nothing) ::dup2(nothing.get(), STDIN_FILENO);
  ::dup2(STDERR_FILENO, STDOUT_FILENO);
  // The program ends with its BEAM, and flushes nothing then.
  (void)std::setvbuf(stdout, nullptr, _IOLBF, 0);
  return channel;
}

}  // namespace

PortChannel port_channel() {
  static const PortChannel kChannel = take_standard_streams();
  return kChannel;
}

void disregard_signal(int signal) {
  struct sigaction action {};
  action.sa_handler = [](int) {};
  action.sa_flags = SA_RESTART;
  ::sigaction(signal, &action, nullptr);
}

void reset_signals_in_forks() {
  [[maybe_unused]] static const int kOnce =
      ::pthread_atfork(block_for_fork, unblock_after_fork, reset_in_fork);
}

}  // namespace supervisorring
