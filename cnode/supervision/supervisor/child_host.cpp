#include "supervision/supervisor/child_host.h"

#include "supervision/member/join_guard.h"

namespace supervisorring {

std::unique_ptr<ChildHost> HostFactory::children_of(LocalSup&, SupervisorState&) {
  return std::make_unique<ChildHost>();
}

std::unique_ptr<JoinGuard> HostFactory::join_guard(const JoinGuardParts& parts, const Term& from,
                                                   std::vector<Term> members) {
  return std::make_unique<JoinGuard>(parts, from, std::move(members));
}

}  // namespace supervisorring
