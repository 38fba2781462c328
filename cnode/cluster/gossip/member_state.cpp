#include "cluster/gossip/member_state.h"

namespace supervisorring {

void MemberState::emit(membership::Effect effect) { effects.push_back(std::move(effect)); }

void MemberState::log(membership::Level level, std::string text) {
  emit(membership::Log{level, std::move(text)});
}

std::vector<Term> MemberState::others_up() const {  // in ascending order
  std::vector<Term> members = up.ascending();
  std::erase(members, self);
  return members;
}

}  // namespace supervisorring
