// libpq for the program that is linked statically, which cannot load a library.
#include "storage/libpq/libpq.h"

namespace supervisorring {

Libpq linked_libpq() {
#define SUPERVISORRING_ADDRESS(name) &::name,
  return {SUPERVISORRING_LIBPQ(SUPERVISORRING_ADDRESS) SSL_pending};
#undef SUPERVISORRING_ADDRESS
}

}  // namespace supervisorring
