// libpq for the program that is linked statically, which cannot load a library.
#include "storage/libpq/libpq.h"

namespace supervisorring {

Result<Libpq> load_libpq() {
#define SUPERVISORRING_ADDRESS(name) &::name,
  return Libpq{SUPERVISORRING_LIBPQ(SUPERVISORRING_ADDRESS) SSL_pending};
#undef SUPERVISORRING_ADDRESS
}

}  // namespace supervisorring
