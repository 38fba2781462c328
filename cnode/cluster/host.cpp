#include "cluster/host.h"

#include "cluster/join_guard.h"
#include "cluster/local_sup.h"

namespace supervisorring {

void ChildHost::start_native(ProcessContext& context, const SupStart& start, NativeStart native,
                             Role) {
  local_.start_here(context, start.token, std::move(native));
}

std::unique_ptr<ChildHost> Host::children_of(LocalSup& local, std::shared_ptr<SupervisionState>,
                                             std::shared_ptr<SupervisorState>) {
  return std::make_unique<ChildHost>(local);
}

std::unique_ptr<JoinGuard> Host::join_guard(std::shared_ptr<SupervisionState> all, const Term& from,
                                            std::vector<Term> members) {
  return std::make_unique<JoinGuard>(std::move(all), from, std::move(members));
}

}  // namespace supervisorring
