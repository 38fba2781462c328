// A library for LD_PRELOAD that delays each sync while the file $CHAOS_SLOW_DISK exists. It appends
// a byte to that file for each delay, which shows the driver that the fault took effect.
#include <fcntl.h>
#include <sys/syscall.h>
#include <unistd.h>

#include <cstdlib>

namespace {

// This is four times the lag at which acknowledgements begin to wait for the disks.
constexpr useconds_t kDelayUs = 400'000;

int sync_slowly(long system_call, int file) {
  const char* const path = std::getenv("CHAOS_SLOW_DISK");
  if (const int flag = path ? open(path, O_WRONLY | O_APPEND | O_CLOEXEC) : -1; flag >= 0) {
    if (write(flag, ".", 1) != 1) std::abort();
    close(flag);
    usleep(kDelayUs);
  }
  return static_cast<int>(syscall(system_call, file));
}

}  // namespace

extern "C" int fsync(int file) { return sync_slowly(SYS_fsync, file); }
extern "C" int fdatasync(int file) { return sync_slowly(SYS_fdatasync, file); }
