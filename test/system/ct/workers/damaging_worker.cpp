// The C++ children of real_faults_SUITE, which compiles them with -ffast-math.
#include <fcntl.h>
#include <sys/mman.h>
#include <sys/resource.h>
#include <unistd.h>

#include <csetjmp>
#include <csignal>
#include <thread>

#include "damage.h"
#include "supervisorring/actor_asio.h"
#include "supervisorring/durable.h"

using namespace supervisorring;

// NOLINTBEGIN: this is how runtimes such as the JVM handle faults of their own
namespace runtime {

char* const guard_page =
    static_cast<char*>(mmap(nullptr, 4096, PROT_NONE, MAP_PRIVATE | MAP_ANONYMOUS, -1, 0));
thread_local sigjmp_buf trap;
struct sigaction earlier;

void start() {
  struct sigaction action {};
  action.sa_sigaction = [](int, siginfo_t* info, void*) {
    if (info->si_addr == guard_page) siglongjmp(trap, 1);
    sigaction(SIGSEGV, &earlier, nullptr);
  };
  action.sa_flags = SA_SIGINFO | SA_ONSTACK;
  sigaction(SIGSEGV, &action, &earlier);
}

bool traps() { return sigsetjmp(trap, 1) != 0 || *static_cast<volatile char*>(guard_page) == 1; }

}  // namespace runtime
// NOLINTEND

struct Readings {
  std::int64_t count = 0;
  double mean = 0;
};
SR_STATE(Readings, 1, count, mean);

// NOLINTBEGIN(readability-convert-member-functions-to-static): a handler is a member
struct Damaging : Actor<Damaging, Readings> {
  void setup(const Term& id) {
    const Term wild = tuple(atom("damage"), binary("wild_pointer"));
    if (id.is_atom("casts_to_itself")) process().cast(process().self(), wild);
    if (id.is_atom("sends_to_itself")) process().send(process().self(), wild);
    if (id.is_atom("needs_model") && ::access("no_model", F_OK) == 0) ::damage::call_wild_pointer();
  }

  std::int64_t add() { return ++state.count; }
  std::int64_t get() const { return state.count; }
  std::vector<std::string> echo(std::vector<std::string> texts) const { return texts; }
  void damage(const std::string& how) const { ::damage::by_name(how); }
  void damage_on_thread() const { std::thread(::damage::call_wild_pointer).join(); }
  bool trap() const { return runtime::traps(); }

  void divide(double sum, double count) { state.mean = sum / count; }
  void order(const Term& id) { durable::tell<&Damaging::work>("pool", id); }
  void work() {
    std::this_thread::sleep_for(std::chrono::milliseconds(400));
    ++state.count;
  }

  bool may_dump_core() const {
    rlimit limit{};
    return ::getrlimit(RLIMIT_CORE, &limit) == 0 && limit.rlim_cur > 0;
  }
  std::int64_t os_pid() const { return ::getpid(); }
  void leak(std::size_t mebibytes) const {
    static std::vector<std::string> leaked;
    leaked.emplace_back(mebibytes << 20, 'x');
  }
  void leak_descriptors() const {
    const rlimit limit{300, 300};
    ::setrlimit(RLIMIT_NOFILE, &limit);
    while (::open("/dev/null", O_RDONLY) >= 0) {}
  }
  Task<std::int64_t> stack_of_offload() {
    co_return co_await offload([] {
      pthread_attr_t attributes;
      std::size_t bytes = 0;
      ::pthread_getattr_np(::pthread_self(), &attributes);
      ::pthread_attr_getstacksize(&attributes, &bytes);
      return static_cast<std::int64_t>(bytes);
    });
  }
};
// NOLINTEND(readability-convert-member-functions-to-static)
SR_HANDLERS(Damaging, add, get, echo, damage, damage_on_thread, trap, divide, order, work,
            may_dump_core, os_pid, leak, leak_descriptors, stack_of_offload);

SUPERVISORRING_WORKERS(registry) {
  runtime::start();
  registry.add<Damaging>("damaging");
}
