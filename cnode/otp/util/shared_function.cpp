#include "otp/util/shared_function.h"

namespace supervisorring::detail {

ErasedCallable::ErasedCallable(const ErasedCallable& other) noexcept : parts_(other.parts_) {
  if (parts_.shared != nullptr) parts_.shared->owners.fetch_add(1, std::memory_order_relaxed);
}

void ErasedCallable::release() noexcept {
  if (parts_.shared->owners.fetch_sub(1, std::memory_order_acq_rel) == 1)
    parts_.shared->destroy(parts_.shared);
}

}  // namespace supervisorring::detail
