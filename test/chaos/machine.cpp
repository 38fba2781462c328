// A library for LD_PRELOAD that gives a process the clock and the disk of a simulated machine.
//
// lib/harness/machine.ex controls it through the file `controls` in the directory $CHAOS_MACHINE.
// The wall clock of every program is shifted, but only the files of `ringnode` are on the disk.
#include <dlfcn.h>
#include <fcntl.h>
#include <sys/mman.h>
#include <sys/stat.h>
#include <sys/syscall.h>
#include <sys/time.h>
#include <unistd.h>

#include <algorithm>
#include <atomic>
#include <cerrno>
#include <cstdint>
#include <cstdlib>
#include <cstring>
#include <ctime>
#include <fstream>
#include <string>

namespace {

struct Controls {
  std::atomic<std::int64_t> clock_ahead_s, sync_ms, hangs, is_full;
  // The disk then keeps an undo log for each file, from which the driver takes back unsynced data.
  std::atomic<std::int64_t> is_volatile;
  // This counter shows the driver that a fault took effect.
  std::atomic<std::int64_t> slow_syncs;
  std::atomic<std::int64_t> read_ms;
  // So many of the next reads fail with EIO.
  std::atomic<std::int64_t> failing_reads;
  std::atomic<std::int64_t> syncs_fail;
};

// In an undo log, it is followed by the `length` bytes that a write has replaced.
struct UndoHeader {
  std::int64_t file_size, offset, length;
};

constexpr useconds_t kPollUs = 20'000, kVolatileSyncUs = 2000;

Controls no_faults;
Controls* machine = &no_faults;
Controls* disk = &no_faults;
const char* directory = nullptr;
int (*real_clock)(clockid_t, timespec*) = nullptr;

[[gnu::constructor]] void attach() {
  real_clock = reinterpret_cast<decltype(real_clock)>(dlsym(RTLD_NEXT, "clock_gettime"));
  directory = std::getenv("CHAOS_MACHINE");
  if (!directory) return;
  const int file = open((std::string(directory) + "/controls").c_str(), O_RDWR);
  void* const shared = mmap(nullptr, sizeof(Controls), PROT_READ | PROT_WRITE, MAP_SHARED, file, 0);
  if (shared == MAP_FAILED) std::abort();
  close(file);
  machine = static_cast<Controls*>(shared);
  if (std::strcmp(program_invocation_short_name, "ringnode") == 0) disk = machine;
}

std::string undo_log(const struct stat& status) {
  return std::string(directory) + "/" + std::to_string(status.st_ino) + ".undo";
}

void log_undo(int file, const struct stat& status, off_t offset, std::size_t size) {
  const auto length = std::clamp<off_t>(status.st_size - offset, 0, static_cast<off_t>(size));
  const UndoHeader header{status.st_size, offset, length};
  std::string entry(sizeof header + length, '\0');
  std::memcpy(entry.data(), &header, sizeof header);
  if (length > 0 && syscall(SYS_pread64, file, &entry[sizeof header], length, offset) != length)
    std::abort();
  // An empty file may have the inode of a deleted one.
  const int mode = status.st_size == 0 ? O_TRUNC : O_APPEND;
  const int log = open(undo_log(status).c_str(), O_WRONLY | O_CREAT | O_CLOEXEC | mode, 0600);
  if (syscall(SYS_write, log, entry.data(), entry.size()) != std::ssize(entry)) std::abort();
  close(log);
}

void wait_while_hung() {
  while (disk->hangs) usleep(kPollUs);
}

// A negative offset stands for the file's position. The test's own records are opened with
// O_APPEND, which exempts them.
bool admit_write(int file, off_t offset, std::size_t size) {
  struct stat status = {};
  if (!disk->is_volatile || fstat(file, &status) != 0 || !S_ISREG(status.st_mode) ||
      (fcntl(file, F_GETFL) & O_APPEND) != 0)
    return true;
  wait_while_hung();
  if (disk->is_full) {
    errno = ENOSPC;
    return false;
  }
  log_undo(file, status, offset < 0 ? lseek(file, 0, SEEK_CUR) : offset, size);
  return true;
}

// Most reads find their page in the kernel's cache. One in every other second does not.
void wait_if_uncached() {
  static std::atomic<std::int64_t> last_period;
  const std::int64_t delay_ms = disk->read_ms, period = time(nullptr) / 2;
  if (delay_ms > 0 && last_period.exchange(period) != period)
    usleep(static_cast<useconds_t>(delay_ms * 1000));
}

// As on Linux, no later sync writes what a failed one should have.
void take_back(int file, std::istream& log) {
  UndoHeader header{};
  if (!log.read(reinterpret_cast<char*>(&header), sizeof header)) return;
  std::string old(header.length, '\0');
  log.read(old.data(), header.length);
  take_back(file, log);
  syscall(SYS_pwrite64, file, old.data(), old.size(), header.offset);
}

int sync_file(long system_call, int file) {
  if (const std::int64_t delay_ms = disk->sync_ms; delay_ms > 0) {
    ++disk->slow_syncs;
    usleep(static_cast<useconds_t>(delay_ms * 1000));
  }
  if (!disk->is_volatile) return static_cast<int>(syscall(system_call, file));
  usleep(kVolatileSyncUs);
  wait_while_hung();
  struct stat status = {};
  if (fstat(file, &status) != 0) return -1;
  const bool fails = disk->syncs_fail != 0;
  if (fails) {
    std::ifstream log(undo_log(status), std::ios::binary);
    take_back(file, log);
  }
  unlink(undo_log(status).c_str());
  errno = EIO;
  return fails ? -1 : 0;
}

}  // namespace

extern "C" {

int fsync(int file) { return sync_file(SYS_fsync, file); }
int fdatasync(int file) { return sync_file(SYS_fdatasync, file); }

ssize_t write(int file, const void* bytes, size_t size) {
  return admit_write(file, -1, size) ? syscall(SYS_write, file, bytes, size) : -1;
}

ssize_t pwrite(int file, const void* bytes, size_t size, off_t offset) {
  return admit_write(file, offset, size) ? syscall(SYS_pwrite64, file, bytes, size, offset) : -1;
}

ssize_t pread64(int file, void* bytes, size_t size, off64_t offset) {
  wait_if_uncached();
  if (disk->failing_reads > 0) {
    --disk->failing_reads;
    errno = EIO;
    return -1;
  }
  return syscall(SYS_pread64, file, bytes, size, offset);
}

ssize_t pwrite64(int file, const void* bytes, size_t size, off64_t offset) {
  return pwrite(file, bytes, size, offset);
}

int clock_gettime(clockid_t id, timespec* now) noexcept {
  const long result = real_clock ? real_clock(id, now) : syscall(SYS_clock_gettime, id, now);
  if (id == CLOCK_REALTIME || id == CLOCK_REALTIME_COARSE) now->tv_sec += machine->clock_ahead_s;
  return static_cast<int>(result);
}

int gettimeofday(timeval* now, void* /*zone*/) noexcept {
  timespec exact{};
  clock_gettime(CLOCK_REALTIME, &exact);
  *now = {exact.tv_sec, exact.tv_nsec / 1000};
  return 0;
}

time_t time(time_t* now) noexcept {
  timespec exact{};
  clock_gettime(CLOCK_REALTIME, &exact);
  if (now) *now = exact.tv_sec;
  return exact.tv_sec;
}

}  // extern "C"
