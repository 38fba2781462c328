// Preloaded into g++, whose garbage-collected heap comes from mmap() and not from malloc().
#include <sys/mman.h>
#include <sys/syscall.h>
#include <unistd.h>

void* mmap(void* address, size_t size, int protection, int flags, int file, off_t offset) {
  void* mapped = (void*)syscall(SYS_mmap, address, size, protection, flags, file, offset);
  if (mapped != MAP_FAILED && (flags & MAP_ANONYMOUS)) madvise(mapped, size, MADV_HUGEPAGE);
  return mapped;
}
