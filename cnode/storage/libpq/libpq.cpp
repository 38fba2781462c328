#include "storage/libpq/libpq.h"

#include <dlfcn.h>

#include <string>

#ifndef SR_LIBPQ_FILE
#define SR_LIBPQ_FILE "libpq.so.5"
#endif

namespace supervisorring {

[[gnu::weak]] Result<Libpq> load_libpq() {
  const std::string needed = "PostgreSQL needs libpq 14 or later (the Debian package libpq5): ";
  void* const library = ::dlopen(SR_LIBPQ_FILE, RTLD_NOW | RTLD_LOCAL);
  if (library == nullptr) return Error{needed + ::dlerror()};
  Libpq pq{};
#define SUPERVISORRING_LOAD(name)                                         \
  pq.name = reinterpret_cast<decltype(pq.name)>(::dlsym(library, #name)); \
  if (pq.name == nullptr) return Error{needed + #name " is missing"};
  SUPERVISORRING_LIBPQ(SUPERVISORRING_LOAD)
#undef SUPERVISORRING_LOAD
  pq.ssl_pending = reinterpret_cast<decltype(pq.ssl_pending)>(::dlsym(library, "SSL_pending"));
  return pq;
}

}  // namespace supervisorring
