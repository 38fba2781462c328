#include "program/system/shared_memory.h"

#include <fcntl.h>
#include <sys/mman.h>

#include "otp/util/file_descriptor.h"

namespace supervisorring::os {
namespace {

Result<std::unique_ptr<SharedMemory>> map_shared(const FileDescriptor& file,
                                                 const std::string& name, std::size_t size) {
  if (!file) return system_error("shm_open");
  void* const bytes = ::mmap(nullptr, size, PROT_READ | PROT_WRITE, MAP_SHARED, file.get(), 0);
  if (bytes == MAP_FAILED) return system_error("mmap");
  return std::make_unique<SharedMemory>(name, std::span(static_cast<char*>(bytes), size));
}

}  // namespace

Result<std::unique_ptr<SharedMemory>> SharedMemory::create(const std::string& name,
                                                           std::size_t size) {
  const FileDescriptor file(::shm_open(name.c_str(), O_RDWR | O_CREAT | O_EXCL, 0600));
#ifdef __linux__
  // Touching a hole in a full /dev/shm would raise SIGBUS.
  const bool has_room = ::posix_fallocate(file.get(), 0, static_cast<off_t>(size)) == 0;
#else
  const bool has_room = ::ftruncate(file.get(), static_cast<off_t>(size)) == 0;
#endif
  if (has_room) return map_shared(file, name, size);
  ::shm_unlink(name.c_str());
  return Error{"there is no room for shared memory"};
}

Result<std::unique_ptr<SharedMemory>> SharedMemory::open(const std::string& name,
                                                         std::size_t size) {
  auto memory = map_shared(FileDescriptor(::shm_open(name.c_str(), O_RDWR, 0)), name, size);
  ::shm_unlink(name.c_str());
  return memory;
}

SharedMemory::~SharedMemory() {
  ::munmap(bytes_.data(), bytes_.size());
  ::shm_unlink(name_.c_str());
}

}  // namespace supervisorring::os
