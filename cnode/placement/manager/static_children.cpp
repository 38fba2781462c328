#include "placement/manager/static_children.h"

namespace supervisorring {

StaticChildren::StaticChildren(SharedSpecs specs) : specs_(std::move(specs)), by_id_(specs_) {
  std::ranges::sort(by_id_, is_before, &ChildSpec::id);
}

}  // namespace supervisorring
