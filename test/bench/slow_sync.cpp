// A library for LD_PRELOAD that lengthens each sync by the milliseconds in the file $BENCH_SYNC_MS.
// The file may change at any time. While it is missing or empty, syncs are not delayed.
#include <sys/syscall.h>
#include <unistd.h>

#include <cstdlib>
#include <fstream>

namespace {

int sync_slowly(long system_call, int file) {
  static const char* const path = std::getenv("BENCH_SYNC_MS");

  useconds_t delay_ms = 0;
  if (path && std::ifstream(path) >> delay_ms && delay_ms > 0) usleep(delay_ms * 1000);

  return static_cast<int>(syscall(system_call, file));
}

}  // namespace

extern "C" {

int fsync(int file) { return sync_slowly(SYS_fsync, file); }
int fdatasync(int file) { return sync_slowly(SYS_fdatasync, file); }

}  // extern "C"
