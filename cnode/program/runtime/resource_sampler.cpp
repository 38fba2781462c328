#include "program/runtime/resource_sampler.h"

#include <sys/statvfs.h>
#include <unistd.h>

#include <chrono>
#include <condition_variable>
#include <thread>

#include "program/files/kept_ring.h"
#include "program/system/system.h"

namespace supervisorring {
namespace {

constexpr std::chrono::seconds kResourceSampleInterval(2);

// As in df, the blocks that are reserved for root do not count.
ResourceUsage disk_bytes_of(const std::string& directory) {
  struct statvfs disk {};
  if (::statvfs(directory.c_str(), &disk) != 0) return {};
  const std::uint64_t used = (disk.f_blocks - disk.f_bfree) * disk.f_frsize;
  // Some file systems have no limit on their files, and report 0.
  const bool takes_nothing =
      (disk.f_flag & ST_RDONLY) != 0 || (disk.f_files > 0 && disk.f_favail == 0);
  return {used, used + (takes_nothing ? 0 : disk.f_bavail * disk.f_frsize)};
}

}  // namespace

void ResourceSampler::start(std::string directory) {
  std::thread([latest = latest_, stop = stop_.get_token(), directory = std::move(directory)] {
    std::condition_variable_any pause;
    while (!stop.stop_requested()) {
      SystemResources sample{.disk_bytes = disk_bytes_of(directory),
                             .memory_bytes = os::memory_usage(),
                             .superseded = superseded_folders(directory)};
      // A node that was started on a folder to read it has left its lock there.
      std::erase_if(sample.superseded, [](const std::string& folder) {
        return ::access((folder + "/lock").c_str(), F_OK) == 0;
      });
      std::unique_lock lock(latest->mutex);
      const std::vector<pid_t> processes = latest->processes;
      lock.unlock();
      for (const pid_t process : processes)
        sample.descriptors = fuller_of(sample.descriptors, os::descriptors_of(process));
      lock.lock();
      latest->sample = sample;
      pause.wait_for(lock, stop, kResourceSampleInterval, [] { return false; });
    }
  }).detach();
}

void ResourceSampler::watch(pid_t process) {
  const std::lock_guard lock(latest_->mutex);
  latest_->processes.push_back(process);
}

void ResourceSampler::forget(pid_t process) {
  const std::lock_guard lock(latest_->mutex);
  std::erase(latest_->processes, process);
}

SystemResources ResourceSampler::latest() const {
  const std::lock_guard lock(latest_->mutex);
  return latest_->sample;
}

}  // namespace supervisorring
