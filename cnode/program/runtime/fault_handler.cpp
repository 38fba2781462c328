#include "program/runtime/fault_handler.h"

#include <poll.h>
#include <unistd.h>

#include <algorithm>
#include <array>
#include <atomic>
#include <csignal>
#include <mutex>
#include <string_view>
#include <thread>

#include "program/system/system.h"
#include "worker/child/child_strand.h"
#include "worker/threads/running_child.h"

namespace supervisorring {
namespace {

struct FatalSignal {
  int number;
  const char* name;
};
constexpr auto kFatalSignals = std::to_array<FatalSignal>({{SIGSEGV, "SIGSEGV"},
                                                           {SIGBUS, "SIGBUS"},
                                                           {SIGFPE, "SIGFPE"},
                                                           {SIGILL, "SIGILL"},
                                                           {SIGABRT, "SIGABRT"},
                                                           {SIGTRAP, "SIGTRAP"}});
constexpr int kReportMs = 2'000, kReportPollMs = 5;
// Threads that fault at the same time are reported side by side, up to this many.
constexpr std::size_t kMaxFaults = 64;

struct PendingFault {
  const RunningChild* running = nullptr;
  int signal = 0;
  std::atomic<bool> is_ready{false}, is_reported{false};
};

std::array<struct sigaction, NSIG> previous_actions;
std::array<PendingFault, kMaxFaults> pending_faults;
std::atomic<std::size_t> fault_count{0};
std::array<int, 2> fault_pipe{-1, -1};  // carries indexes of pending_faults
pid_t node_process = 0;  // A fault in a process that a worker has forked is not the worker's.

// ---- in the signal handler -------------------------------------------------------------------

const char* name_of_signal(int fatal) {
  return std::ranges::find(kFatalSignals, fatal, &FatalSignal::number)->name;
}

void write_error(std::initializer_list<std::string_view> parts) {
  for (const std::string_view part : parts)
    if (::write(STDERR_FILENO, part.data(), part.size()) < 0) return;
}

void await_report(const RunningChild& running, int signal) {
  const std::size_t index = fault_count.fetch_add(1);
  const auto byte = static_cast<unsigned char>(index);
  if (index < kMaxFaults) {
    PendingFault& fault = pending_faults[index];
    fault.running = &running;
    fault.signal = signal;
    fault.is_ready = true;
    if (::write(fault_pipe[1], &byte, 1) != 1) return;
  }
  for (int waited = 0; waited < kReportMs; waited += kReportPollMs) {
    if (index < kMaxFaults && pending_faults[index].is_reported) return;
    ::poll(nullptr, 0, kReportPollMs);
  }
  // The report needs the heap, whose lock this thread may hold.
  write_error({name_of_signal(signal), " in the code of the C++ child ",
               running.strand()->worker().module.atom_name(), ", in ", running.callback(),
               ": the program ends\n"});
}

void handle_fault(int signal, siginfo_t* info, void* context) {
  // SI_USER is positive on macOS.
  const bool is_sent = info->si_code == SI_USER || info->si_code <= 0;
  const RunningChild* const running = RunningChild::in_callback();
  const bool is_blamed = running != nullptr && running->strand() != nullptr &&
                         ::getpid() == node_process && (!is_sent || info->si_pid == ::getpid());
  if (is_blamed) await_report(*running, signal);
  const struct sigaction& previous = previous_actions[static_cast<std::size_t>(signal)];
  if (!is_blamed && previous.sa_handler != SIG_DFL && previous.sa_handler != SIG_IGN &&
      (static_cast<unsigned>(previous.sa_flags) & SA_RESETHAND) == 0) {
    if ((previous.sa_flags & SA_SIGINFO) != 0) return previous.sa_sigaction(signal, info, context);
    return previous.sa_handler(signal);
  }
  // An instruction that has faulted does so again on return.
  ::sigaction(signal, &previous, nullptr);
  if (is_sent || signal == SIGTRAP) (void)::raise(signal);
}

// ---- on other threads ------------------------------------------------------------------------

void report_fault(PendingFault& fault) {
  if (!fault.is_ready) return;
  const ChildStrand& strand = *fault.running->strand();
  if (const auto& report = strand.home().on_fault)
    report({strand, name_of_signal(fault.signal), fault.running->callback()});
  fault.is_reported = true;
}

void await_faults() {
  for (unsigned char index = 0;;) {
    if (::read(fault_pipe[0], &index, 1) == 1)
      std::thread(report_fault, std::ref(pending_faults[index])).detach();
    else if (errno != EINTR) return;
  }
}

}  // namespace

void install_fault_handler() {
  static std::once_flag once;
  std::call_once(once, [] {
    if (os::private_pipe(fault_pipe) != 0) return;
    node_process = ::getpid();
    std::thread(await_faults).detach();
    struct sigaction action {};
    action.sa_sigaction = handle_fault;
    action.sa_flags = SA_SIGINFO | SA_ONSTACK;
    for (const auto [signal, name] : kFatalSignals)
      ::sigaction(signal, &action, &previous_actions[static_cast<std::size_t>(signal)]);
  });
}

}  // namespace supervisorring
