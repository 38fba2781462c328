// A declaration names the last view that has concerned the supervisor. Its last message also lists
// the children of any owner that the sender has deleted in the last two seconds. A terminated child
// counts as held for two seconds, because `delete_child` often follows.
#include "placement/manager/directory.h"

#include <utility>

namespace supervisorring {

void Directory::begin(ViewNumber view, NodeSet others) {
  view_ = view;
  awaited_ = std::move(others);
  holders_.clear();
  for (const auto& [node, early] : std::exchange(early_, {}))
    declared(node, early.view, early.ids, early.part);
}

void Directory::declared(const Term& node, ViewNumber view, std::span<const Term> ids, Part part) {
  if (view > view_) {
    Early& early = early_[node];
    if (early.view != view) early = {view};
    early.ids.insert(early.ids.end(), ids.begin(), ids.end());
    early.part = part;
    return;
  }
  if (view < view_ || !awaited_.contains(node)) return;
  for (const Term& id : ids) holders_.emplace(id, node);
  if (part == Part::last) awaited_.erase(node);
}

void Directory::add(const Term& node, const Term& id) {
  release(node, id);
  holders_.emplace(id, node);
}

void Directory::release(const Term& node, const Term& id) {
  if (const auto early = early_.find(node); early != early_.end())
    std::erase(early->second.ids, id);
  auto [entry, end] = holders_.equal_range(id);
  while (entry != end) entry = entry->second == node ? holders_.erase(entry) : std::next(entry);
}

const Term* Directory::holder(const Term& id) const {
  if (holders_.empty()) return nullptr;
  const auto entry = holders_.find(id);
  return entry == holders_.end() ? nullptr : &entry->second;
}

}  // namespace supervisorring
