#include "placement/manager/fallbacks.h"

namespace supervisorring {

Term Fallbacks::reason_to_decline(const ChildSpec& spec) const {
  // A BEAM that cannot load a server's state asks another member, so servers have their own way.
  if (!may_decline() || spec.is_on_demand()) return {};
  if (const auto crashed = sent_back_.find(spec.id); crashed != sent_back_.end())
    return crashed->second;
  return has_class_(spec) ? Term() : atom("no_class");
}

void Fallbacks::send_back(const Term& id, const std::string& crash) {
  sent_back_.try_emplace(id, binary(crash));
}

Fallbacks::Kept& Fallbacks::entry(const Term& id, const Term& owner) {
  if (const Kept* const before = find(id); before != nullptr && before->owner != owner) erase(id);

  const auto [kept, is_new] = kept_.try_emplace(id, Kept{owner, Term()});
  if (is_new && ++counts_[owner] == 1) has_news_ = true;
  return kept->second;
}

void Fallbacks::keep(const Term& id, const Term& owner, const Term& declined) {
  entry(id, owner).declined = declined;
}

void Fallbacks::note_failure(const Term& id, const Term& owner) { ++entry(id, owner).failures; }

void Fallbacks::erase(const Term& id) {
  const Kept* const kept = find(id);
  if (kept == nullptr) return;

  if (--counts_.at(kept->owner) == 0) {
    counts_.erase(kept->owner);
    has_news_ = true;
  }
  kept_.erase(id);
}

void Fallbacks::erase_all() {
  for (const Term& id : ids()) erase(id);
}

const Fallbacks::Kept* Fallbacks::find(const Term& id) const {
  if (counts_.empty()) return nullptr;
  const auto kept = kept_.find(id);
  return kept == kept_.end() ? nullptr : &kept->second;
}

bool Fallbacks::is_declined(const Term& id) const {
  const Kept* const kept = find(id);
  return kept != nullptr && !kept->declined.is_nil();
}

Fallbacks::Crashes Fallbacks::crashes() const {
  Crashes crashes;
  for (const auto& [id, text] : sent_back_) crashes = {crashes.children + 1, id, Term(), text};
  for (const auto& [id, kept] : kept_)
    if (kept.declined.is_binary()) crashes = {crashes.children + 1, id, kept.owner, kept.declined};
  return crashes;
}

NodeSet Fallbacks::owners() const { return std::views::keys(counts_) | std::ranges::to<NodeSet>(); }

std::vector<Term> Fallbacks::ids() const {
  return std::views::keys(kept_) | std::ranges::to<std::vector>();
}

}  // namespace supervisorring
