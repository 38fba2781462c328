#include "worker/server/server_hints.h"

#include <mutex>
#include <set>
#include <utility>
#include <vector>

namespace supervisorring::server {
namespace {

// NEW_PID_EXT and SMALL_ATOM_UTF8_EXT begin each encoded pid, and each closure contains a pid.
constexpr BytesView kPidTags = "\x58\x77";

const Term* find_transient(const Term& state) {
  for (std::vector<const Term*> left{&state}; !left.empty();) {
    const Term& term = *left.back();
    left.pop_back();
    if (term.is_pid() || term.type() == TermType::fun) return &term;
    if (term.is_map()) {
      for (const auto& [key, value] : term.pairs()) left.insert(left.end(), {&key, &value});
    } else if (term.is_tuple() || term.type() == TermType::list) {
      for (const Term& element : term.elements()) left.push_back(&element);
    }
  }
  return nullptr;
}

}  // namespace

bool claim_hint(Hint hint, const Term& module) {
  static std::mutex mutex;
  static std::set<std::pair<Hint, std::string>> claimed;
  const std::lock_guard lock(mutex);
  return claimed.emplace(hint, module.atom_name()).second;
}

std::optional<std::string> transient_state_hint(const Term& module, const Term& state,
                                                BytesView encoded) {
  if (encoded.find(kPidTags) == BytesView::npos) return std::nullopt;
  const Term* const found = find_transient(state);
  if (found == nullptr || !claim_hint(Hint::transient_state, module)) return std::nullopt;
  return "the saved state contains " + to_text(*found, 100) +
         ". A pid is dead after a restart, and a fun fails after a deploy. Keep them outside the "
         "state.";
}

}  // namespace supervisorring::server
