#include "supervision/supervisor/child_host.h"

#include "supervision/member/join_guard.h"
#include "supervision/supervisor/local_sup.h"

namespace supervisorring {

void ChildHost::start_native(ProcessContext& context, const SupStart& start, NativeStart native,
                             Role) {
  local_.starts().start_here(context, start.token, std::move(native));
}

std::unique_ptr<ChildHost> HostFactory::children_of(LocalSup& local, const WorkerRegistry&,
                                                    std::shared_ptr<SupervisorState>) {
  return std::make_unique<ChildHost>(local);
}

std::unique_ptr<JoinGuard> HostFactory::join_guard(const JoinGuardParts& parts, const Term& from,
                                                   std::vector<Term> members) {
  return std::make_unique<JoinGuard>(parts, from, std::move(members));
}

}  // namespace supervisorring
