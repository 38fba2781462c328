#include "program/runtime/fault_handler.h"

#include <poll.h>
#include <unistd.h>

#include <algorithm>
#include <array>
#include <atomic>
#include <csetjmp>
#include <csignal>
#include <cstdio>
#include <cstdlib>
#include <mutex>
#include <string_view>
#include <thread>

#if __has_include(<execinfo.h>)
#include <execinfo.h>
#endif

#include "program/runtime/stack_text.h"
#include "program/system/suspended_frees.h"
#include "program/system/system.h"
#include "worker/child/child_strand.h"
#include "worker/remote/fault_record.h"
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
constexpr int kReportMs = 4'000, kReportPollMs = 1;
// SIGALRM then ends the program. The stack may need a lock of the loader, and stderr may be full.
constexpr unsigned kHandlerSeconds = 6;
// Threads that fault at the same time are reported side by side, up to this many.
constexpr std::size_t kMaxFaults = 64;

// The handler's own frames are fewer than the rest.
constexpr std::size_t kLoggedFrames = 12;
using FrameBuffer = std::array<void*, 2 * kLoggedFrames>;

struct PendingFault {
  const RunningChild* running = nullptr;
  const char* signal = nullptr;
  std::span<void* const> frames;
  std::atomic<bool> is_ready{false}, is_reported{false};
};

std::array<struct sigaction, NSIG> previous_actions;
std::array<PendingFault, kMaxFaults> pending_faults;
std::atomic<std::size_t> fault_count{0};
std::array<int, 2> fault_pipe{-1, -1};  // carries indexes of pending_faults
std::atomic<FaultRecordWriter*> fault_record{nullptr};
thread_local sigjmp_buf* after_second_fault = nullptr;
pid_t node_process = 0;  // A fault in a process that a worker has forked is not the worker's.

// ---- in the signal handler -------------------------------------------------------------------

const char* name_of_signal(int fatal) {
  return std::ranges::find(kFatalSignals, fatal, &FatalSignal::number)->name;
}

void write_error(std::initializer_list<std::string_view> parts) {
  for (const std::string_view part : parts)
    if (::write(STDERR_FILENO, part.data(), part.size()) < 0) return;
}

// The work reads memory that may be damaged, and is given up if that faults too.
template <class Work>
void until_second_fault(const Work& work) {
  sigset_t faults;
  sigemptyset(&faults);
  for (const int signal : {SIGSEGV, SIGBUS}) sigaddset(&faults, signal);
  sigjmp_buf back;
  if (sigsetjmp(back, 1) == 0) {
    after_second_fault = &back;
    ::pthread_sigmask(SIG_UNBLOCK, &faults, nullptr);
    work();
  }
  after_second_fault = nullptr;
}

// Returns the frames beyond the one that a function of this file returns to. musl cannot unwind.
std::span<void* const> frames_beyond(const void* return_address, FrameBuffer& buffer) {
#if __has_include(<execinfo.h>)
  until_second_fault([&] { ::backtrace(buffer.data(), static_cast<int>(buffer.size())); });
#endif
  std::span<void* const> frames(buffer.begin(), std::ranges::find(buffer, nullptr));
  if (const auto own = std::ranges::find(frames, return_address); own != frames.end())
    frames = {own + 1, frames.end()};
  return frames.first(std::min(frames.size(), kLoggedFrames));
}

void await_report(const RunningChild& running, const char* signal, const void* return_address) {
  until_second_fault([&] {
    write_error({signal, " in ", running.callback(), " of the C++ class ",
                 running.strand()->worker().module.atom_name(), "\n"});
  });

  FrameBuffer buffer{};
  const std::size_t index = fault_count.fetch_add(1);
  const auto byte = static_cast<unsigned char>(index);
  if (index < kMaxFaults) {
    PendingFault& fault = pending_faults[index];
    fault.running = &running;
    fault.signal = signal;
    fault.frames = frames_beyond(return_address, buffer);
    fault.is_ready = true;
    if (::write(fault_pipe[1], &byte, 1) != 1) return;
  }
  for (int waited = 0; waited < kReportMs; waited += kReportPollMs) {
    if (index < kMaxFaults && pending_faults[index].is_reported) return;
    ::poll(nullptr, 0, kReportPollMs);
  }
}

// `running` is null outside of a callback.
void write_record(const RunningChild* running, const char* signal, const void* return_address) {
  // A later fault may follow from the first, and must not end the process before its record.
  if (fault_count.fetch_add(1) > 0) return void(::poll(nullptr, 0, kReportMs));

  FaultRecordWriter& record = *fault_record;
  bool has_blame = false;
  if (running != nullptr)
    until_second_fault([&] {
      record.blame(CodeFault::in(*running->strand(), signal, running->callback()));
      has_blame = true;
    });
  if (!has_blame) record.blame({.signal = signal});

  FrameBuffer buffer{};
  visit_frames(frames_beyond(return_address, buffer),
               [&](const char* file, std::uint64_t offset, const char* symbol) {
                 record.add_frame(file, offset, symbol);
               });
  if (has_blame)
    until_second_fault([&] {
      visit_last_lines(
          *running->strand(), running->callback(),
          [&](LogLevel level, const std::string& text) { record.add_line(level, text); });
    });
}

// Static destructors would pull their objects from under the other threads, whose faults would then
// be blamed.
void handle_exit(const RunningChild& running) {
  if (::getpid() != node_process) return;
  write_record(&running, "exit()", __builtin_return_address(0));
  (void)std::fflush(nullptr);
  std::_Exit(EXIT_FAILURE);
}

void handle_fault(int signal, siginfo_t* info, void* context) {
  if (after_second_fault != nullptr) siglongjmp(*after_second_fault, 1);

  // SI_USER is positive on macOS.
  const bool is_sent = info->si_code == SI_USER || info->si_code <= 0;
  const RunningChild* const running = RunningChild::in_callback();
  const bool is_own = ::getpid() == node_process && (!is_sent || info->si_pid == ::getpid());
  const bool is_blamed = is_own && running != nullptr && running->strand() != nullptr;
  const struct sigaction& previous = previous_actions[static_cast<std::size_t>(signal)];
  const bool is_recorded =
      fault_record != nullptr && (is_blamed || (is_own && previous.sa_handler == SIG_DFL));
  if (is_blamed || is_recorded) {
    ::alarm(kHandlerSeconds);
    const os::SuspendedFrees suspended;
    const void* const beyond = __builtin_return_address(0);
    if (is_recorded) write_record(is_blamed ? running : nullptr, name_of_signal(signal), beyond);
    else await_report(*running, name_of_signal(signal), beyond);
    ::alarm(0);
  } else if (is_own && previous.sa_handler == SIG_DFL) {
    write_error({name_of_signal(signal), " outside of any callback: the program ends\n"});
  }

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
    report({strand, fault.signal, fault.running->callback(), fault.frames});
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
    // The first use loads the unwinder, which a signal handler must not do.
    FrameBuffer unused{};
    frames_beyond(nullptr, unused);
    std::thread(await_faults).detach();
    struct sigaction action {};
    action.sa_sigaction = handle_fault;
    action.sa_flags = SA_SIGINFO | SA_ONSTACK;
    for (const auto [signal, name] : kFatalSignals)
      ::sigaction(signal, &action, &previous_actions[static_cast<std::size_t>(signal)]);
  });
}

void record_faults_in(std::span<char> memory) {
  fault_record = new FaultRecordWriter(memory);
  RunningChild::set_on_exit(handle_exit);
}

}  // namespace supervisorring
